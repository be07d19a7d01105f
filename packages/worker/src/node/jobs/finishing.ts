import { hasSnapshots } from '../../contract/actor-rules.ts';
import type { Executor } from '../../contract/executor.ts';
import type { Job, Reason } from './job.ts';
import type { Jobs } from './jobs.ts';

/**
 * Messages whose callers have left, and whose kinds give them `finishMs` to end. They leave the job table at once, so that neither
 * a service that closes nor its next session waits for them. They keep their turn in the actor.
 */
export class Finishing {
  /** The node is about to close, and to keep the state of its actors. So messages without `finishMs` get `stopMs`, unless their state is in a log. */
  isLenient = false;
  readonly #jobs: Jobs;
  readonly #all: Set<Job> = new Set();
  /** When the drain of the node is over. */
  #drainEnd: number | undefined;

  constructor(jobs: Jobs) {
    this.#jobs = jobs;
  }

  /** Whether the job may go on after it was ended for this reason. */
  allows(job: Job, reason: Reason | undefined): boolean {
    if (this.#drainMs(job, reason) > 0) return true;
    if (this.#finishMs(job) === undefined) return false;
    if (reason === undefined || this.#jobs.table.sessions.get(job.session)?.ended !== undefined) return true;
    return reason.code === 'deadline' || reason.code === 'timeout' || reason.detail === 'guardian';
  }

  begin(job: Job, executor: Executor, reason: Reason | undefined): void {
    const { clock, limiter } = this.#jobs;
    const { began = 0, limits } = job;
    this.#all.add(job);
    this.#jobs.finish(job);
    limiter.sample(job, executor);
    const wallLeft = began + (limits.wall ?? Infinity) - clock.now();
    this.#killAfter(job, Math.min(this.#drainMs(job, reason) || (this.#finishMs(job) ?? 0), wallLeft));
    executor.abort(job.task.id, reason?.code ?? 'cancelled');
  }

  has(job: Job): boolean {
    return this.#all.has(job);
  }

  /** Its handler or its process has ended. */
  over(job: Job): void {
    if (this.#all.delete(job)) this.#jobs.actors.leave(job);
  }

  drain(ms: number): void {
    this.#drainEnd = Math.min(this.#drainEnd ?? Infinity, this.#jobs.clock.now() + ms);
  }

  /** The node ends, so they have no more time than other jobs. */
  hurry(): void {
    for (const job of this.#all) this.#killAfter(job, 0);
  }

  /** The time that a message gets because the node is lenient. */
  lenientMs({ entry: { actor } }: Job): number | undefined {
    return this.isLenient && actor?.rules.durable === false ? actor.rules.stopMs : undefined;
  }

  /** A message that was ended early to leave time for a last snapshot has the rest of the drain, since its kill would lose that snapshot. */
  #drainMs({ entry: { actor } }: Job, reason: Reason | undefined): number {
    const isForSnapshot = reason?.detail === 'drain' && actor !== undefined && hasSnapshots(actor.rules);
    return isForSnapshot ? Math.max(0, (this.#drainEnd ?? 0) - this.#jobs.clock.now()) : 0;
  }

  #finishMs(job: Job): number | undefined {
    return job.entry.actor?.rules.finishMs ?? this.lenientMs(job);
  }

  #killAfter(job: Job, ms: number): void {
    const { clock, constants, stopping } = this.#jobs;
    job.wait?.cancel();
    job.wait = clock.after(Math.max(ms, constants.killGrace), () => stopping.killAfterSnapshots(job, 'patience'));
  }
}
