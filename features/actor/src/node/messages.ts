import { ValueCodec } from '@muster/rexi';
import {
  abandonIfWaiting,
  blockedLoop,
  blockWatch,
  flushTime,
  JobEvents,
  killExecutor,
  lingered,
  lingerTime,
  type Executor,
  type Failure,
  type JobEntry,
} from '@muster/worker/extension';
import type { Job, JobHost, Jobs, Reason, Session } from '@muster/worker/extension';
import type { Actors } from './agent/actors.ts';
import type { Turn } from './agent/life/message.ts';
import { hasSnapshots, requestsMs } from './define/actor-rules.ts';

const codec = new ValueCodec();
const nothing = new Uint8Array(0);

// Runs messages to actors as jobs of a node's job table, and decides when a message that must end is killed.
// A message whose caller has left may be detached: it leaves the table, but keeps running in its actor.
//
// The time that a running message gets when it is told to end:
//
//   its caller has left                   its finish time, with its requests. Then its actor is halted, or it is abandoned if concurrent
//   its service has ended or is closing   the grace period of any job, unless its kind sets `finishMs` or the node is lenient
//   a drain, before a last snapshot       the rest of the drain
//   anything else                         the grace period of any job

/** A message that has left the job table, and keeps its turn in the actor. */
interface Detached {
  /** When its time is over. */
  until: number;
  /** While the message may still make requests, a kill does not drop its output. This function ends that. */
  readonly releaseOutput: (() => void) | undefined;
}

/** How often a message without a caller checks whether its actor is suspended. */
const suspensionCheckMs = 1_000;

/** The actors of a node, whose code may not be loaded yet. */
export interface LazyActors {
  readonly loaded: Actors | undefined;
  load(): Promise<Actors>;
  /** @throws ClusterError `bad_options` if the job would use state that ends with the node */
  expectLasting(entry: JobEntry): void;
}

/**
 * Runs messages to actors as jobs of the node's job table. A message waits in a mailbox instead of a lane, and may
 * continue after its caller has left.
 */
export class Messages implements JobHost {
  /** The node is about to close, and to keep the state of its actors. So messages without `finishMs` get `stopMs`. */
  isLenient = false;
  /** When the drain of the node is over. */
  drainEnd: number | undefined;
  readonly #jobs: Jobs;
  readonly #actors: LazyActors;
  readonly #detached: WeakMap<Job, Detached> = new WeakMap();
  readonly #turns: WeakMap<Job, Turn> = new WeakMap();

  constructor(jobs: Jobs, actors: LazyActors) {
    this.#jobs = jobs;
    this.#actors = actors;
  }

  isAdmitted({ actor }: JobEntry, part: Uint8Array, despite: 'drain' | 'overload'): boolean {
    // It is answered at once, and another job may have to end because of it.
    if (despite === 'overload') return actor?.order === 'exit';
    // A draining node still handles requests to move an actor, and messages for which its running ones wait.
    return actor?.order !== undefined || this.#actors.loaded?.isJoining(part) === true;
  }

  async place(job: Job): Promise<void> {
    this.#actors.expectLasting(job.entry);
    const actors = this.#actors.loaded ?? (await this.#actors.load());
    if (job.isOver) return;
    await new Promise<void>((entered, refuse) => {
      const turn = (given: Turn): void => {
        entered();
        // This must not be delayed, because the actor may crash.
        if (job.state === 'queued') this.#run(job, given);
      };
      actors.enter(job, { turn, refuse });
    });
  }

  #run(job: Job, turn: Turn): void {
    const events = turn.hold?.(new JobEvents(this.#jobs, job)) ?? new MessageEvents(this.#jobs, job, turn);
    this.#turns.set(job, turn);
    // The part's value was only needed to find the actor.
    const changes = { actor: turn.actor, shard: turn.address ?? nothing, args: turn.args ?? job.task.args };
    this.#jobs.run(job, turn.executor, events, changes);
  }

  /** Answers a command about an actor, which never runs in an executor. */
  answer(job: Job, answer: unknown): void {
    if (job.state === 'dying' || job.isOver) return;
    const value = answer instanceof Uint8Array ? answer : codec.pack(answer);
    this.#jobs.termination.sendOrEnd(job, { type: 'reply', counter: job.counter, value });
    this.#jobs.termination.finish(job);
  }

  requestsMs({ entry }: Job): number | undefined {
    return requestsMs(entry);
  }

  /** The answer to a move lets the actor start on another node, so it waits for the last snapshot that follows the end of its message. */
  outlastsDrain({ entry: { actor } }: Job): boolean {
    return actor?.order === 'move' || actor?.order === 'vacate';
  }

  follow(job: Job, reason: Reason | undefined, surely: boolean): void {
    if (this.#finishMs(job, reason, surely) !== undefined) this.#actors.loaded?.follow(job);
  }

  end(job: Job, executor: Executor, reason: Reason | undefined, surely: boolean): boolean {
    const finishMs = this.#finishMs(job, reason, surely);
    const ms = finishMs ?? (this.#drainMs(job, reason) || this.#extendedMs(job, reason));
    if (ms === undefined) {
      this.#cancelRequests(job);
      return false;
    }
    this.#detach(job, executor, ms, finishMs !== undefined);
    executor.abort(job.task.id, reason?.code ?? 'cancelled');
    return true;
  }

  /** Fails a message that its actor cannot continue. A detached message then gets no more time than any other job. */
  fail(job: Job, reason: Reason): void {
    if (!job.isOver) return this.#jobs.termination.end(job, reason);
    if (!this.#detached.has(job)) return;
    this.#shorten(job, this.#drainMs(job, reason) || lingerTime);
    job.executor?.abort(job.task.id, reason.code);
  }

  /** A cancel may have come just before the node heard that it is to be lenient. */
  kill(job: Job, why: string): void {
    const ms = this.#lenientMs(job);
    const giveUp = this.#turns.get(job)?.giveUp;
    if (ms !== undefined) job.wait = this.#jobs.clock.after(ms, () => this.#giveUp(job, why));
    else if (why === lingered && !mayWait(job) && giveUp !== undefined) giveUp();
    else this.#giveUp(job, why);
  }

  killsProcess(job: Job, why: string): boolean {
    const givesUp = why === lingered && this.#turns.get(job)?.giveUp !== undefined;
    return this.#lenientMs(job) === undefined && !mayWait(job) && !givesUp;
  }

  finished(job: Job, isAgain: boolean): void {
    if (this.#detached.has(job) !== isAgain) return;
    if (isAgain) {
      this.#endRequests(job);
      this.#detached.delete(job);
      this.#jobs.table.detached.delete(job);
      for (const listener of job.exitListeners.splice(0)) listener();
    }
    this.#actors.loaded?.leave(job);
  }

  sessionEnded(session: Session): void {
    for (const job of this.#jobs.table.detached) {
      if (job.session !== session || job.stillAsks === undefined) continue;
      this.#shorten(job, job.entry.actor?.rules.finishMs ?? this.#lenientMs(job) ?? 0);
    }
  }

  /** The node ends, so detached messages have no more time than other jobs. */
  hurry(): void {
    for (const job of this.#jobs.table.detached) this.#shorten(job, 0);
  }

  /** The time in which a message and its requests go on, because only its caller has left. */
  #finishMs(job: Job, reason: Reason | undefined, surely: boolean): number | undefined {
    const isSet = job.entry.actor?.rules.finishMs !== undefined;
    return hasLeft(reason) && !this.#isOrphan(job, reason) && (isSet || !surely) ? requestsMs(job.entry) : undefined;
  }

  /** The time of a message that gets more than a grace period, but no more answers. */
  #extendedMs(job: Job, reason: Reason | undefined): number | undefined {
    if (!hasLeft(reason) && !this.#isOrphan(job, reason)) return undefined;
    return job.entry.actor?.rules.finishMs ?? this.#lenientMs(job);
  }

  /** Whether the service of its caller has ended. */
  #isOrphan({ session }: Job, reason: Reason | undefined): boolean {
    return reason?.detail === 'guardian' || this.#jobs.table.sessions.get(session)?.ended !== undefined;
  }

  /** The message leaves the table at once, so that neither a service that closes nor its next session waits for it. */
  #detach(job: Job, executor: Executor, ms: number, asks: boolean): void {
    const { clock, limiter, table, termination } = this.#jobs;
    this.#detached.set(job, { until: Infinity, releaseOutput: asks ? termination.keepOutput(job) : undefined });
    table.detached.add(job);
    if (asks) this.#countDown(job, clock.now() + ms);
    else this.#cancelRequests(job);
    termination.finish(job);
    limiter.sample(job, executor);
    this.#limit(job, ms, asks);
  }

  /** Resets the time at which a detached message is killed. */
  #limit(job: Job, ms: number, asks: boolean): void {
    const { clock, constants } = this.#jobs;
    const { began = 0, limits } = job;
    const detached = this.#detached.get(job);
    if (detached !== undefined) detached.until = Infinity;
    const wallLeft = began + (limits.wall ?? Infinity) - clock.now();
    this.#killAfter(job, Math.min(asks ? ms + 2 * constants.killGrace : ms, wallLeft));
  }

  /**
   * Counts down a detached message's finish time. The time in which its actor is suspended does not count, since the
   * handler cannot use it.
   */
  #countDown(job: Job, end: number): void {
    const { clock } = this.#jobs;
    const since = clock.now();
    job.stillAsks = clock.after(Math.min(end - since, suspensionCheckMs), () => {
      const now = clock.now();
      if (this.#turns.get(job)?.isSuspended?.() === true) {
        const leftMs = Math.max(end - since, suspensionCheckMs);
        this.#countDown(job, now + leftMs);
        this.#limit(job, leftMs, true);
      } else if (now < end) this.#countDown(job, end);
      else this.#outOfTime(job);
    });
  }

  /** Its requests fail first, so that a handler which only waits for one ends without a crash. */
  #outOfTime(job: Job): void {
    const { clock, constants } = this.#jobs;
    // Only a process whose event loop runs can go on without one of its actors.
    const halt = job.isAborting ? this.#turns.get(job)?.halt : undefined;
    this.#endRequests(job);
    if (halt === undefined) return this.#killAfter(job, 0);
    job.wait?.cancel();
    job.wait = clock.after(constants.killGrace, halt);
  }

  #shorten(job: Job, ms: number): void {
    this.#endRequests(job);
    this.#killAfter(job, ms);
  }

  #endRequests(job: Job): void {
    if (job.stillAsks === undefined) return;
    job.stillAsks.cancel();
    job.stillAsks = undefined;
    this.#detached.get(job)?.releaseOutput?.();
    this.#cancelRequests(job);
    this.#jobs.parents.over(job);
    this.#jobs.port.release(job.task.id);
  }

  /** Cancels a message's requests. Other jobs do that themselves when they are aborted. */
  #cancelRequests({ entry, task }: Job): void {
    if (requestsMs(entry) !== undefined) this.#jobs.port.cancelRequests?.(task.id);
  }

  /** Kills the executor of a detached job within `ms`, but not before a grace period, in which it exports its spans. */
  #killAfter(job: Job, ms: number): void {
    const { clock, constants } = this.#jobs;
    const { killGrace } = constants;
    const detached = this.#detached.get(job);
    const until = clock.now() + Math.max(ms, killGrace);
    if (detached === undefined || until >= detached.until) return;
    detached.until = until;
    const flushMs = flushTime(killGrace);
    job.wait?.cancel();
    job.wait = clock.after(until - flushMs - clock.now(), () => {
      if (job.executor?.awaitsExit === true) job.executor.flush?.(mayWait(job) ? undefined : flushMs);
      job.wait = clock.after(flushMs, () => this.#giveUp(job, lingered));
    });
  }

  /**
   * A concurrent message that only waits holds up nobody, so its executor is asked to forget it. That is repeated, since a busy executor
   * cannot tell at once whether the message is to blame.
   */
  #giveUp(job: Job, why: string): void {
    const { clock, constants } = this.#jobs;
    const { executor, task } = job;
    if (executor === undefined || why === blockedLoop || !mayWait(job)) return this.#killAfterSnapshots(job, why);
    const [isBlocked, until] = [blockWatch(executor, constants.killGrace), clock.now() + lingerTime];
    const ask = (): void => {
      job.wait = clock.after(constants.killGrace, () =>
        isBlocked() || clock.now() >= until ? this.#killAfterSnapshots(job, why) : ask(),
      );
      executor.abort(task.id, abandonIfWaiting);
    };
    ask();
  }

  /** A message may only be held up by the last snapshots of its process. After them it has its grace period once more. */
  #killAfterSnapshots(job: Job, why: string, hasWaited: boolean = false): void {
    const { clock, constants } = this.#jobs;
    const isSaving = job.executor !== undefined && this.#actors.loaded?.isSaving(job.executor) === true;
    if (!isSaving && !hasWaited) return killExecutor(job, why);
    job.wait = clock.after(constants.killGrace, () => this.#killAfterSnapshots(job, why, isSaving));
  }

  /** The time that a message gets because the node is lenient. A stream of a durable actor has nothing to lose. */
  #lenientMs({ entry }: Job): number | undefined {
    const rules = this.isLenient ? entry.actor?.rules : undefined;
    return rules?.durable === false || requestsMs(entry) !== undefined ? rules?.stopMs : undefined;
  }

  /** A message that was ended early to leave time for a last snapshot has the rest of the drain, since its kill would lose that snapshot. */
  #drainMs({ entry: { actor } }: Job, reason: Reason | undefined): number {
    const isForSnapshot = reason?.detail === 'drain' && actor !== undefined && hasSnapshots(actor.rules);
    return isForSnapshot ? Math.max(0, (this.drainEnd ?? 0) - this.#jobs.clock.now()) : 0;
  }
}

/** Whether a job is told to end only because its caller waits no longer. */
function hasLeft(reason: Reason | undefined): boolean {
  return reason === undefined || reason.code === 'deadline' || reason.code === 'timeout';
}

function mayWait({ entry, outcome }: Job): boolean {
  return entry.actor?.concurrent === true && outcome !== 'limit';
}

/** The actor learns of a failure first, so that no further message starts there. */
class MessageEvents extends JobEvents {
  readonly #turn: Turn;

  constructor(jobs: Jobs, job: Job, turn: Turn) {
    super(jobs, job);
    this.#turn = turn;
  }

  override failed(task: number, failure: Failure): void {
    this.#turn.failed(failure);
    super.failed(task, failure);
  }
}
