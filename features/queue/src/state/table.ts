// The in-memory state of a queue, and how each kind of fact changes it (`Table.apply`). It makes no decisions: `Core`
// does.
import { ClusterError } from '@muster/base';
import { bytesOfLines, newestLines } from '../log-lines.ts';
import { inlineBytes, type AddAnswer, type Attempt, type ScheduleSpec } from '../protocol.ts';
import type { Fact, Finished, Gates, Note, Span } from './facts.ts';
import { Families } from './families.ts';
import { bytesOf, isStored, kept, historyOf, textBytesOf, type Job, type Kept, type Run } from './job.ts';
import type { Settings } from './settings.ts';
import { RateWindow } from './rate-window.ts';

type Of<Kind> = Extract<Fact, readonly [Kind, ...unknown[]]>;

/** Jobs by id, in order of arrival, with the bytes of their values. */
export class JobList extends Map<string, Job> {
  bytes = 0;
  /** See `textBytesOf`. */
  textBytes = 0;
}

export interface Lease {
  readonly node: string;
  holdMs: number;
  /** By fence. */
  readonly jobs: Map<number, Job>;
}

const keptAttempts = 20;
/** Senders whose last answer is kept. One that is forgotten is recognised by the ids of its jobs, while those are kept. */
const keptSenders = 10_000;
/** Replaying this many bytes of values costs as much as replaying one job. */
const bytesPerJob = 256;

/** The durable state of a queue: its jobs, leases and schedules. Only facts change it, so a replay of the log restores it. */
export class Table {
  /** Waiting and running. */
  readonly open: JobList = new JobList();
  /** Includes the cancelled jobs. */
  readonly completed: JobList = new JobList();
  readonly failed: JobList = new JobList();
  cancelled = 0;
  /** The bytes of failed jobs that would not fit into an empty queue. They must not keep it full. */
  oversizeBytes = 0;
  /** Includes the `gated` jobs. */
  running = 0;
  /** Jobs that a node has claimed, and that have not begun. */
  readonly gated: Set<Job> = new Set();
  isPaused = false;
  serial = 0;
  fence = 0;
  readonly leases: Map<string, Lease> = new Map();
  /** The open jobs of each unique name. Only the first may run. */
  readonly uniques: Map<string, Job[]> = new Map();
  /** By `reservationOf`. */
  readonly reserved: Map<string, Of<'reserve'>> = new Map();
  readonly families: Families = new Families();
  readonly senders: Map<string, { readonly serial: number; readonly answer: AddAnswer }> = new Map();
  readonly schedules: Map<
    string,
    { readonly form: string; readonly last: number; readonly ran?: readonly Span[] | undefined }
  > = new Map();
  /** The schedules that clients have set. */
  readonly specs: Map<string, ScheduleSpec> = new Map();
  /** The names of all jobs that a runner has ever offered. */
  readonly names: Set<string> = new Set();
  inbox: readonly string[] = [];
  /** Keys in the store that no job has. */
  readonly loose: Set<string> = new Set();
  /** How many jobs have each stored argument. A failed job shares its own with the job that `onFailed` adds. */
  readonly #users: Map<Kept, number> = new Map();
  readonly starts: RateWindow;
  readonly keyStarts: RateWindow;
  /** How much work of a replay a snapshot would save, in jobs: the facts since the last one, and the values of removed jobs. */
  logged = 0;
  /** Whether the log still has a large value of a removed job. */
  hasLeftovers = false;
  readonly #maxBytes: number;
  readonly #texts: Map<string, string> = new Map();

  constructor({ rate, perKey, maxBytes }: Pick<Settings, 'rate' | 'perKey' | 'maxBytes'>) {
    this.#maxBytes = maxBytes;
    this.starts = new RateWindow(rate);
    this.keyStarts = new RateWindow(perKey.rate);
  }

  get lists(): readonly JobList[] {
    return [this.open, this.completed, this.failed];
  }

  /** Of all arguments and results. */
  get bytes(): number {
    return this.open.bytes + this.completed.bytes + this.failed.bytes;
  }

  /** How much work a snapshot is, in jobs. */
  get weight(): number {
    return this.lists.reduce((sum, { size }) => sum + size, this.bytes / bytesPerJob);
  }

  /** Whether a snapshot would save a replay more than it costs. A large queue would otherwise write itself out for each renewed lease. */
  get isWorthSnapshot(): boolean {
    return this.logged > Math.max(1_000, this.weight);
  }

  find(id: string): Job | undefined {
    return this.open.get(id) ?? this.completed.get(id) ?? this.failed.get(id);
  }

  /** @throws ClusterError `version_mismatch` */
  apply(fact: Fact): void {
    this.logged += 1;
    switch (fact[0]) {
      case 'add':
        return this.put(this.made(fact, fact[8]?.failure && this.#job(fact[8].failure.id).args));
      case 'reserve':
        this.reserved.set(reservationOf(fact[1], fact[4]), fact);
        return;
      case 'answered':
        return this.#answered(fact);
      case 'lease':
        return this.#lease(fact);
      case 'fence':
        this.fence = fact[1];
        return;
      case 'start':
        return this.#start(fact);
      case 'end':
        return this.#end(fact);
      case 'finish':
        historyOf(this.#job(fact[1])).error = fact[4];
        return this.#finish(this.#job(fact[1]), fact[3], fact[2]);
      case 'cancel':
        Object.assign(this.#job(fact[1]).history?.run ?? {}, { isCancelled: true });
        return;
      case 'retry':
        return this.#retry(fact);
      case 'remove':
        return fact[1].forEach((id) => this.#remove(this.#job(id)));
      case 'left':
        this.leases.delete(fact[1]);
        return;
      case 'pause':
        if (!fact[1]) for (const { holds } of [this.starts, this.keyStarts]) holds.clear();
        this.isPaused = fact[1];
        return;
      case 'names':
        if (fact[2] !== undefined) return this.#note(fact[2]);
        return fact[1].forEach((name) => this.names.add(name));
      case 'schedule':
        if (fact[2] === undefined) this.schedules.delete(fact[1]);
        else this.schedules.set(fact[1], { form: fact[2], last: fact[3], ran: fact[4] });
        return;
      case 'spec':
        return this.#spec(fact);
      case 'inbox':
        this.inbox = fact[1];
        return;
      case 'storing':
        this.loose.add(fact[1]);
        return;
      case 'evicted':
        return fact[1].forEach((key) => this.loose.delete(key));
      default:
        throw newerLog();
    }
  }

  #note(note: Note): void {
    if (note[0] === 'hold')
      (note[1] === undefined ? this.starts : this.keyStarts).hold(note[1] ?? '', note[2], note[3]);
    else if (note[0] === 'progress' || note[0] === 'lines' || note[0] === 'forget') this.#report(note);
    else this.families.apply(note);
  }

  #report(note: Extract<Note, readonly ['progress' | 'lines' | 'forget', ...unknown[]]>): void {
    const job = this.#job(note[1]);
    const history = historyOf(job);
    const run = history.run as Run;
    this.open.textBytes -= textBytesOf(job);
    if (note[0] === 'forget') {
      delete history.progress;
      delete history.logs;
    } else if (note[0] === 'progress') {
      history.progress = kept(note[2]) as string;
      this.logged += note[2].length / bytesPerJob;
      run.progresses = (run.progresses ?? 0) + 1;
    } else {
      history.logs = newestLines([...(history.logs ?? []), ...note[2]]);
      run.lines = note[3];
      this.logged += bytesOfLines(note[2]) / bytesPerJob;
    }
    this.open.textBytes += textBytesOf(job);
  }

  /** Creates a job that is in no list yet. `shared`: arguments that are kept already, in place of those of the fact. */
  made([, id, name, key, priority, addedAt, runAt, value, retrying, unique, carrier]: Of<'add'>, shared?: Kept): Job {
    const job: Job = {
      id,
      name: this.#intern(name),
      key,
      priority,
      addedAt,
      runAt,
      args: shared ?? this.#taken(kept(value)),
      retrying,
      unique,
      serial: 0,
      history: undefined,
      before: undefined,
      behind: undefined,
      delayedAt: -1,
    };
    if (isStored(job.args)) this.#users.set(job.args, (this.#users.get(job.args) ?? 0) + 1);
    return carrier === undefined ? job : Object.assign(job, { carrier });
  }

  /** Appends a job to the list for its state. */
  put(job: Job, serial: number = (this.serial += 1)): void {
    const list = this.#listOf(job);
    job.serial = serial;
    list.set(job.id, job);
    list.bytes += bytesOf(job);
    list.textBytes += textBytesOf(job);
    if (list === this.failed && job.args.length > this.#maxBytes) this.oversizeBytes += bytesOf(job);
    if (job.history?.finished === 'cancelled') this.cancelled += 1;
    if (job.unique === undefined || list !== this.open) return;
    this.uniques.set(job.unique, [...(this.uniques.get(job.unique) ?? []), job]);
  }

  #takeOff(job: Job): void {
    const list = this.#listOf(job);
    list.delete(job.id);
    list.bytes -= bytesOf(job);
    list.textBytes -= textBytesOf(job);
    if (list === this.failed && job.args.length > this.#maxBytes) this.oversizeBytes -= bytesOf(job);
    if (job.history?.finished === 'cancelled') this.cancelled -= 1;
    if (job.unique === undefined || list !== this.open) return;
    const others = this.uniques.get(job.unique)?.filter((other) => other !== job) ?? [];
    if (others.length === 0) this.uniques.delete(job.unique);
    else this.uniques.set(job.unique, others);
  }

  #listOf({ history }: Job): JobList {
    if (history?.finished === undefined) return this.open;
    return history.finished === 'failed' ? this.failed : this.completed;
  }

  #job(id: string): Job {
    const job = this.find(id);
    if (job === undefined) throw new ClusterError('unavailable', `The log of the queue lacks the job ${id}.`);
    return job;
  }

  /** Interns a string, so that a million jobs of one name share it. */
  #intern(text: string): string {
    if (!this.#texts.has(text)) this.#texts.set(text, text);
    return this.#texts.get(text) ?? text;
  }

  #taken(value: Kept): Kept {
    if (isStored(value)) this.loose.delete(value as string);
    return value;
  }

  #answered([, sender, serial, answer]: Of<'answered'>): void {
    const { senders } = this;
    senders.delete(sender);
    senders.set(sender, { serial, answer });
    if (senders.size < 2 * keptSenders) return;
    for (const oldest of senders.keys()) if (senders.size > keptSenders) senders.delete(oldest);
  }

  #spec([, name, spec]: Of<'spec'>): void {
    if (spec === undefined) this.specs.delete(name);
    // A view would keep its whole message alive.
    else this.specs.set(name, { ...spec, job: { ...spec.job, args: Uint8Array.from(spec.job.args as Uint8Array) } });
  }

  #lease([, runner, node, holdMs, gates]: Of<'lease'>): void {
    const known = this.leases.get(runner);
    // An earlier activation may have promised more.
    if (known !== undefined) known.holdMs = Math.max(known.holdMs, holdMs);
    else this.leases.set(runner, { node, holdMs, jobs: new Map() });
    if (known !== undefined && gates !== undefined) this.#gates(known, gates);
  }

  #gates({ jobs, node }: Lease, [at, closed, opened]: Gates): void {
    for (const fence of closed) this.closeGate(jobs.get(fence) as Job);
    for (const fence of opened) {
      const job = jobs.get(fence) as Job;
      this.#openGate(job);
      historyOf(job).attempts.splice(-1, 1, { node, startedAt: at });
      this.#countStart(job, at);
    }
  }

  closeGate(job: Job): void {
    (historyOf(job).run as Run).gate = 'closed';
    this.gated.add(job);
    if (job.key !== undefined) this.keyStarts.expect(job.key, 1);
  }

  #openGate(job: Job): void {
    if (!this.gated.delete(job)) return;
    (historyOf(job).run as Run).gate = 'open';
    if (job.key !== undefined) this.keyStarts.expect(job.key, -1);
  }

  #countStart({ key }: Job, at: number): void {
    this.starts.add('', at);
    if (key !== undefined) this.keyStarts.add(key, at);
  }

  #start([, runner, serial, at, ids, isGated]: Of<'start'>): void {
    const lease = this.leases.get(runner);
    for (const id of ids) {
      const job = this.#job(id);
      const history = historyOf(job);
      history.run = { runner, serial, fence: (this.fence += 1), isCancelled: false };
      history.attempts = [...history.attempts.slice(1 - keptAttempts), { node: lease?.node ?? '', startedAt: at }];
      lease?.jobs.set(this.fence, job);
      this.running += 1;
      if (isGated === true) this.closeGate(job);
      else this.#countStart(job, at);
    }
  }

  #end([, id, at, outcome, next, result, error]: Of<'end'>): void {
    const job = this.#job(id);
    const history = historyOf(job);
    const { runner = '', fence = 0 } = history.run ?? {};
    this.leases.get(runner)?.jobs.delete(fence);
    this.#openGate(job);
    history.run = undefined;
    this.running -= 1;
    const { node, startedAt } = history.attempts.pop() as Attempt;
    if (outcome !== 'refused') {
      const how = outcome === 'interrupted' && next === 'cancelled' ? next : outcome;
      history.attempts.push({ node, startedAt, endedAt: at, outcome: how, error });
    }
    if (outcome === 'failed') history.failures += 1;
    if (outcome === 'crashed') history.crashes += 1;
    if (typeof next === 'number') job.runAt = next;
    else this.#finish(job, next, at, result === undefined ? undefined : this.#taken(kept(result)));
  }

  #finish(job: Job, finished: Finished, endedAt: number, result?: Kept): void {
    this.#takeOff(job);
    const history = historyOf(job);
    [history.finished, history.endedAt, history.result] = [finished, endedAt, result];
    this.put(job);
    this.families.finished(job.id, finished === 'cancelled');
  }

  #retry([, id, at, isEarly]: Of<'retry'>): void {
    const job = this.#job(id);
    if (isEarly) {
      job.runAt = at;
      return;
    }
    this.#takeOff(job);
    Object.assign(historyOf(job), {
      failures: 0,
      crashes: 0,
      finished: undefined,
      endedAt: undefined,
      error: undefined,
    });
    job.runAt = at;
    this.put(job);
  }

  #remove(job: Job): void {
    this.#takeOff(job);
    this.logged += bytesOf(job) / bytesPerJob;
    this.hasLeftovers ||= bytesOf(job) > inlineBytes;
    const { args, history: { result } = {} } = job;
    if (typeof result === 'string' && isStored(result)) this.loose.add(result);
    if (typeof args !== 'string' || !isStored(args)) return;
    const users = (this.#users.get(args) ?? 1) - 1;
    if (users > 0) this.#users.set(args, users);
    else {
      this.#users.delete(args);
      this.loose.add(args);
    }
  }
}

/** Reservations of 0.6 name no job. */
export const reservationOf = (unique: string, job?: string): string => JSON.stringify([unique, job]);

export function newerLog(): ClusterError {
  return new ClusterError('version_mismatch', 'A later version has written the log of the queue. Upgrade this node.');
}
