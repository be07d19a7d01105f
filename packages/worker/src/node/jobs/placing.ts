import type { Clock } from '@muster/rexi';
import { ClusterError, SerialMap } from '@muster/rexi';
import type { Actors } from '../../actor/actors.ts';
import type { Turn } from '../../actor/live-actor.ts';
import type { Executor, ExecutorEvents, Executors, Failure, Isolation, Make, Task } from '../../executor/executor.ts';
import { limitsProcess } from '../../job/limits.ts';
import type { Job } from './job.ts';
import { slotSignal, queueKeyOf } from './job.ts';
import type { Slot } from '../lanes/lane.ts';
import type { Lanes } from '../lanes/lanes.ts';
import type { Session } from '../sessions.ts';

export interface PlacingOptions {
  readonly clock: Clock;
  readonly executors: Executors;
  readonly lanes: Lanes;
  readonly actors: Actors;
  /** Creates the receiver of a job's events. `failing` is called first if it fails. */
  readonly listen: (job: Job, failing?: (failure: Failure) => void) => ExecutorEvents;
  /** Checks the job just before it runs. @throws ClusterError if it must not run. */
  readonly admit: (job: Job) => void;
  /** The start options that the job's executor needs. Undefined: the default ones. */
  readonly makeFor: (job: Job) => Make | undefined;
  /** The jobs of a session that have not ended. */
  readonly jobsOf: (session: Session) => Iterable<Job>;
  readonly started: (job: Job, executor: Executor) => void;
}

/** Assigns slots and executors to jobs. */
export class Placing {
  readonly #options: PlacingOptions;
  /** By task id. */
  readonly #jobs: WeakMap<Executor, SerialMap<Job>> = new WeakMap();
  /** Sessions whose link is full, and their paused executors. */
  readonly #paused: Map<Session, Set<Executor>> = new Map();

  constructor(options: PlacingOptions) {
    this.#options = options;
  }

  /**
   * Gets a slot and an executor, and starts the task. The job may be killed while it waits for either. One that gets both at
   * once needs no promise, which would be a fifth of a short job.
   * @throws ClusterError `overloaded`, `unavailable`, `poisoned`, or rejects with it
   */
  place(job: Job): void | Promise<void> {
    if (job.entry.actor !== undefined) return this.#toActor(job);
    const slot = this.#options.lanes.enter(queueKeyOf(job), () => slotSignal(job));
    return slot instanceof Promise ? slot.then((given) => this.#withSlot(job, given)) : this.#withSlot(job, slot);
  }

  #withSlot(job: Job, slot: Slot): void | Promise<void> {
    if (job.state !== 'queued') return slot();
    job.slot = slot;
    job.state = 'placing';
    return this.#acquire(job);
  }

  #acquire(job: Job): void | Promise<void> {
    const executor = this.#options.executors.acquire(isolationOf(job), job.session.incarnation, {
      left: () => slotSignal(job),
      parks: job.entry.stream,
      make: this.#options.makeFor(job),
    });
    if (executor instanceof Promise) return executor.then((given) => this.#withExecutor(job, given));
    return this.#withExecutor(job, executor);
  }

  #withExecutor(job: Job, executor: Executor): void | Promise<void> {
    const { executors } = this.#options;
    if (job.state !== 'placing') return executors.release(executor);
    // The executor may have been killed for another job in the meantime.
    if (executor.ending) return this.#acquire(job);
    if (executors.jobs.get(job.entry.name) !== job.entry && !this.#isStill(job)) {
      executors.release(executor);
      throw new ClusterError(
        'unknown_job',
        `The jobs module that was loaded meanwhile has no matching job "${job.entry.name}".`,
      );
    }
    try {
      this.#options.admit(job);
    } catch (error) {
      executors.release(executor);
      throw error;
    }
    this.#runIn(job, executor);
  }

  /** Whether the current jobs module has a job of the same kind. */
  #isStill({ entry }: Job): boolean {
    return this.#options.executors.jobs.get(entry.name)?.stream === entry.stream;
  }

  /** A parked job needs a slot before it continues. */
  resume(job: Job, go: (executor: Executor) => void): void {
    if (job.entry.actor !== undefined) return this.#continueNow(job, go);
    job.state = 'resuming';
    const continueNow = (slot: Slot): void => {
      if (job.state !== 'resuming' || job.isOver || job.executor === undefined) return slot();
      job.slot = slot;
      job.state = 'streaming';
      return go(job.executor);
    };
    const slot = this.#options.lanes.reenter(queueKeyOf(job), () => slotSignal(job));
    if (slot instanceof Promise)
      slot.then(continueNow, () => undefined); // It was killed while it waited for a slot.
    else continueNow(slot);
  }

  /** Releases the slot, or cancels the wait for one, because a waiting job must not block others. */
  park(job: Job): void {
    job.slotWait?.abort();
    job.slotWait = undefined;
    job.slot?.();
    job.slot = undefined;
  }

  /** Nothing of the job runs in its executor any more. */
  leave(job: Job): void {
    const { executor } = job;
    if (executor !== undefined) this.#leave(job, executor);
    if (job.entry.actor !== undefined) this.#options.actors.leave(job);
    else if (executor !== undefined) this.#options.executors.release(executor);
  }

  /** Whether killing the executor would end other jobs that should continue. */
  hasNeighbours(job: Job): boolean {
    // The actor itself, or the agent.
    if (job.entry.actor !== undefined || job.executor?.isolation === 'inline') return true;
    return this.#jobsIn(job.executor).some((other) => other !== job && other.state !== 'dying');
  }

  /**
   * Stops reading the executors of the job's session until its link has room, including executors of its next jobs. An
   * executor with a dying job is still read until that job has ended.
   */
  pause({ session, executor }: Job): void {
    if (this.#paused.has(session)) return this.#pause(session, executor);
    this.#paused.set(session, new Set());
    for (const job of this.#options.jobsOf(session)) this.#pause(session, job.executor);
  }

  /** Reads the job's executor again. */
  hear(job: Job): void {
    if (job.executor !== undefined) this.#read(job.session, job.executor);
  }

  /** The session's link has room again, or is gone. */
  drained(session: Session): void {
    const paused = this.#paused.get(session) ?? [];
    this.#paused.delete(session);
    for (const executor of paused) this.#unpause(executor);
  }

  /** A message to an actor waits for its turn instead of a slot and an executor. */
  async #toActor(job: Job): Promise<void> {
    await new Promise<void>((entered, refuse) => {
      const turn = (given: Turn): void => {
        entered();
        // This must not be delayed, because the actor may crash.
        if (job.state === 'queued') this.#runIn(job, given.executor, given);
      };
      this.#options.actors.enter(job, { turn, refuse });
    });
  }

  /** The job already has its actor for itself, so it needs no slot. */
  #continueNow(job: Job, go: (executor: Executor) => void): void {
    job.state = 'streaming';
    if (job.executor !== undefined) go(job.executor);
  }

  /** Adds a job to its executor. */
  #join(job: Job, executor: Executor): void {
    let jobs = this.#jobs.get(executor);
    if (jobs === undefined) this.#jobs.set(executor, (jobs = new SerialMap()));
    jobs.set(job.task.id, job);
  }

  /** Removes a job from its executor. */
  #leave(job: Job, executor: Executor): void {
    this.#jobs.get(executor)?.delete(job.task.id);
    if (this.#paused.size > 0 && !this.#serves(executor, job.session)) this.#read(job.session, executor);
  }

  #runIn(job: Job, executor: Executor, turn?: Turn): void {
    job.slotWait = undefined;
    job.executor = executor;
    job.state = 'sent';
    this.#join(job, executor);
    this.#pause(job.session, executor);
    this.#options.started(job, executor);
    const { listen } = this.#options;
    if (turn === undefined) return executor.run(this.#taskNow(job), listen(job));
    // This comes first, so that no further message starts there.
    const events = turn.hold?.(listen(job)) ?? listen(job, (failure) => turn.failed(failure));
    // The part's value was only needed to find the actor.
    executor.run({ ...this.#taskNow(job), actor: turn.actor, shard: nothing }, events);
  }

  /** The task with its remaining time after the wait for a slot. */
  #taskNow({ task, since }: Job): Task {
    if (task.timeLeft === undefined) return task;
    return { ...task, timeLeft: Math.max(1, Math.ceil(since + task.timeLeft - this.#options.clock.now())) };
  }

  /** An actor's executor serves many sessions, any other one a single session at a time. */
  #serves(executor: Executor, session: Session): boolean {
    for (const job of this.#jobs.get(executor)?.values() ?? []) if (job.session === session) return true;
    return false;
  }

  #jobsIn(executor: Executor | undefined): Job[] {
    return executor === undefined ? [] : [...(this.#jobs.get(executor)?.values() ?? [])];
  }

  #pause(session: Session, executor: Executor | undefined): void {
    const paused = this.#paused.size === 0 ? undefined : this.#paused.get(session);
    if (executor === undefined || paused === undefined || paused.has(executor)) return;
    if (this.#jobsIn(executor).some(({ state }) => state === 'dying')) return;
    paused.add(executor);
    executor.pause();
  }

  #read(session: Session, executor: Executor): void {
    if (this.#paused.get(session)?.delete(executor) === true) this.#unpause(executor);
  }

  /** Only if no other session needs the pause. */
  #unpause(executor: Executor): void {
    for (const others of this.#paused.values()) if (others.has(executor)) return;
    executor.resume();
  }
}

const nothing = new Uint8Array(0);

/** Limits of a process cannot be enforced inside the agent. */
function isolationOf({ entry: { isolation }, limits }: Job): Isolation {
  return isolation === 'inline' && limitsProcess(limits) ? 'shared' : isolation;
}
