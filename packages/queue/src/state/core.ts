import { backoffDelay, type Entropy } from '@muster/base';
import { inlineBytes, messageBytes } from '../protocol.ts';
import type { AddAnswer, AddMessage, AttemptError, Ended, JobState, NewJob, Outcome, Refusal } from '../protocol.ts';
import type { Fact, Finished } from './facts.ts';
import { bytesOf, isDelayed, isTimed, isTimedByCrash, lifeOf, type Job } from './job.ts';
import { Lineup } from './lineup.ts';
import { Scheduler } from './scheduler.ts';
import type { Keeping, Settings } from './settings.ts';
import type { Shelf, Table } from './table.ts';
import { stateOf } from './views.ts';

/** A runner that asks for jobs. `jobs` gets them. */
export interface Taker {
  readonly runner: string;
  readonly serial: number;
  readonly names: ReadonlySet<string>;
  readonly jobs: Job[];
  /** How many it takes beyond those that it has room for. */
  ahead: number;
}

const defaultPriority = 128;
/** For so long, a claim that has not begun keeps other nodes from its share of the rate. */
const reservedMs = 1_000;
/** Between two searches for jobs that no node has, and that others wait behind. */
const orphansMs = 10_000;
const hourMs = 3_600_000;
/** Whatever `keep` says, a finished job stays for so long, so that whoever has added it can still get its result. */
const minKeptMs = 5_000;
/** The most bytes of values in the completed jobs, and in the failed ones. */
const maxKeptBytes = 256 * 2 ** 20;
/** Finished jobs that one look removes. */
const maxRemoved = 50_000;

/**
 * The decisions of a queue about its jobs. Each becomes a fact, which changes the table at once and must be in the log before anybody hears of it.
 * `now` is the time since the epoch. Leases are in `Runners`.
 */
export class Core {
  readonly table: Table;
  readonly lineup: Lineup;
  readonly settings: Settings;
  /** Not yet handed to the log. */
  facts: Fact[] = [];
  /** Told the id of each job that has changed. */
  onChange: (id: string, isProgress?: boolean) => void = () => undefined;
  /** Whether a runner has a job of this name. */
  isOffered: (name: string) => boolean = () => false;
  readonly #entropy: Entropy;
  readonly #ownNames: ReadonlySet<string>;
  readonly #minFence: number;
  #orphansAt: number;
  readonly scheduler: Scheduler;

  /** `names`: the jobs of the module that declares the queue. */
  constructor(
    table: Table,
    settings: Settings,
    own: { entropy: Entropy; names: Iterable<string>; now: number; minFence?: number | undefined },
  ) {
    this.table = table;
    this.settings = settings;
    this.#entropy = own.entropy;
    this.#ownNames = new Set([...own.names, ...settings.renamedJobs.keys()]);
    this.#orphansAt = own.now + orphansMs;
    this.#minFence = own.minFence ?? 0;
    this.lineup = new Lineup(settings.perKey.concurrency, table.keyStarts);
    this.#lineUpAll(own.now);
    this.scheduler = new Scheduler(this, own.now);
  }

  /** The table has jobs in the order of their adding. Timed ones begin as delayed, and join the others where they came due. */
  #lineUpAll(now: number): void {
    const { table, lineup } = this;
    for (const job of table.open.values()) {
      if (isTimedByCrash(job)) job.runAt = job.addedAt;
      if (job.life?.run === undefined && isTimed(job) && this.#isFirstOfName(job)) lineup.add(job, -Infinity);
    }
    for (const job of table.open.values())
      if (job.life?.run !== undefined) lineup.started(job, now);
      else if (!isTimed(job) && this.#isFirstOfName(job)) {
        lineup.advance(Math.min(job.addedAt, now), job.serial);
        lineup.add(job, now);
      }
    lineup.advance(now);
  }

  /** When `advance` or `hand` may have something new to do. */
  nextAt(now: number): number {
    const { starts, gated } = this.table;
    const times = [this.lineup.nextAt, starts.freeAt(''), starts.freeAt('', gated.size), this.scheduler.nextAt];
    return Math.min(...times.filter((at) => at > now));
  }

  record(fact: Fact): void {
    this.table.apply(fact);
    this.facts.push(fact);
  }

  add({ sender, serial, jobs }: AddMessage, now: number): AddAnswer {
    const last = this.table.senders.get(sender);
    // Nobody waits for the answer to an earlier message any more.
    if (last !== undefined && serial <= last.serial) return serial === last.serial ? last.answer : [];
    const answer = jobs.flatMap((job, index) => {
      const instead = this.refuseName(job) ?? this.addOne(job, now);
      return instead === undefined ? [] : [[index, instead] as const];
    });
    this.record(['answered', sender, serial, answer]);
    return answer;
  }

  /** Returns the id of the job that stands for this one, or why it was refused. Undefined: it is in the queue. */
  addOne(job: NewJob, now: number, addedAt: number = now): string | Refusal | undefined {
    const { table } = this;
    if (table.find(job.id) !== undefined) return undefined;
    const { name, second = 'drop', ms = 0 } = job.unique ?? {};
    const other = this.#rivalOf(job);
    const reserved = name === undefined || second !== 'drop' ? undefined : table.reserved.get(name);
    if (reserved !== undefined && reserved.until > now) return reserved.id;
    const isBehind = other === undefined || (second !== 'drop' && other.life?.run !== undefined);
    if (!isBehind && second !== 'replace') return other.id;
    const refusal = this.#refuseFull(job, isBehind ? undefined : other);
    if (refusal !== undefined) return refusal;
    if (!isBehind) {
      this.lineup.remove(other);
      this.record(['remove', [other.id]]);
    }
    const id = isBehind ? job.id : other.id;
    const { key, priority = defaultPriority, args, retrying, at = 0, delay = 0, carrier } = job;
    const fact = ['add', id, job.job, key, priority, addedAt, Math.max(at, now + delay), args, retrying, name] as const;
    this.record(carrier === undefined ? fact : [...fact, carrier]);
    if (name !== undefined && ms > 0) this.record(['reserve', name, id, now + ms]);
    this.#lineUp(table.open.get(id) as Job, now);
    this.onChange(id);
    this.#passOrphans(name, now);
    return isBehind ? undefined : id;
  }

  /** The open job that may stand for this one. */
  #rivalOf({ job, unique }: NewJob): Job | undefined {
    const others = unique && this.table.uniques.get(unique.name);
    return others?.findLast(({ name, life }) => name === job || life?.run !== undefined || !this.isOrphan(name));
  }

  /** Whether no node has a job of this name any more. */
  isOrphan(name: string): boolean {
    return !this.#ownNames.has(name) && !this.isOffered(name);
  }

  /** Jobs that no node has go behind the others of their unique name, which they would block for ever. */
  #passOrphans(unique: string | undefined, now: number): void {
    const jobs = unique === undefined ? undefined : this.table.uniques.get(unique);
    const next = jobs?.find(({ name, life }) => life?.run !== undefined || !this.isOrphan(name));
    if (jobs === undefined || next === undefined || next === jobs[0]) return;
    for (const job of jobs.slice(0, jobs.indexOf(next))) {
      this.lineup.remove(job);
      this.record(['retry', job.id, job.runAt]);
    }
    this.#lineUp(next, now, true);
  }

  /** Keeps a job that will not run, for somebody who knows its id and has heard no other answer. */
  addFinished(added: NewJob & { wasReported?: boolean }, state: Finished, error: AttemptError, now: number): void {
    const { id, job, key, args, wasReported = false } = added;
    if (this.table.find(id) !== undefined) return;
    this.record(['add', id, job, key, defaultPriority, now, now, args, undefined, undefined]);
    this.record(['finish', id, now, state, error]);
    if (!wasReported) this.onChange(id);
  }

  refuseName({ job }: Pick<NewJob, 'job'>): Refusal | undefined {
    if (this.#ownNames.has(job) || this.table.names.has(job)) return undefined;
    const names = [...new Set([...this.#ownNames, ...this.table.names])];
    return { refused: 'unknown_job', detail: `"${job}"; they have ${names.slice(0, 20).join(', ') || 'none'}` };
  }

  #refuseFull({ args }: NewJob, replaced: Job | undefined): Refusal | undefined {
    const [{ size, bytes }, { maxJobs, maxBytes }] = [this.table.open, this.settings];
    if (replaced === undefined && size >= maxJobs) return { refused: 'full', detail: `${size} jobs wait or run` };
    if (bytes + args.length - (replaced?.args.length ?? 0) <= maxBytes) return undefined;
    return { refused: 'full', detail: `its jobs have ${bytes} of ${maxBytes} bytes, and this one has ${args.length}` };
  }

  /** A job waits outside the lineup while an earlier one of its unique name is open. */
  #isFirstOfName(job: Job): boolean {
    return job.unique === undefined || this.table.uniques.get(job.unique)?.[0] === job;
  }

  #lineUp(job: Job, now: number, keepsPlace = false): void {
    // It must not pass those that have come due while the timer for them is late.
    this.lineup.advance(now);
    if (this.#isFirstOfName(job)) this.lineup.add(job, now, keepsPlace);
  }

  /** Starts jobs, one for each runner in turn. The runners must have a lease. */
  hand(takers: readonly Taker[], now: number): void {
    const { table, lineup, settings } = this;
    if (table.isPaused) return;
    lineup.advance(now);
    const loadOf = ({ runner }: Taker): number => table.leases.get(runner)?.jobs.size ?? 0;
    let bytes = 0;
    for (let hungry = takers; hungry.length > 0;) {
      hungry = hungry.toSorted((a, b) => loadOf(a) - loadOf(b));
      hungry = hungry.filter((taker) => {
        const hasRoom = table.running < settings.concurrency && this.isRateFree(taker, now) && bytes < messageBytes;
        const job = hasRoom ? this.nextFor(taker) : undefined;
        if (job === undefined) return false;
        this.#start(job, taker, now);
        bytes += Math.min(job.args.length, inlineBytes) + 1_024;
        return true;
      });
    }
  }

  /** Whether the rate allows this runner a further claim. */
  isRateFree({ runner }: Taker, now: number): boolean {
    if (this.settings.rate === undefined) return true;
    let pending = 0;
    for (const { life } of this.table.gated)
      if (life?.run?.runner === runner || now - (life?.attempts.at(-1)?.startedAt ?? 0) < reservedMs) pending += 1;
    return this.table.starts.freeAt('', pending) <= now;
  }

  /** The job that a runner would get now, whatever the limits of the whole queue say. */
  nextFor({ runner, names, ahead }: Taker): Job | undefined {
    const { perNode } = this.settings;
    const load = this.table.leases.get(runner)?.jobs.size ?? 0;
    const job = load < perNode + ahead ? this.lineup.next(names) : undefined;
    if (job === undefined || load < perNode) return job;
    // While it waits at the runner, it would count for the limits.
    return this.settings.concurrency === Infinity && !this.#mustAsk(job) ? job : undefined;
  }

  /** Whether the log must say exactly if and when the job has begun: for a rate, or because a crash could be its last. */
  #mustAsk({ key, life, retrying }: Job): boolean {
    const { rate, perKey, crashes } = this.settings;
    if (rate !== undefined || (key !== undefined && perKey.rate !== undefined)) return true;
    return (life?.crashes ?? 0) > 0 || (retrying?.crashes ?? crashes) === 1;
  }

  #start(job: Job, { runner, serial, jobs }: Taker, now: number): void {
    const isGated = this.#mustAsk(job);
    if (this.table.fence < this.#minFence) this.record(['fence', this.#minFence]);
    const fact: Fact = ['start', runner, serial, now, [job.id], isGated];
    const last = this.facts.at(-1);
    this.table.apply(fact);
    // One fact for all that a runner gets together keeps the log short.
    if (last?.[0] === 'start' && last[1] === runner && last[2] === serial && last[3] === now && last[5] === isGated)
      (last[4] as string[]).push(job.id);
    else this.facts.push(fact);
    this.lineup.started(job, now);
    jobs.push(job);
    if (!isGated) this.onChange(job.id);
  }

  /** Ends an attempt that is dead. The end of any but the running one is ignored. */
  end({ id, fence, outcome }: Ended, now: number): void {
    const job = this.table.open.get(id);
    if (job?.life?.run?.fence !== fence) return;
    const next = this.#after(job, outcome, now);
    const [result, error] = [
      'result' in outcome ? outcome.result : undefined,
      'error' in outcome ? outcome.error : undefined,
    ];
    this.record(['end', id, now, outcome.is, next, result, error]);
    // Before the key is let go, which would forget its turn.
    if (typeof next === 'number') this.#lineUp(job, now, true);
    else this.#lineUpSuccessor(job, now);
    this.lineup.ended(job, now);
    this.onChange(id);
  }

  /** How the job has finished, or when it is tried again. */
  #after(job: Job, outcome: Outcome, now: number): Finished | number {
    if (outcome.is === 'completed') return 'completed';
    const { run, failures, crashes } = lifeOf(job);
    if (run?.isCancelled === true) return 'cancelled';
    // Later jobs of its key must not pass one that was refused. Its runner rests, so it does not come back at once.
    // One that was only given back has no time to wait, and keeps its place without a key too.
    const keepsPlace = outcome.is === 'refused' && (job.key !== undefined || outcome.ms === 0);
    const place = isDelayed(job, now) ? now : job.runAt;
    if (keepsPlace || outcome.is === 'interrupted') return place;
    if (outcome.is === 'later' || outcome.is === 'refused') return now + outcome.ms;
    const [{ retrying }, { settings }] = [job, this];
    const { first, max = Math.max(first, hourMs) } = retrying?.backoff ?? settings.backoff;
    // A crash says nothing about what the job was waiting for.
    if (outcome.is === 'crashed') return crashes + 1 >= (retrying?.crashes ?? settings.crashes) ? 'failed' : place;
    if (outcome.isFinal === true || failures + 1 >= (retrying?.attempts ?? settings.attempts)) return 'failed';
    return now + Math.ceil(backoffDelay({ first, max }, failures, this.#entropy));
  }

  /** The first job of its unique name has finished. */
  #lineUpSuccessor({ unique }: Job, now: number): void {
    const next = unique === undefined ? undefined : this.table.uniques.get(unique)?.[0];
    if (next !== undefined) this.#lineUp(next, now, true);
  }

  /** A running job stays so until its runner says that it is dead. */
  cancel(id: string, now: number): void {
    const job = this.table.open.get(id);
    if (job === undefined || job.life?.run?.isCancelled === true) return;
    if (job.life?.run !== undefined) return this.record(['cancel', id]);
    const isFirst = this.#isFirstOfName(job);
    this.lineup.remove(job);
    this.record(['finish', id, now, 'cancelled', undefined]);
    if (isFirst) this.#lineUpSuccessor(job, now);
    this.onChange(id);
  }

  /** Gives a job that has failed or was cancelled all its attempts again. A full queue takes it too: it was accepted once. */
  retry(id: string, endedAt: number, now: number): void {
    const job = this.table.find(id);
    if (job?.life?.endedAt !== endedAt || job.life.finished === 'completed') return;
    this.record(['retry', id, now]);
    this.#lineUp(job, now);
    this.onChange(id);
  }

  /** Returns whether the job is gone. One that has not finished stays. */
  remove(id: string): boolean {
    if (this.table.open.has(id)) return false;
    if (this.table.find(id) !== undefined) this.record(['remove', [id]]);
    return true;
  }

  /** Removes a job that has this state. Returns whether it is gone. */
  removeIf(id: string, state: JobState, now: number): boolean {
    const job = this.table.find(id);
    if (job !== undefined && stateOf(job, now) !== state) return false;
    this.cancel(id, now);
    const run = job?.life?.run;
    // Its gate is closed, so nothing of it runs. Its runner hears that the queue has given it up.
    if (run?.gate === 'closed') this.end({ id, fence: run.fence, outcome: { is: 'refused', ms: 0 } }, now);
    return this.remove(id);
  }

  /** Ends the delay of a job, if that still lasts until `runAt`. */
  runNow(id: string, runAt: number, now: number): void {
    const job = this.table.open.get(id);
    if (job?.runAt !== runAt || stateOf(job, now) !== 'delayed') return;
    this.lineup.remove(job);
    this.record(['retry', id, now, true]);
    this.#lineUp(job, now);
    this.onChange(id);
  }

  /** Lines up the jobs that have come due, also those of schedules. */
  advance(now: number): void {
    this.lineup.advance(now);
    this.scheduler.advance(now);
  }

  /** Removes the finished jobs that are too old or too many, and forgets what no longer matters. */
  tidy(now: number): void {
    const { table, settings } = this;
    const ids = [
      ...surplusOf(table.completed, settings.keep.completed, now),
      ...surplusOf(table.failed, settings.keep.failed, now),
    ];
    if (ids.length > 0) this.record(['remove', ids]);
    if (now >= this.#orphansAt) {
      this.#orphansAt = now + orphansMs;
      const hasOrphans = [...table.names].some((name) => this.isOrphan(name));
      const shared = hasOrphans ? [...table.uniques.values()].filter(({ length }) => length > 1) : [];
      for (const [first] of shared) this.#passOrphans(first?.unique, now);
    }
    table.keyStarts.forgetOld(now);
    // From the front, and those that still count go to the back: so each look is short, and all get their turn.
    let left = Math.min(table.reserved.size, maxRemoved / 10);
    for (const [name, reserved] of table.reserved) {
      if ((left -= 1) < 0) break;
      table.reserved.delete(name);
      if (reserved.until > now) table.reserved.set(name, reserved);
    }
  }
}

function surplusOf(shelf: Shelf, { count, ms }: Keeping, now: number): string[] {
  const ids: string[] = [];
  let { bytes } = shelf;
  for (const job of shelf.values()) {
    const age = now - (job.life?.endedAt ?? 0);
    const isSurplus = age > ms || shelf.size - ids.length > count || bytes > maxKeptBytes;
    if (!isSurplus || age < minKeptMs || ids.length >= maxRemoved) break;
    ids.push(job.id);
    bytes -= bytesOf(job);
  }
  return ids;
}
