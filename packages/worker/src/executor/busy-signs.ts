import type { AsyncHook } from 'node:async_hooks';
import { createHook, executionAsyncResource } from 'node:async_hooks';
import type { Clock } from '@muster/rexi';
import type { HostedTask } from './host.ts';
import { outside } from './job-contexts.ts';

/** Time between two signs, in ms. */
const signMs = 50;

/** A timer measures the event loop at this interval in ms, while jobs share it. */
const tickMs = 100;

/** After a long turn, every callback is a step for this time in ms. */
const watchMs = 5_000;

/** So many jobs can make a long turn out of short steps, if one event wakes them all. */
const manyJobs = 8;

/** The jobs of an executor. */
export interface Crowd {
  /** Whether a job runs beside another one, or beside an actor. */
  readonly isCrowded: boolean;
  /** Number of jobs and messages that run. */
  readonly jobCount: number;
  readonly hasAborted: boolean;
  /** The job that the running code belongs to, if it has not ended. */
  readonly current: HostedTask | undefined;
}

/**
 * Tells the agent that an executor is busy, not blocked. Many short steps can make a turn of the event loop so long that an abort is not
 * read in time, and the agent would kill all jobs here.
 *
 * Rows, timers and sockets report their steps. Files, hashes and addons cannot, so an async hook reports every callback. It slows
 * promises down, and is only enabled among many jobs, after a long turn, or beside an aborted job.
 */
export class BusySigns {
  readonly #clock: Clock;
  readonly #crowd: Crowd;
  readonly #send: (progress: boolean) => void;
  readonly #hook: AsyncHook = createHook({ before: () => this.#beforeCallback() });
  /** The jobs whose promises were seen to continue since the last callback. */
  readonly #woken: Set<HostedTask> = new Set();
  #signAt = 0;
  /** Whether a job that was not aborted has taken a step since the last sign. */
  #hasProgress = false;
  /** Undefined: no tick is scheduled. */
  #tickDue: number | undefined;
  #watchedUntil = 0;

  /** `send` writes at once. */
  constructor(clock: Clock, crowd: Crowd, send: (progress: boolean) => void) {
    this.#clock = clock;
    this.#crowd = crowd;
    this.#send = send;
  }

  /** The event loop has got on to another callback. `task`: the job that takes the step, if the caller knows it. */
  step(task?: HostedTask): void {
    if (!this.#crowd.isCrowded) return;
    this.#note(task);
    const now = this.#clock.now();
    if (this.#tickDue === undefined) this.#scheduleTick(now);
    if (now > this.#watchedUntil && this.#crowd.jobCount >= manyJobs) this.#watch(now);
    if (this.#woken.size > 0) this.#woken.clear();
    if (now - this.#signAt >= signMs) this.#sign(now);
  }

  #sign(now: number): void {
    this.#signAt = now;
    this.#send(this.#hasProgress);
    this.#hasProgress = false;
    if (now > (this.#tickDue ?? now) + signMs) this.#watch(now);
  }

  #note(task: HostedTask | undefined): void {
    this.#hasProgress ||= ((task ?? this.#crowd.current)?.state ?? 'aborting') !== 'aborting';
  }

  #beforeCallback(): void {
    if (executionAsyncResource() instanceof Promise) this.#beforePromise();
    else this.step();
  }

  /** A loop of promises blocks the event loop like any other. So a promise is a step only if one more job gets its turn with it. */
  #beforePromise(): void {
    this.#note(undefined);
    const now = this.#clock.now();
    const task = now - this.#signAt < signMs ? undefined : this.#crowd.current;
    if (task === undefined || this.#woken.has(task)) return;
    if (this.#woken.add(task).size > 1) this.#sign(now);
  }

  #watch(now: number): void {
    this.#watchedUntil = now + watchMs;
    this.#hook.enable();
  }

  #stopWatching(): void {
    this.#watchedUntil = 0;
    this.#woken.clear();
    this.#hook.disable();
  }

  #scheduleTick(now: number): void {
    const due = (this.#tickDue = now + tickMs);
    outside(() => this.#clock.after(tickMs, () => this.#tick(due)));
  }

  #tick(due: number): void {
    const now = this.#clock.now();
    const { isCrowded, jobCount, hasAborted } = this.#crowd;
    if (isCrowded && (now > due + signMs || jobCount >= manyJobs || hasAborted)) this.#watch(now);
    else if (!isCrowded || now > this.#watchedUntil) this.#stopWatching();
    if (isCrowded) this.#scheduleTick(now);
    else this.#tickDue = undefined;
  }
}
