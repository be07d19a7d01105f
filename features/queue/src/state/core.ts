// The rules of a queue, without I/O. `add` applies uniqueness and capacity, `hand` gives due jobs to runners within the
// limits, `end` decides about retries, and `tidy` removes finished jobs. Each decision is recorded as a fact in
// `Table`, and `ReadyQueue` keeps the order of the waiting jobs.
import { backoffDelay, type Entropy } from '@muster/base';
import { inlineBytes, messageBytes } from '../protocol.ts';
import type {
  AddAnswer,
  AddMessage,
  AttemptError,
  Ended,
  JobState,
  NewJob,
  Outcome,
  Refusal,
  Report,
} from '../protocol.ts';
import { packFailure } from '../values.ts';
import { Children } from './children.ts';
import { noted, type Fact, type Finished } from './facts.ts';
import { surplusOf } from './keeping.ts';
import { isDelayed, isTimed, isTimedByCrash, historyOf, textBytesOf, waitAfterRewind, type Job } from './job.ts';
import { ReadyQueue } from './ready-queue.ts';
import { Scheduler } from './scheduler.ts';
import type { Settings } from './settings.ts';
import { reservationOf, type Table } from './table.ts';
import { inline, stateOf, summaryOf } from './views.ts';

/** A runner that asks for jobs. They are added to `jobs`. */
export interface Taker {
  readonly runner: string;
  readonly serial: number;
  readonly names: ReadonlySet<string>;
  readonly jobs: Job[];
  /** How many jobs it prefetches beyond its free slots. */
  ahead: number;
  /** It takes only jobs of at least this urgency. */
  readonly minUrgency: number;
}

const defaultPriority = 128;
/** For this many ms, a claimed job that has not begun reserves its share of the rate against other nodes. */
const reservedMs = 1_000;
/** Between two searches for jobs that no node has, and that others wait behind. */
const orphansMs = 10_000;
const hourMs = 3_600_000;
/** The reservations that one `tidy` visits. */
const maxVisited = 5_000;
/** Children may fill a queue to this many times its limits. Otherwise a queue full of parents could finish none. */
const childRoom = 2;
/** The memory for the errors and log lines of failed jobs, unless an eighth of `maxBytes` is more. */
const maxFailedTextBytes = 128 * 2 ** 20;
/** The memory for the log lines and progress of unfinished jobs. Beyond it, a job that goes back to wait loses its own. */
const maxOpenTextBytes = 32 * 2 ** 20;

/**
 * Decides which jobs of a queue are added, started, retried and removed. Each decision becomes a fact, which changes the table at once and
 * must be in the log before any answer leaves.
 * `now` is the time since the epoch. Leases are in `Runners`.
 */
export class Core {
  readonly table: Table;
  readonly readyQueue: ReadyQueue;
  readonly settings: Settings;
  /** Not yet handed to the log. */
  facts: Fact[] = [];
  /** Called with the id of each job that has changed. */
  onChange: (id: string, isProgress?: boolean) => void = () => undefined;
  /** Whether a runner has a job of this name. */
  isOffered: (name: string) => boolean = () => false;
  readonly #entropy: Entropy;
  readonly #ownNames: ReadonlySet<string>;
  readonly #minFence: number;
  #orphansAt: number;
  /** The latest time that it has seen. What an earlier activation has seen is unknown. */
  #latest = Infinity;
  readonly scheduler: Scheduler;
  readonly children: Children = new Children(this);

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
    this.readyQueue = new ReadyQueue(settings.perKey.concurrency, table.keyStarts);
    this.#enqueueAll(own.now);
    this.children.restore(own.now);
    this.scheduler = new Scheduler(this, own.now);
  }

  /**
   * Rebuilds the ready queue from the table, which has jobs in the order of their adding. Timed jobs start as delayed,
   * and are merged in where they came due.
   */
  #enqueueAll(now: number): void {
    const { table, readyQueue } = this;
    for (const job of table.open.values()) {
      if (isTimedByCrash(job)) job.runAt = job.addedAt;
      if (job.history?.run === undefined && isTimed(job) && this.#isFirstOfName(job)) readyQueue.add(job, -Infinity);
    }
    for (const job of table.open.values())
      if (job.history?.run !== undefined) readyQueue.started(job, now);
      else if (!isTimed(job) && this.#isFirstOfName(job)) {
        readyQueue.advance(Math.min(job.addedAt, now), job.serial);
        readyQueue.add(job, now);
      }
    readyQueue.advance(now);
  }

  /** When `advance` or `hand` may have something new to do. */
  nextAt(now: number): number {
    const { starts, gated } = this.table;
    const times = [this.readyQueue.nextAt, starts.freeAt(''), starts.freeAt('', gated.size), this.scheduler.nextAt];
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
      const instead = this.refuseName(job) ?? this.#addOrFind(job, now);
      return instead === undefined ? [] : [[index, instead] as const];
    });
    this.record(['answered', sender, serial, answer]);
    return answer;
  }

  /** Like `addOne`, for a caller that may know the id from before: an own one, or that of a child. */
  #addOrFind(job: NewJob, now: number): string | Refusal | undefined {
    const { id, parent, isOwnId } = job;
    if (parent === undefined)
      return isOwnId && this.table.find(id) !== undefined ? (this.refuseId(job) ?? id) : this.addOne(job, now);
    const known = this.table.find(id);
    if (known === undefined) {
      const instead = this.children.standInOf(parent, id) ?? this.addOne(job, now);
      if (typeof instead !== 'object') this.children.adopt(parent, id, instead);
      return instead;
    }
    const clash = this.refuseId(job);
    if (clash !== undefined) return clash;
    const isKept = this.table.families.parentOf.get(id) === parent;
    if (isOwnId && !isKept && known.retrying?.parent !== parent) {
      this.children.adopt(parent, id, id);
      return id;
    }
    const { finished, endedAt = 0 } = known.history ?? {};
    // A child that was cancelled by itself stays so. One that was cancelled with its parent runs again with it.
    if (finished === 'failed' || (finished === 'cancelled' && !isKept)) this.retry(id, endedAt, now);
    this.children.adopt(parent, id);
    return id;
  }

  refuseId({ id, job }: NewJob): Refusal | undefined {
    const name = this.table.find(id)?.name ?? job;
    return this.#isSameJob(name, job) ? undefined : { refused: 'id_taken', detail: `"${id}" is a job "${name}"` };
  }

  #isSameJob(one: string, other: string): boolean {
    const { renamedJobs } = this.settings;
    return (renamedJobs.get(one) ?? one) === (renamedJobs.get(other) ?? other);
  }

  /** Returns the id of the job that stands for this one, or why it was refused. Undefined: it is in the queue. */
  addOne(job: NewJob, now: number, addedAt: number = now): string | Refusal | undefined {
    const { table } = this;
    if (table.find(job.id) !== undefined) return undefined;
    const { name, second = 'drop', ms = 0 } = job.unique ?? {};
    const other = this.#duplicateOf(job);
    const reserver = name === undefined || second !== 'drop' ? undefined : this.#reserverOf(name, job.job, now);
    if (reserver !== undefined) return reserver;
    const isBehind = other === undefined || (second !== 'drop' && other.history?.run !== undefined);
    if (!isBehind && second !== 'replace') return other.id;
    const refusal = this.#refuseFull(job, isBehind ? undefined : other);
    if (refusal !== undefined) return refusal;
    if (!isBehind) {
      const wasFirst = this.#isFirstOfName(other);
      this.readyQueue.remove(other);
      this.record(['remove', [other.id]]);
      if (wasFirst) this.#enqueueSuccessor(other, now);
    }
    const id = isBehind ? job.id : other.id;
    const { key, priority = defaultPriority, args, retrying, at = 0, delay = 0, carrier } = job;
    const fact = ['add', id, job.job, key, priority, addedAt, Math.max(at, now + delay), args, retrying, name] as const;
    this.record(carrier === undefined ? fact : [...fact, carrier]);
    if (name !== undefined && ms > 0) this.record(['reserve', name, id, now + ms, job.job]);
    this.#enqueue(table.open.get(id) as Job, now);
    if (!isBehind) this.hurry(id, other.urgency ?? 0, now);
    this.onChange(id);
    this.#passOrphans(name, now);
    return isBehind ? undefined : id;
  }

  /** The open job that may stand for this one. */
  #duplicateOf({ job, unique }: NewJob): Job | undefined {
    const others = unique && this.table.uniques.get(unique.name);
    return others?.findLast(({ name }) => this.#isSameJob(name, job));
  }

  /** The id of the job whose `unique.ms` drops this one. */
  #reserverOf(unique: string, job: string, now: number): string | undefined {
    const { reserved } = this.table;
    const [, , id = '', until = 0] =
      reserved.get(reservationOf(unique, job)) ?? reserved.get(reservationOf(unique)) ?? [];
    return until > now && this.#isSameJob(this.table.find(id)?.name ?? job, job) ? id : undefined;
  }

  /** Whether no node has a job of this name any more. */
  isOrphan(name: string): boolean {
    return !this.#ownNames.has(name) && !this.isOffered(name);
  }

  /** Moves jobs that no node has behind the others of their unique name, which they would block for ever. */
  #passOrphans(unique: string | undefined, now: number): void {
    const jobs = unique === undefined ? undefined : this.table.uniques.get(unique);
    const next = jobs?.find(({ name, history }) => history?.run !== undefined || !this.isOrphan(name));
    if (jobs === undefined || next === undefined || next === jobs[0]) return;
    for (const job of jobs.slice(0, jobs.indexOf(next))) {
      this.readyQueue.remove(job);
      this.record(['retry', job.id, job.runAt]);
    }
    this.#enqueue(next, now, true);
  }

  /** Keeps a job that will not run, for a caller that knows its id and has had no other answer. */
  addFinished(added: NewJob & { wasReported?: boolean }, state: Finished, error: AttemptError, now: number): void {
    const { id, job, key, args, wasReported = false } = added;
    if (this.table.find(id) !== undefined) return;
    this.record(['add', id, job, key, defaultPriority, now, now, args, undefined, undefined]);
    this.record(['finish', id, now, state, error]);
    if (wasReported) return;
    this.onChange(id);
    if (state === 'failed') this.#reportUnlessChild(id, now);
  }

  /** A child has failed for good only when its parent has finished, since a further attempt of that would try it again. */
  #reportUnlessChild(id: string, now: number): void {
    if (!this.table.families.parentOf.has(id)) this.reportFailure(id, now);
  }

  /** If this job has failed, adds the one that `onFailed` names, however full the queue is. */
  reportFailure(failed: string, now: number): void {
    const job = this.table.failed.get(failed);
    if (job === undefined) return;
    const { name, key, priority, args, retrying, carrier } = job;
    const handler = retrying?.onFailed ?? (retrying?.followsFailure ? undefined : this.settings.onFailed);
    if (handler === undefined) return;
    const id = Buffer.from(this.#entropy.bytes(12)).toString('hex');
    const failure = { id: failed, job: name, error: summaryOf(job, now).error as AttemptError };
    const small = inline(args);
    const options = { followsFailure: true, ...(small === true && { failure }) } as const;
    const given = packFailure(failure, small === true ? undefined : small);
    this.record(['add', id, handler, key, priority, now, now, given, options, undefined, carrier]);
    this.#enqueue(this.table.open.get(id) as Job, now);
    this.onChange(id);
  }

  refuseName({ job: name, retrying }: Pick<NewJob, 'job' | 'retrying'>): Refusal | undefined {
    const job = [name, retrying?.onFailed ?? name].find(
      (one) => !this.#ownNames.has(one) && !this.table.names.has(one),
    );
    if (job === undefined) return undefined;
    const names = [...new Set([...this.#ownNames, ...this.table.names])];
    return { refused: 'unknown_job', detail: `"${job}"; they have ${names.slice(0, 20).join(', ') || 'none'}` };
  }

  #refuseFull({ args, parent }: NewJob, replaced: Job | undefined): Refusal | undefined {
    const { open, failed } = this.table;
    const { maxJobs, maxBytes } = this.settings;
    const room = parent?.startsWith('/') === true ? childRoom : 1;
    if (replaced === undefined && open.size >= room * maxJobs)
      return { refused: 'full', detail: `${open.size} jobs wait or run` };
    if (failed.textBytes > Math.max(maxFailedTextBytes, maxBytes / 8))
      return {
        refused: 'full',
        detail: `the errors and log lines of ${failed.size} failed jobs take ${failed.textBytes} bytes`,
      };
    const bytes = open.bytes + failed.bytes - this.table.oversizeBytes;
    if (bytes + args.length - (replaced?.args.length ?? 0) <= room * maxBytes) return undefined;
    const share = failed.size === 0 ? '' : `; ${failed.size} failed jobs have ${failed.bytes} of them`;
    return {
      refused: 'full',
      detail: `its jobs have ${bytes} of ${maxBytes} bytes, and this one has ${args.length}${share}`,
    };
  }

  /** Raises the urgency of an unfinished job. */
  hurry(id: string, urgency: number, now: number): void {
    const job = this.table.open.get(id);
    if (job === undefined || (job.urgency ?? 0) >= urgency) return;
    this.readyQueue.remove(job);
    job.urgency = urgency;
    if (job.history?.run === undefined) this.#enqueue(job, now, true);
  }

  /** A job waits outside the ready queue while an earlier one of its unique name is open. */
  #isFirstOfName(job: Job): boolean {
    return job.unique === undefined || this.table.uniques.get(job.unique)?.[0] === job;
  }

  #enqueue(job: Job, now: number, keepsPosition = false): void {
    // It must not pass those that have come due while the timer for them is late.
    this.readyQueue.advance(now);
    if (this.#isFirstOfName(job)) this.readyQueue.add(job, now, keepsPosition);
  }

  /** Starts jobs, one for each runner, round robin. The runners must have a lease. */
  hand(takers: readonly Taker[], now: number): void {
    const { table, readyQueue } = this;
    if (table.isPaused) return;
    readyQueue.advance(now);
    const loadOf = ({ runner }: Taker): number => table.leases.get(runner)?.jobs.size ?? 0;
    let bytes = 0;
    for (let hungry = takers; hungry.length > 0;) {
      hungry = hungry.toSorted((a, b) => loadOf(a) - loadOf(b));
      hungry = hungry.filter((taker) => {
        const hasRoom = this.isRateFree(taker, now) && bytes < messageBytes;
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
    if (this.settings.rate === undefined) return this.table.starts.freeAt('') <= now;
    let pending = 0;
    for (const { history } of this.table.gated)
      if (history?.run?.runner === runner || now - (history?.attempts.at(-1)?.startedAt ?? 0) < reservedMs)
        pending += 1;
    return this.table.starts.freeAt('', pending) <= now;
  }

  /** The job that a runner would get now, whatever the rate of the whole queue says. */
  nextFor({ runner, names, ahead, minUrgency }: Taker): Job | undefined {
    const { table, children } = this;
    const { perNode, concurrency } = this.settings;
    const job = this.readyQueue.next(names);
    const urgency = job?.urgency ?? 0;
    if (job === undefined || urgency < minUrgency) return undefined;
    if (table.running - children.lentTo(urgency) >= concurrency) return undefined;
    const load = (table.leases.get(runner)?.jobs.size ?? 0) - children.lentTo(urgency, runner);
    if (load < perNode) return job;
    // A prefetched job could take a slot that is lent to another.
    if (load >= perNode + ahead || children.lentTo(Infinity, runner) > 0) return undefined;
    // While it waits at the runner, it would count for the limits.
    return concurrency === Infinity && !this.#mustAsk(job) ? job : undefined;
  }

  /** Whether the log must say exactly if and when the job has begun: for a rate, or because a crash could be its last. */
  #mustAsk({ key, history, retrying }: Job): boolean {
    const { rate, perKey, crashes } = this.settings;
    if (rate !== undefined || (key !== undefined && perKey.rate !== undefined)) return true;
    return (history?.crashes ?? 0) > 0 || (retrying?.crashes ?? crashes) === 1;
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
    this.readyQueue.started(job, now);
    jobs.push(job);
    if (!isGated) this.onChange(job.id);
  }

  /** Stores what a running attempt has reported. */
  report(id: string, fence: number, { progress, lines = [], count = 0 }: Partial<Report>): void {
    const run = this.table.open.get(id)?.history?.run;
    if (run?.fence !== fence) return;
    const unheard = count - (run.lines ?? 0);
    if (unheard > 0) this.record(noted(['lines', id, lines.slice(-unheard), count]));
    if (progress === undefined) return;
    this.record(noted(['progress', id, progress]));
    this.onChange(id, true);
  }

  /** Ends an attempt that is dead. The end of any but the running one is ignored. */
  end({ id, fence, outcome, report }: Ended, now: number): void {
    const job = this.table.open.get(id);
    if (job?.history?.run?.fence !== fence) return;
    this.#latest = Math.max(this.#latest, now);
    if (report !== undefined) this.report(id, fence, report);
    if (outcome.is === 'later' && outcome.holds !== undefined) this.#hold(job, outcome.holds, now + outcome.ms, now);
    const next = this.#nextState(job, outcome, now);
    const [result, error] = [
      'result' in outcome ? outcome.result : undefined,
      'error' in outcome ? outcome.error : undefined,
    ];
    const orphans = this.children.ending(job, ['end', id, now, outcome.is, next, result, error], now);
    if (typeof next === 'number' && this.table.open.textBytes > maxOpenTextBytes && textBytesOf(job) > 0)
      this.record(noted(['forget', id]));
    // This comes before the key is released, which would forget its position in the round robin.
    if (typeof next === 'number') this.#enqueue(job, now, true);
    else this.#enqueueSuccessor(job, now);
    this.readyQueue.ended(job, now);
    this.onChange(id);
    if (next === 'failed') this.#reportUnlessChild(id, now);
    for (const child of orphans) this.cancel(child, now);
  }

  /** A job without a key has none to hold. */
  #hold({ key }: Job, what: 'key' | 'queue', until: number, now: number): void {
    const { starts, keyStarts } = this.table;
    if (what === 'queue' && until > starts.heldUntil('')) this.record(noted(['hold', undefined, until, now]));
    if (what === 'key' && key !== undefined && until > keyStarts.heldUntil(key))
      this.record(noted(['hold', key, until, now]));
  }

  /** How the job has finished, or when it is tried again. */
  #nextState(job: Job, outcome: Outcome, now: number): Finished | number {
    if (outcome.is === 'completed') return 'completed';
    const { run, failures, crashes } = historyOf(job);
    if (run?.isCancelled === true || (outcome.is === 'failed' && outcome.isCancelled === true)) return 'cancelled';
    // Later jobs of its key must not pass one that was refused. Its runner pauses, so it does not come back at once. A job that was only given
    // back has no delay, and keeps its position without a key too.
    const keepsPosition = outcome.is === 'refused' && (job.key !== undefined || outcome.ms === 0);
    const position = isDelayed(job, now) ? now : job.runAt;
    if (keepsPosition || outcome.is === 'interrupted') return position;
    // The hold is its delay, and the jobs behind it must not pass when that ends.
    if (outcome.is === 'later' && (outcome.holds === 'queue' || (outcome.holds && job.key !== undefined)))
      return position;
    if (outcome.is === 'later' || outcome.is === 'refused') return now + outcome.ms;
    const [{ retrying }, { settings }] = [job, this];
    const { first, max = Math.max(first, hourMs) } = retrying?.backoff ?? settings.backoff;
    // A crash says nothing about what the job was waiting for.
    if (outcome.is === 'crashed') return crashes + 1 >= (retrying?.crashes ?? settings.crashes) ? 'failed' : position;
    if (outcome.isFinal === true || failures + 1 >= (retrying?.attempts ?? settings.attempts)) return 'failed';
    return now + Math.ceil(backoffDelay({ first, max }, failures, this.#entropy));
  }

  /** Called when a job has finished: enqueues the next job of its unique name. */
  #enqueueSuccessor({ unique }: Job, now: number): void {
    const next = unique === undefined ? undefined : this.table.uniques.get(unique)?.[0];
    if (next !== undefined) this.#enqueue(next, now, true);
  }

  /** Cancels a job. A running job stays running until its runner reports that it is dead. */
  cancel(id: string, now: number): void {
    const job = this.table.open.get(id);
    if (job === undefined || job.history?.run?.isCancelled === true) return;
    if (job.history?.run !== undefined) return this.record(['cancel', id]);
    const isFirst = this.#isFirstOfName(job);
    this.readyQueue.remove(job);
    const orphans = this.children.ending(job, ['finish', id, now, 'cancelled', undefined], now);
    if (isFirst) this.#enqueueSuccessor(job, now);
    this.onChange(id);
    for (const child of orphans) this.cancel(child, now);
  }

  /** Gives a job that has failed or was cancelled all its attempts again. A full queue takes it too: it was accepted once. */
  retry(id: string, endedAt: number, now: number): void {
    const job = this.table.find(id);
    if (job?.history?.endedAt !== endedAt || job.history.finished === 'completed') return;
    this.record(['retry', id, now]);
    delete job.urgency;
    this.#enqueue(job, now);
    this.onChange(id);
  }

  /** Returns whether the job is gone. One that has not finished stays. */
  remove(id: string, now: number): boolean {
    if (this.table.open.has(id)) return false;
    // The end of its parent would come too late.
    if (this.table.families.parentOf.has(id)) this.reportFailure(id, now);
    if (this.table.find(id) !== undefined) this.record(['remove', [id]]);
    return true;
  }

  /** Removes a job that has this state. Returns whether it is gone. */
  removeIf(id: string, state: JobState, now: number): boolean {
    const job = this.table.find(id);
    if (job !== undefined && stateOf(job, now) !== state) return false;
    this.cancel(id, now);
    const run = job?.history?.run;
    // Its gate is closed, so nothing of it runs. Its runner hears that the queue has given it up.
    if (run?.gate === 'closed') this.end({ id, fence: run.fence, outcome: { is: 'refused', ms: 0 } }, now);
    return this.remove(id, now);
  }

  /** Ends the delay of a job, if that still lasts until `runAt`. */
  runNow(id: string, runAt: number, now: number): void {
    const job = this.table.open.get(id);
    if (job?.runAt !== runAt || stateOf(job, now) !== 'delayed') return;
    this.#bringForward(job, now, now);
  }

  #bringForward(job: Job, runAt: number, now: number): void {
    this.readyQueue.remove(job);
    this.record(['retry', job.id, runAt, true]);
    this.#enqueue(job, now);
    this.onChange(job.id);
  }

  /** After a clock that ran ahead is corrected, the waits that the queue has timed by it count from now. */
  #rewind(now: number): void {
    for (const job of this.table.open.values()) {
      const ms = job.history?.run === undefined ? waitAfterRewind(job, now) : undefined;
      if (ms !== undefined) this.#bringForward(job, now + ms, now);
    }
  }

  /** Enqueues the jobs that have come due, also those of schedules. */
  advance(now: number): void {
    this.#latest = Math.max(this.#latest, now);
    this.readyQueue.advance(now);
    this.scheduler.advance(now);
  }

  /** Removes the finished jobs that are too old or too many, and forgets what no longer matters. */
  tidy(now: number): void {
    const { table, settings } = this;
    const ids = surplusOf(table, settings.keep, now);
    if (ids.length > 0) this.record(['remove', ids]);
    if (now >= this.#orphansAt) {
      this.#orphansAt = now + orphansMs;
      const hasOrphans = [...table.names].some((name) => this.isOrphan(name));
      const shared = hasOrphans ? [...table.uniques.values()].filter(({ length }) => length > 1) : [];
      for (const [first] of shared) this.#passOrphans(first?.unique, now);
    }
    if (now < this.#latest) this.#rewind(now);
    this.#latest = now;
    table.starts.rewind(now);
    if (table.keyStarts.rewind(now)) this.readyQueue.reviewResting(now);
    table.keyStarts.forgetOld(now);
    // Entries that still count move from the front to the back. So each call is short, and every entry is visited eventually.
    let left = Math.min(table.reserved.size, maxVisited);
    for (const [name, reserved] of table.reserved) {
      if ((left -= 1) < 0) break;
      table.reserved.delete(name);
      if (reserved[3] > now) table.reserved.set(name, reserved);
    }
  }
}
