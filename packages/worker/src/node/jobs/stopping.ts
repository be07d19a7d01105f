import type { Clock } from '@muster/rexi';
import type { Executor } from '../../executor/executor.ts';
import type { Job } from './job.ts';

/**
 * How long a job may ignore the request to end while other jobs run in its executor, in ms. It reports nothing any
 * more, and no new jobs start there.
 */
export const lingerTime = 5_000;

/**
 * An executor without an answer that uses more CPU seconds than this per grace period is blocked, not just waiting for
 * a CPU.
 */
const busySeconds = 0.05;

/** Number of grace periods for an executor that used no CPU, because the machine may be busy. */
const maxGraces = 4;

/** How a job must end. */
export interface StopOptions {
  /** Time between the request to end and the kill, in ms. */
  readonly grace: number;
  /** The reason for the job. */
  readonly reason: string;
  /**
   * Whether the job must end even if its neighbours lose their executor, because its end must be confirmed or it has
   * exceeded a limit.
   */
  readonly surely: boolean;
}

export interface StoppingOptions {
  readonly clock: Clock;
  readonly killGrace: number;
  /** Whether killing the executor would end other jobs that should continue. */
  readonly hasNeighbours: (job: Job) => boolean;
  /** Kills the job's executor. */
  readonly kill: (job: Job, why: string) => void;
}

/**
 * Jobs that were asked to end. A job without neighbours is killed after its grace period. A job with neighbours may
 * just be waiting. It does no harm while the executor's event loop runs, so it stays until the other jobs have ended,
 * or until `lingerTime`.
 */
export class Stopping {
  readonly #options: StoppingOptions;
  /** Jobs whose executors have confirmed the request. */
  readonly #heard: WeakSet<Job> = new WeakSet();
  /** Jobs that have exceeded their grace period. */
  readonly #lingering: Map<Executor, Set<Job>> = new Map();

  constructor(options: StoppingOptions) {
    this.#options = options;
  }

  /** Asks the job in `executor` to end. `hasBegun`: whether its code may have run. */
  ask(job: Job, executor: Executor, { grace, reason, surely }: StopOptions, hasBegun: boolean): void {
    const { clock, killGrace, hasNeighbours } = this.#options;
    const asked = clock.now();
    let gracesLeft = maxGraces;
    let computed = executor.usage()?.cpu;
    const look = (): void => {
      if (!hasNeighbours(job)) return this.#kill(job, 'grace');
      const before = computed;
      computed = executor.usage()?.cpu;
      const isStarved =
        before !== undefined && computed !== undefined && computed - before < busySeconds && (gracesLeft -= 1) > 0;
      // A job that has not started cannot ignore an abort, so its busy executor is not killed for it.
      if (!hasBegun || (!surely && !this.#heard.has(job) && isStarved)) job.wait = clock.after(killGrace, look);
      else if (surely) this.#kill(job, 'grace');
      else if (!this.#heard.has(job)) this.#kill(job, 'blocked event loop');
      else this.#linger(job, executor, asked + Math.max(lingerTime, killGrace) - clock.now());
    };
    job.wait = clock.after(grace === 0 ? killGrace : grace, look);
    executor.abort(job.task.id, reason);
  }

  /** The job's executor has confirmed the request to end. */
  heard(job: Job): void {
    this.#heard.add(job);
  }

  /** The job has left its executor. If no other job needs it any more, the executor is killed. */
  over(job: Job): void {
    if (this.#lingering.size === 0) return;
    const { executor } = job;
    const lingering = executor && this.#lingering.get(executor);
    if (executor === undefined || lingering === undefined) return;
    lingering.delete(job);
    if (lingering.size === 0) this.#lingering.delete(executor);
    const [one] = lingering;
    if (one !== undefined && !this.#options.hasNeighbours(one)) this.#kill(one, 'end beside');
  }

  #linger(job: Job, executor: Executor, ms: number): void {
    const lingering = this.#lingering.get(executor) ?? new Set();
    this.#lingering.set(executor, lingering.add(job));
    job.wait = this.#options.clock.after(Math.max(0, ms), () => this.#kill(job, 'patience'));
  }

  #kill(job: Job, why: string): void {
    this.#options.kill(job, why);
  }
}
