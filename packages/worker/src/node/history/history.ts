import type { Clock, NodeEvent, NodeEvents } from '@muster/rexi';
import { verdictOf } from '@muster/rexi';
import { isShown } from '../../contract/own-jobs.ts';
import type { Job } from '../jobs/job.ts';
import type { Session } from '../sessions.ts';
import { ShortJobs } from './short-jobs.ts';

/** The maximum number of remembered events. */
const capacity = 16_384;
/** How long events are remembered after the last request, in ms. */
const memoryMs = 30_000;
/** How long a held request waits for further events, in ms, so that a busy node is not asked for each event. */
const gatherMs = 100;
/** A shorter wait for credit, in ms, produces no event. */
const minParkedMs = 10;

/** A request for events. */
export interface EventRequest {
  /** The `next` of the previous answer. Undefined: return all remembered events. */
  readonly after?: number | undefined;
  /** How long the answer may wait for an event, in ms. */
  readonly wait: number;
  readonly limit: number;
  /** Above this many jobs per second, short jobs are aggregated. */
  readonly rate: number;
}

type UnnumberedEvent = Omit<NodeEvent, 'seq' | 'at'>;

/**
 * The recent events of a node, for observers. Nothing is remembered while nobody asks, so that a node without observers
 * pays only for a comparison.
 */
export class History {
  readonly #clock: Clock;
  readonly #ring: NodeEvent[] = [];
  readonly #shortJobs: ShortJobs;
  /** Number of all events so far. */
  #count = 0;
  /** How many of the latest events are remembered. */
  #kept = 0;
  /** When recording stops, unless another request arrives. Undefined: nothing is recorded. */
  #until: number | undefined;
  /** The held requests (long polls), by observer. Calling the function answers the request. */
  readonly #held: Map<object, () => void> = new Map();
  #isGathering = false;
  /** Ended sessions whose jobs are not gone. */
  readonly #ending: Map<Session, { readonly jobs: number; readonly since: number }> = new Map();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#shortJobs = new ShortJobs((at, share) => this.#add(share, at));
  }

  /** Whether events are recorded, because an observer has asked recently. */
  get isOn(): boolean {
    return this.#until !== undefined;
  }

  /** The job was given to its executor. */
  started(job: Job): void {
    if (!this.isOn || !isShown(job) || this.#shortJobs.has(this.#clock.now())) return;
    this.#add({ is: 'start', ...aboutOf(job) });
  }

  /** The job has waited for credit, and continues. */
  resumed(job: Job): void {
    if (job.parkedSince === undefined) return;
    const ms = this.#clock.now() - job.parkedSince;
    job.parkedSince = undefined;
    job.parkedMs += ms;
    if (!this.isOn || !isShown(job) || ms < minParkedMs || this.#shortJobs.isDense) return;
    this.#add({ is: 'parked', ...aboutOf(job), ms: Math.round(ms) });
  }

  /** Nothing of the job is left. */
  ended(job: Job): void {
    if (!this.isOn || !isShown(job) || (job.isOwn && job.began === undefined)) return;
    const now = this.#clock.now();
    const { began, dyingSince, failures: failed, story } = job;
    const [outcome, endedBy] = [job.outcome ?? story?.item?.code, job.endedBy ?? story?.item?.cause];
    const ms = began === undefined ? undefined : now - began;
    const executor = job.executor?.id;
    if (this.#shortJobs.has(now) && ms !== undefined && executor !== undefined && dyingSince === undefined)
      if (this.#shortJobs.add(now, { executor, job: job.entry.name, ms, failed })) return;
    this.#add({
      is: 'end',
      ...aboutOf(job),
      ...(ms !== undefined && { ms: Math.round(ms) }),
      ...(outcome !== undefined && { code: outcome }),
      ...(failed !== Number(verdictOf({ code: outcome }) === 'failed') && { failed }),
      ...(endedBy !== undefined && { cause: endedBy }),
      ...(dyingSince !== undefined && { dying: Math.round(now - dyingSince) }),
    });
  }

  /** The session ends while it still has `jobs` jobs. */
  ending(session: Session, jobs: number): void {
    if (jobs > 0) this.#ending.set(session, { jobs, since: this.#clock.now() });
  }

  /** Nothing of the session is left. */
  cleaned(session: Session, { by }: { readonly by: string }): void {
    const ending = this.#ending.get(session);
    if (ending === undefined || !this.#ending.delete(session) || !this.isOn) return;
    const ms = Math.round(this.#clock.now() - ending.since);
    this.#add({ is: 'clean', coordinator: session.incarnation, cause: by, jobs: ending.jobs, ms });
  }

  /** The node has recorded an event. */
  noted(event: string, facts: Readonly<Record<string, unknown>>): void {
    if (!this.isOn) return;
    if (event === 'actor-crashed')
      this.#add({ is: 'crash', job: String(facts['actor']), cause: textOf(facts['cause']) });
    else if (event === 'operator')
      this.#add({ is: 'operator', code: String(facts['did']), cause: textOf(facts['by']) });
  }

  /**
   * Returns the events after `after`, oldest first. If there are none, the answer may wait. Each `asker` has at most
   * one waiting request: its next request ends the wait.
   */
  ask(asker: object, question: EventRequest): NodeEvents | Promise<NodeEvents> {
    this.#keepRecording();
    this.#held.get(asker)?.();
    const { wait, after, rate } = question;
    this.#shortJobs.rate = rate;
    this.#shortJobs.flush(this.#clock.now());
    if (wait === 0 || after === undefined || after !== this.#count) return this.#read(question);
    return new Promise((resolve) => {
      const answer = (): void => {
        timer.cancel();
        this.#held.delete(asker);
        resolve(this.#read(question));
      };
      const timer = this.#clock.after(wait, answer);
      this.#held.set(asker, answer);
    });
  }

  /** Answers all held requests, because the node ends. */
  close(): void {
    this.#answerAll();
  }

  #add(event: UnnumberedEvent, at: number = this.#clock.now()): void {
    this.#count += 1;
    this.#ring[this.#count % capacity] = { seq: this.#count, at: Math.round(at), ...event };
    this.#kept = Math.min(capacity, this.#kept + 1);
    if (this.#held.size === 0 || this.#isGathering) return;
    this.#isGathering = true;
    this.#clock.after(gatherMs, () => this.#answerAll());
  }

  #answerAll(): void {
    this.#isGathering = false;
    this.#shortJobs.flush(this.#clock.now());
    for (const answer of [...this.#held.values()]) answer();
  }

  #read({ after, limit }: EventRequest): NodeEvents {
    const oldest = this.#count - this.#kept;
    // A greater number is from an earlier incarnation of the node.
    const asked = after === undefined || after > this.#count ? oldest : after;
    const from = Math.max(oldest, asked);
    const next = Math.min(this.#count, from + limit);
    const events: NodeEvent[] = [];
    for (let seq = from + 1; seq <= next; seq += 1) events.push(this.#ring[seq % capacity] as NodeEvent);
    return { now: Math.round(this.#clock.now()), events, next, lost: from - asked };
  }

  #keepRecording(): void {
    const isNews = this.#until === undefined;
    this.#until = this.#clock.now() + memoryMs;
    if (isNews) this.#stopRecordingLater(memoryMs);
  }

  #stopRecordingLater(ms: number): void {
    this.#clock.after(ms, () => {
      const left = (this.#until ?? 0) - this.#clock.now();
      if (left > 0) return this.#stopRecordingLater(left);
      this.#until = undefined;
      this.#ring.length = 0;
      this.#kept = 0;
    });
  }
}

function textOf(value: unknown): string {
  return String(value).slice(0, 256);
}

function aboutOf({ task, entry, executor, session }: Job): Partial<UnnumberedEvent> {
  const trace = traceIdOf(task.trace?.traceparent);
  return {
    ref: task.ref,
    job: entry.name,
    coordinator: session.incarnation,
    ...(executor !== undefined && { executor: executor.id }),
    ...(trace !== undefined && { trace }),
  };
}

/** The id of the trace in a `traceparent`: `00-<id>-<span>-<flags>`. */
export function traceIdOf(traceparent: string | undefined): string | undefined {
  return traceparent === undefined || traceparent === '' ? undefined : traceparent.split('-')[1];
}
