// The pure state machine of a queue's runner. Methods such as `answered`, `failed` and `ended` take events. `step` then
// expires the lease, starts prefetched jobs in free slots, builds the next `WorkMessage`, and returns the effects.
// Attempts are identified by their fence.
import { backoffDelay } from '@muster/base';
import type { Ended, LogLine, Outcome, Report, Start, WorkAnswer, WorkMessage } from '../protocol.ts';
import { bytesOfLines } from '../log-lines.ts';
import { callerUrgency, inlineBytes, messageBytes, parkMsOf } from '../protocol.ts';
import { AttemptReport } from './attempt-report.ts';
import { PrefetchedJobs } from './prefetched-jobs.ts';
import { refusedMs } from './outcomes.ts';

export type RunnerEffect =
  /** Followed by `answered` or `failed`, at the latest after `timeout`. */
  | { readonly do: 'send'; readonly message: WorkMessage; readonly timeout: number }
  /** A large result, for the handler `end`. Followed by `delivered`. */
  | { readonly do: 'deliver'; readonly ended: Ended }
  /** Followed by `ended`. */
  | { readonly do: 'start'; readonly start: Start }
  | { readonly do: 'permit'; readonly fence: number }
  | { readonly do: 'kill'; readonly fence: number }
  /** The lease is over and the kill is not confirmed: nobody may keep the attempt's sessions alive any longer. */
  | { readonly do: 'abandon'; readonly fence: number };

export interface RunnerCoreOptions {
  readonly runner: string;
  readonly node: string;
  /** Milliseconds after the end of a lease at which attempts that still live are abandoned. */
  readonly confirmMs: number;
}

/** An attempt whose end the queue has not confirmed. */
interface Held {
  readonly id: string;
  state: 'running' | 'killing' | 'ended';
  /** It cannot begin without `permit`. `ready`: it waits for nothing else. */
  gate: 'waiting' | 'ready' | undefined;
  /** When it is abandoned. */
  giveUpAt: number;
  report?: AttemptReport;
}

/** A message without an answer. */
interface Sent {
  readonly at: number;
  readonly wait: boolean;
  readonly ended: readonly Ended[];
  /** By fence. */
  readonly reports: ReadonlyMap<number, Report>;
  readonly hasDead: boolean;
  /** The queue has nothing left at this runner if it has read this message. */
  readonly isLast: boolean;
}

const retries = { first: 50, max: 1_000 };
/** Between two messages that are sent for progress and log lines alone. */
const progressMs = 200;
/** After a short job has started, its end is likely to come within this many ms, and to save a message with nothing to say. */
const endSoonMs = 5;
/** Until a queue has said what its lease is. */
const defaultLease = 20_000;
/** The bytes that an ended attempt takes in a message, beside its result or error. */
const endBytes = 64;
const maxEnds = 10_000;

/**
 * The state machine of one runner for one queue: it takes jobs, renews its lease, and kills jobs when that expires. Events update its state,
 * and `step` returns the effects for `Runner` to perform.
 *
 * A message with ends is answered at once, and further ends gather meanwhile. Only a message with nothing to say, or with the last ends, may be
 * parked, and the next one takes its place.
 */
export class RunnerCore {
  /** See `WorkMessage.dying`. */
  dying = 0;
  readonly #options: RunnerCoreOptions;
  readonly #held: Map<number, Held> = new Map();
  readonly #prefetched: PrefetchedJobs = new PrefetchedJobs();
  readonly #sent: Map<number, Sent> = new Map();
  /** The fences of attempts with progress or lines that no message has. */
  readonly #reporting: Set<number> = new Set();
  #ended: Ended[] = [];
  readonly #large: Ended[] = [];
  #effects: RunnerEffect[] = [];
  #jobs: readonly string[] = [];
  #dead: readonly string[] | undefined;
  #exited: readonly string[] | undefined;
  #serial = 0;
  #lease = { ms: defaultLease, until: -Infinity, serial: 0 };
  /** The end of the last lease that has run out. */
  #expiredAt = -Infinity;
  #running = 0;
  /** The attempts that run or are being killed. `#slots` is their limit. */
  #alive = 0;
  #slots = Infinity;
  /**
   * The serial of the last message before jobs were given back. Jobs in answers up to it go back too, or they would
   * overtake those.
   */
  #gaveBackAfter = 0;
  /** The queue must be told something other than the end of an attempt. */
  #hasNews = true;
  #isDelivering = false;
  /** When running jobs are killed. Undefined: it serves the queue. */
  #leaveAt: number | undefined;
  #hasLeft = true;
  /** It takes only jobs of at least this urgency. */
  #minUrgency = 0;
  #knowsUrgency = false;
  #failures = 0;
  #retryAt = -Infinity;
  #deliverAt = -Infinity;
  #progressAt = -Infinity;
  /** No message without news is sent before this time. */
  #quietUntil = -Infinity;
  /** It takes no jobs before this time, since its node has refused one. */
  #pausedUntil: number | undefined;
  #giveUpAt = Infinity;
  #trouble: { readonly since: number; readonly why: string } | undefined;

  constructor(options: RunnerCoreOptions) {
    this.#options = options;
  }

  /** Since when no message was answered, and why the last one was not. */
  get trouble(): { readonly since: number; readonly why: string } | undefined {
    return this.#trouble;
  }

  /** It was told to leave, and the queue has nothing at this runner. */
  get hasLeft(): boolean {
    return this.#leaveAt !== undefined && this.#hasLeft;
  }

  /** Takes these jobs from now on. */
  serve(jobs: readonly string[]): void {
    this.#jobs = jobs;
    this.#leaveAt = undefined;
    this.#hasNews = true;
  }

  /** From now on, takes only jobs that somebody waits for. Those that have not begun go back. */
  limit(minUrgency: number): void {
    if (minUrgency <= this.#minUrgency) return;
    this.#minUrgency = minUrgency;
    this.#giveBackUnstarted();
    for (const [fence, { gate }] of this.#held) if (gate !== undefined) this.#kill(fence, Infinity);
  }

  #giveBackUnstarted(): void {
    this.#prefetched.dropAll();
    this.#gaveBackAfter = this.#serial;
    this.#hasNews = true;
  }

  /** Takes no more jobs, and kills those that still run at that time. `isOrphan`: a successor counts on their death, as the queue does after a lease. */
  leave(at: number, isOrphan = false): void {
    if (isOrphan) for (const fence of this.#held.keys()) this.#kill(fence, at + this.#options.confirmMs);
    this.#hasNews ||= this.#leaveAt === undefined;
    this.#leaveAt = Math.min(at, this.#leaveAt ?? Infinity);
  }

  /** Tells the queue that the jobs of these earlier runners are surely dead. */
  bury(runners: readonly string[], exited?: readonly string[]): void {
    this.#exited = exited;
    this.#dead = runners;
    this.#hasNews = true;
  }

  progressed(fence: number, value: Uint8Array): void {
    const report = value.length <= inlineBytes ? this.#reportOf(fence) : undefined;
    if (report !== undefined) report.progress = value;
  }

  logged(fence: number, line: LogLine): void {
    this.#reportOf(fence)?.log(line);
  }

  /** The report of an attempt that has something new to say. */
  #reportOf(fence: number): AttemptReport | undefined {
    const held = this.#held.get(fence);
    if (held === undefined || held.state === 'ended') return undefined;
    this.#reporting.add(fence);
    return (held.report ??= new AttemptReport());
  }

  /** The node holds the attempt back. */
  hold(fence: number, isReady: boolean): void {
    const held = this.#held.get(fence);
    if (held === undefined || held.state === 'ended') return;
    this.#hasNews ||= isReady || held.gate === undefined;
    held.gate = isReady ? 'ready' : 'waiting';
  }

  /** Nothing of the attempt runs any more. */
  ended(fence: number, reported: Outcome, now: number): void {
    const held = this.#held.get(fence);
    if (held === undefined || held.state === 'ended') return;
    const outcome = held.gate === undefined ? reported : beforeBeginning(reported);
    if (held.state === 'running') this.#running -= 1;
    this.#alive -= 1;
    if (outcome.is === 'completed') this.#prefetched.count(now);
    held.state = 'ended';
    this.#reporting.delete(fence);
    if (outcome.is === 'refused') this.#pausedUntil = now + outcome.ms;
    if (outcome.is === 'later' && outcome.holds !== undefined) {
      this.#giveBackUnstarted();
      // A queue of 0.6 holds nothing, so this node does.
      if (!this.#knowsUrgency) this.#pausedUntil = now + outcome.ms;
    }
    const isLarge = outcome.is === 'completed' && outcome.result.length > inlineBytes;
    (isLarge ? this.#large : this.#ended).push({
      id: held.id,
      fence,
      outcome,
      ...(held.report && { report: held.report.unconfirmed }),
    });
  }

  answered(serial: number, { lease, start, kill, places, begin, knowsUrgency }: WorkAnswer, now: number): void {
    const sent = this.#sent.get(serial);
    if (sent === undefined) return;
    this.#sent.delete(serial);
    this.#failures = 0;
    this.#trouble = undefined;
    this.#expire(now);
    // A later activation may grant less. The queue still waits for the longest lease that it has granted.
    if (lease !== undefined && serial > this.#lease.serial)
      this.#lease = { ms: lease, until: Math.max(this.#lease.until, sent.at + lease), serial };
    for (const { fence } of sent.ended) this.#held.delete(fence);
    // The answer to a message that another has overtaken has no `places`, and the queue has ignored its reports.
    for (const [fence, report] of sent.reports)
      if (places === undefined) this.#reportOf(fence);
      else this.#held.get(fence)?.report?.confirm(report);
    if (places !== undefined) this.#knowsUrgency = knowsUrgency === true;
    this.#hasNews ||= this.#leaveAt !== undefined && sent.ended.length > 0 && this.#held.size === 0;
    if (sent.hasDead) this.#dead = undefined;
    if (sent.isLast && serial === this.#serial) this.#hasLeft = true;
    const mayStart = this.#leaveAt === undefined && now < Math.min(this.#lease.until, sent.at + (lease ?? 0));
    this.#slots = places ?? this.#slots;
    if (mayStart && serial > this.#gaveBackAfter) for (const job of start) this.#prefetched.add(job, now);
    else this.#hasNews ||= start.length > 0; // The queue takes back what the next message does not hold.
    for (const fence of kill)
      if (this.#prefetched.drop(fence)) this.#hasNews = true;
      else this.#kill(fence, Infinity);
    for (const fence of begin) this.#permit(fence);
  }

  #permit(fence: number): void {
    const held = this.#held.get(fence);
    if (held?.state !== 'running' || held.gate !== 'ready') return;
    held.gate = undefined;
    this.#effects.push({ do: 'permit', fence });
  }

  /** No answer will come, though the queue may have read the message. */
  failed(serial: number, why: string, now: number): void {
    const sent = this.#sent.get(serial);
    if (sent === undefined) return;
    this.#sent.delete(serial);
    // Attempts that wait for a permit must not occupy executors while the queue is unavailable.
    for (const [fence, { gate }] of this.#held) if (gate === 'ready') this.#kill(fence, Infinity);
    this.#ended = [...sent.ended, ...this.#ended];
    for (const fence of sent.reports.keys()) this.#reportOf(fence);
    this.#trouble = { since: this.#trouble?.since ?? now, why };
    this.#retryAt = now + Math.min(backoffDelay(retries, this.#failures), this.#lease.ms / 10);
    this.#failures += 1;
    this.#hasNews = true;
  }

  delivered(isConfirmed: boolean, now: number): void {
    this.#isDelivering = false;
    if (isConfirmed) this.#held.delete(this.#large.shift()?.fence ?? -1);
    else this.#deliverAt = now + retries.max;
    this.#hasNews ||= this.#leaveAt !== undefined;
  }

  /** Call it after events, and at `wakeAt`. */
  step(now: number): RunnerEffect[] {
    this.#expire(now);
    if (this.#pausedUntil !== undefined && now >= this.#pausedUntil)
      [this.#pausedUntil, this.#hasNews] = [undefined, true];
    this.#fillSlots(now);
    const [large] = this.#large;
    if (large !== undefined && !this.#isDelivering && now >= this.#deliverAt) {
      this.#isDelivering = true;
      this.#effects.push({ do: 'deliver', ended: large });
    }
    if (now >= this.#sendAt()) this.#send(now);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** When `step` has something to do even without an event. */
  get wakeAt(): number {
    return Math.min(
      this.#sendAt(),
      this.#running > 0 ? Math.min(this.#lease.until, this.#leaveAt ?? Infinity) : Infinity,
      this.#lease.until > this.#expiredAt && this.#held.size > 0 ? this.#lease.until : Infinity,
      this.#giveUpAt,
      this.#prefetched.until,
      this.#pausedUntil ?? Infinity,
      this.#large.length > 0 && !this.#isDelivering ? this.#deliverAt : Infinity,
    );
  }

  /** Starts jobs while slots are free. Those that cannot start soon go back. */
  #fillSlots(now: number): void {
    const isServing = this.#leaveAt === undefined && this.#pausedUntil === undefined && this.#jobs.length > 0;
    if (this.#leaveAt !== undefined)
      for (const [fence, { gate }] of this.#held) if (gate !== undefined) this.#kill(fence, Infinity);
    if (!isServing || now >= Math.min(this.#lease.until, this.#prefetched.until)) {
      if (this.#prefetched.dropAll()) [this.#hasNews, this.#gaveBackAfter] = [true, this.#serial];
      return;
    }
    while (this.#alive < this.#slots) {
      const start = this.#prefetched.take();
      if (start === undefined) return;
      this.#start(start);
      if (this.#prefetched.areShort(now)) this.#quietUntil = now + endSoonMs;
    }
  }

  #start(start: Start): void {
    if (this.#held.has(start.fence)) return;
    this.#alive += 1;
    const gate = start.asks ? 'waiting' : undefined;
    this.#held.set(start.fence, { id: start.id, gate, state: 'running', giveUpAt: Infinity });
    this.#running += 1;
    this.#effects.push({ do: 'start', start });
  }

  #kill(fence: number, giveUpAt: number): void {
    const held = this.#held.get(fence);
    if (held === undefined || held.state === 'ended') return;
    held.giveUpAt = Math.min(held.giveUpAt, giveUpAt);
    this.#giveUpAt = Math.min(this.#giveUpAt, giveUpAt);
    if (held.state === 'killing') return;
    held.state = 'killing';
    this.#running -= 1;
    this.#effects.push({ do: 'kill', fence });
  }

  /** The time for abandoning counts from the end of the lease, however late this process has noticed that. */
  #expire(now: number): void {
    const { until } = this.#lease;
    if (now >= until && until > this.#expiredAt) {
      this.#expiredAt = until;
      for (const fence of this.#held.keys()) this.#kill(fence, until + this.#options.confirmMs);
    }
    if (this.#running > 0 && now >= Math.min(until, this.#leaveAt ?? Infinity))
      for (const fence of this.#held.keys()) this.#kill(fence, Infinity);
    if (now < this.#giveUpAt) return;
    this.#giveUpAt = Infinity;
    for (const [fence, held] of this.#held) {
      if (held.state !== 'killing') continue;
      if (held.giveUpAt <= now) {
        held.giveUpAt = Infinity;
        this.#effects.push({ do: 'abandon', fence });
      }
      this.#giveUpAt = Math.min(this.#giveUpAt, held.giveUpAt);
    }
  }

  #sendAt(): number {
    if (this.hasLeft) return Infinity;
    for (const { wait } of this.#sent.values()) if (!wait) return Infinity;
    if (this.#hasNews || this.#ended.length > 0) return this.#retryAt;
    if (this.#sent.size === 0) return Math.max(this.#retryAt, this.#quietUntil);
    return this.#reporting.size > 0 ? Math.max(this.#retryAt, this.#progressAt) : Infinity;
  }

  #send(now: number): void {
    const { runner, node } = this.#options;
    const settled = Math.min(this.#serial, ...Array.from(this.#sent.keys(), (serial) => serial - 1));
    const serial = (this.#serial += 1);
    const ended = this.#takeEnds();
    const reports = this.#takeReports(now);
    const lists = this.#listsWithout(ended);
    const { holds, ready } = lists;
    const isLeaving = this.#leaveAt !== undefined;
    const minUrgency = this.#minUrgency;
    const takesNone =
      isLeaving || this.#pausedUntil !== undefined || (minUrgency > callerUrgency && !this.#knowsUrgency);
    const jobs = takesNone ? [] : this.#jobs;
    const isEmpty = holds.length === 0;
    // Without jobs that could end, nothing gathers behind a parked message.
    const mayWait = this.#failures === 0 && ready.length === 0;
    const wait = mayWait && (isLeaving ? !isEmpty && ended.length === 0 : isEmpty || ended.length === 0);
    const [dead, isLast] = [this.#dead, isLeaving && isEmpty && settled === serial - 1];
    this.#sent.set(serial, { at: now, wait, ended, reports, hasDead: dead !== undefined, isLast });
    this.#hasNews = this.#hasLeft = false;
    const { dying } = this;
    const ahead = this.#prefetched.wanted(now);
    const buried = { dead, ...(dead && this.#exited && { exited: this.#exited }) };
    const message = {
      runner,
      node,
      serial,
      settled,
      dying,
      jobs,
      ahead,
      ...lists,
      ended,
      ...this.#reportFields(reports),
      ...buried,
      ...(minUrgency > 0 && { minUrgency }),
      wait,
    };
    const { ms } = this.#lease;
    this.#effects.push({ do: 'send', message, timeout: (wait ? parkMsOf(ms) : 0) + timeoutOf(ms) });
  }

  #listsWithout(ended: readonly Ended[]): Pick<WorkMessage, 'holds' | 'killing' | 'waiting' | 'ready'> {
    const reported = new Set(ended.map(({ fence }) => fence));
    const [holds, waiting] = [[...this.#prefetched.fences], this.#prefetched.asking];
    const [killing, ready]: [number[], number[]] = [[], []];
    for (const [fence, { state, gate }] of this.#held) {
      if (reported.has(fence)) continue;
      holds.push(fence);
      if (gate !== undefined) waiting.push(fence);
      if (state !== 'running') killing.push(fence);
      else if (gate === 'ready') ready.push(fence);
    }
    return { holds, killing, ready, waiting };
  }

  #takeEnds(): Ended[] {
    let [count, bytes] = [0, 0];
    for (const { outcome, report } of this.#ended) {
      if (bytes >= messageBytes || count >= maxEnds) break;
      bytes += endBytes + sizeOf(outcome) + (report === undefined ? 0 : sizeOfReport(report));
      count += 1;
    }
    return this.#ended.splice(0, count);
  }

  #takeReports(now: number): Sent['reports'] {
    const taken = new Map<number, Report>();
    let bytes = 0;
    for (const fence of now >= this.#progressAt ? this.#reporting : []) {
      if (bytes >= messageBytes) break;
      const report = (this.#reportOf(fence) as AttemptReport).unconfirmed;
      this.#reporting.delete(fence);
      this.#progressAt = now + progressMs;
      bytes += sizeOfReport(report);
      taken.set(fence, report);
    }
    return taken;
  }

  /** Progress has a field of its own, which queues of 0.6 read. */
  #reportFields(reports: Sent['reports']): Pick<WorkMessage, 'progress' | 'logs'> {
    if (reports.size === 0) return { progress: [] };
    const all = Array.from(reports, ([fence, report]) => ({ id: this.#held.get(fence)?.id ?? '', fence, ...report }));
    return {
      progress: all.flatMap(({ id, fence, progress }) => (progress ? [[id, fence, progress] as const] : [])),
      logs: all.flatMap(({ id, fence, lines, count }) =>
        lines.length > 0 ? [[id, fence, lines, count] as const] : [],
      ),
    };
  }
}

const sizeOfReport = ({ progress, lines }: Report): number => (progress?.length ?? 0) + 3 * bytesOfLines(lines);

/** An attempt that has not begun can neither crash nor be interrupted. */
function beforeBeginning(outcome: Outcome): Outcome {
  if (outcome.is === 'interrupted') return { is: 'refused', ms: 0 };
  return outcome.is === 'crashed' ? { is: 'refused', ms: refusedMs } : outcome;
}

/** The timeout for an answer that is not parked. The lease leaves time to find the queue on another node. */
function timeoutOf(lease: number): number {
  return Math.min(Math.max(lease / 4, 1_000), 15_000);
}

/** An upper bound for the bytes of an outcome. */
function sizeOf(outcome: Outcome): number {
  const error = 'error' in outcome ? JSON.stringify(outcome.error ?? '') : '';
  return (outcome.is === 'completed' ? outcome.result.length : 0) + 3 * error.length;
}
