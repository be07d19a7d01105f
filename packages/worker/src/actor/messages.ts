import { ValueCodec } from '@muster/rexi';
import { abandonIfWaiting, type Executor, type Failure, type JobEntry } from '../contract/executor.ts';
import { JobEvents } from '../node/jobs/job-events.ts';
import type { Job, JobHost, Reason } from '../node/jobs/job.ts';
import type { Jobs } from '../node/jobs/jobs.ts';
import { blockedLoop, blockWatch, killExecutor, lingered, lingerTime } from '../node/jobs/stopping.ts';
import type { Session } from '../node/sessions.ts';
import type { Actors } from './agent/actors.ts';
import type { Turn } from './agent/life/message.ts';
import { hasSnapshots, requestsMs } from './define/actor-rules.ts';

/** The part of `finishMs` in which requests go on. In the rest, a handler that waits for one can end without a crash. */
const askingShare = 0.9;
const codec = new ValueCodec();
const nothing = new Uint8Array(0);

/** The actors of a node, whose code may not be loaded yet. */
export interface LazyActors {
  readonly loaded: Actors | undefined;
  load(): Promise<Actors>;
  /** @throws ClusterError `bad_options` if the job would use state that ends with the node */
  expectLasting(entry: JobEntry): void;
}

/** Messages to actors as jobs. One waits for its turn instead of a slot and an executor, and may go on without its caller. */
export class Messages implements JobHost {
  /** The node is about to close, and to keep the state of its actors. So messages without `finishMs` get `stopMs`, unless their state is in a log. */
  isLenient = false;
  /** When the drain of the node is over. */
  drainEnd: number | undefined;
  readonly #jobs: Jobs;
  readonly #actors: LazyActors;
  /** Messages that have left the job table, and keep their turn in the actor. Those that still ask keep their output. */
  readonly #detached: Map<Job, (() => void) | undefined> = new Map();
  /** For messages whose actor can be given up without its process. */
  readonly #giveUps: WeakMap<Job, () => void> = new WeakMap();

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
    if (turn.giveUp !== undefined) this.#giveUps.set(job, turn.giveUp);
    // The part's value was only needed to find the actor.
    const changes = { actor: turn.actor, shard: turn.address ?? nothing, args: turn.args ?? job.task.args };
    this.#jobs.run(job, turn.executor, events, changes);
  }

  /** A question about an actor never runs in an executor. */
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

  end(job: Job, executor: Executor, reason: Reason | undefined): boolean {
    const mayDetach = this.#mayDetach(job, reason);
    if (mayDetach) this.#detach(job, executor, reason);
    else this.#cancelRequests(job);
    return mayDetach;
  }

  /** A cancel may have come just before the node heard that it is to be lenient. */
  kill(job: Job, why: string): void {
    const ms = this.#lenientMs(job);
    if (ms !== undefined) job.wait = this.#jobs.clock.after(ms, () => this.#giveUp(job, why));
    else if (why === lingered && !mayWait(job) && this.#giveUps.has(job)) this.#giveUps.get(job)?.();
    else this.#giveUp(job, why);
  }

  killsProcess(job: Job, why: string): boolean {
    return this.#lenientMs(job) === undefined && !mayWait(job) && !(why === lingered && this.#giveUps.has(job));
  }

  finished(job: Job, isAgain: boolean): void {
    if (isAgain) this.#stopAsking(job);
    if (isAgain ? this.#detached.delete(job) : !this.#detached.has(job)) this.#actors.loaded?.leave(job);
  }

  sessionEnded(session: Session): void {
    for (const job of this.#detached.keys()) if (job.session === session) this.#stopAsking(job);
  }

  /** The node ends, so detached messages have no more time than other jobs. */
  hurry(): void {
    for (const job of this.#detached.keys()) this.#killAfter(job, 0);
  }

  /** Whether the job may go on after it was ended for this reason. */
  #mayDetach(job: Job, reason: Reason | undefined): boolean {
    if (this.#drainMs(job, reason) > 0) return true;
    if (this.#finishMs(job) === undefined) return false;
    if (reason === undefined || this.#jobs.table.sessions.get(job.session)?.ended !== undefined) return true;
    return reason.code === 'deadline' || reason.code === 'timeout' || reason.detail === 'guardian';
  }

  /** The message has `finishMs` to end. It leaves the table at once, so that neither a service that closes nor its next session waits for it. */
  #detach(job: Job, executor: Executor, reason: Reason | undefined): void {
    const { clock, limiter, table, termination } = this.#jobs;
    const { began = 0, limits } = job;
    const isServed = table.sessions.get(job.session)?.ended === undefined && reason?.detail !== 'drain';
    const ms = isServed ? this.requestsMs(job) : undefined;
    this.#detached.set(job, ms === undefined ? undefined : termination.keepOutput(job));
    if (ms === undefined) this.#cancelRequests(job);
    else job.stillAsks = clock.after(askingShare * ms, () => this.#stopAsking(job));
    termination.finish(job);
    limiter.sample(job, executor);
    const wallLeft = began + (limits.wall ?? Infinity) - clock.now();
    this.#killAfter(job, Math.min(this.#drainMs(job, reason) || (this.#finishMs(job) ?? 0), wallLeft));
    executor.abort(job.task.id, reason?.code ?? 'cancelled');
  }

  #stopAsking(job: Job): void {
    if (job.stillAsks === undefined) return;
    job.stillAsks.cancel();
    job.stillAsks = undefined;
    this.#detached.get(job)?.();
    this.#cancelRequests(job);
    this.#jobs.parents.over(job);
    this.#jobs.port.release(job.task.id);
  }

  /** Other jobs do that themselves when they are aborted. */
  #cancelRequests({ entry, task }: Job): void {
    if (requestsMs(entry) !== undefined) this.#jobs.port.cancelRequests?.(task.id);
  }

  /** Kills the job's executor after `ms`, but not before a grace period is over. */
  #killAfter(job: Job, ms: number): void {
    const { clock, constants } = this.#jobs;
    job.wait?.cancel();
    job.wait = clock.after(Math.max(ms, constants.killGrace), () => this.#giveUp(job, 'patience'));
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

  /** The time that a message gets because the node is lenient. */
  #lenientMs({ entry: { actor } }: Job): number | undefined {
    return this.isLenient && actor?.rules.durable === false ? actor.rules.stopMs : undefined;
  }

  /** A message that was ended early to leave time for a last snapshot has the rest of the drain, since its kill would lose that snapshot. */
  #drainMs({ entry: { actor } }: Job, reason: Reason | undefined): number {
    const isForSnapshot = reason?.detail === 'drain' && actor !== undefined && hasSnapshots(actor.rules);
    return isForSnapshot ? Math.max(0, (this.drainEnd ?? 0) - this.#jobs.clock.now()) : 0;
  }

  #finishMs(job: Job): number | undefined {
    return job.entry.actor?.rules.finishMs ?? this.#lenientMs(job);
  }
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
