import type { AsyncHook } from 'node:async_hooks';
import { AsyncResource, createHook, executionAsyncResource } from 'node:async_hooks';
import { types } from 'node:util';
import type { Clock } from '@muster/rexi';
import type { HostedTask } from './host.ts';
import { outside } from './job-contexts.ts';

/** Time between two heartbeats, in ms. */
const heartbeatMs = 50;

/** While jobs share the process, a timer with this interval in ms shows that the event loop still runs. */
const tickMs = 100;

/**
 * After this many ms of CPU time without that timer, only each job's first step counts: its other steps may be an
 * endless loop.
 */
const maxTickMs = 10_000;

/** Aborted jobs only wait if they have taken no step for this many ticks. */
const quietTicks = 20;

/** If the event loop is busy for more than this fraction of the time, a job may be starved. */
const starved = 0.8;

/** The jobs of an executor. */
export interface Crowd {
  /** Whether a job runs beside another one, or beside an actor. */
  readonly isCrowded: boolean;
  /** The CPU time of the process in ms. */
  readonly cpuMs: () => number;
  /** The job that the running code belongs to, if it has not ended. */
  readonly current: HostedTask | undefined;
  /** Whether the running code, which belongs to no running job, may work for one: a kept client does, and a job that is not tracked. */
  readonly mayBeForJobs: boolean;
  /** Whether a job waits for its caller to read rows or bytes, or to send bytes. That is progress too: a caller may pause for long. */
  readonly waitsForCaller: boolean;
}

/**
 * Sends heartbeats that tell the agent that an executor is busy, not blocked. Many short callbacks (steps) can make one
 * turn of the event loop so long that an abort is not read in time, and the agent would kill all jobs here.
 *
 * An async hook reports the steps. It slows promises down, and is only enabled while jobs share the process.
 */
export class BusyHeartbeat {
  readonly #clock: Clock;
  readonly #crowd: Crowd;
  readonly #send: (progress: boolean) => void;
  readonly #hook: AsyncHook = createHook({
    before: () => this.#before(executionAsyncResource()),
  });
  /** The use of the event loop when `mayStarve` was last asked about a job. */
  readonly #uses: WeakMap<HostedTask, ReturnType<typeof globalThis.performance.eventLoopUtilization>> = new WeakMap();
  #ticks = 0;
  /** The tick in which an aborted job has last taken a step. */
  #abortedStepAt = 0;
  #last: HostedTask | undefined;
  #heartbeatAt = 0;
  /** Whether a job that was not aborted has taken a step since the last heartbeat. */
  #hasProgress = false;
  /** The CPU time at the last tick. Undefined: no tick is scheduled, and the hook is off. */
  #cpuAtTick: number | undefined;

  /** `send` writes at once. */
  constructor(clock: Clock, crowd: Crowd, send: (progress: boolean) => void) {
    this.#clock = clock;
    this.#crowd = crowd;
    this.#send = send;
  }

  /**
   * Records that the event loop has begun another callback. `task`: the job that takes the step, if the caller knows
   * it.
   */
  step(task?: HostedTask): void {
    if (!this.#crowd.isCrowded) return;
    if (this.#cpuAtTick === undefined) {
      this.#hook.enable();
      this.#scheduleTick();
    }
    this.#count(task ?? this.#crowd.current);
  }

  /**
   * Whether the job may be starved rather than waiting: it still takes steps, and the event loop was busy since the
   * last call for it.
   */
  mayStarve(task: HostedTask): boolean {
    if (this.#ticks - task.steppedAt > 1) return false;
    const before = this.#uses.get(task);
    // oxlint-disable-next-line no-restricted-globals -- the module would be loaded by every executor
    const { eventLoopUtilization } = performance;
    this.#uses.set(task, eventLoopUtilization());
    return before === undefined || eventLoopUtilization(before).utilization > starved;
  }

  #before(resource: object): void {
    if (isMicrotask(resource)) return this.#beforeMicrotask();
    // A connection keeps the context of the job that opened it, but a pool may have lent it to any other.
    this.#hasProgress ||= 'readStart' in resource && this.#crowd.current !== undefined;
    this.step();
  }

  /** A loop of promises blocks the event loop like any other. So a microtask is a step only if another job gets its turn with it. */
  #beforeMicrotask(): void {
    const task = this.#crowd.current;
    if (task === undefined) return;
    if (task === this.#last) this.#hasProgress ||= task.state !== 'aborting';
    else this.#count(task);
  }

  #count(task: HostedTask | undefined): void {
    const isFirst = task !== undefined && task.steppedAt !== this.#ticks;
    if (isFirst) task.steppedAt = this.#ticks;
    if (task?.state === 'aborting') this.#abortedStepAt = this.#ticks;
    this.#last = task;
    this.#hasProgress ||= task === undefined ? this.#crowd.mayBeForJobs : task.state !== 'aborting';
    const now = this.#clock.now();
    if (now - this.#heartbeatAt < heartbeatMs) return;
    this.#heartbeatAt = now;
    if (!isFirst && this.#crowd.cpuMs() > (this.#cpuAtTick ?? Infinity) + maxTickMs) return;
    this.#send(this.#hasProgress);
    this.#hasProgress = false;
  }

  #scheduleTick(): void {
    this.#cpuAtTick = this.#crowd.cpuMs();
    outside(() => this.#clock.after(tickMs, () => this.#tick()));
  }

  #tick(): void {
    this.#ticks += 1;
    this.#last = undefined;
    // Aborted jobs that only wait do no harm, so beside them it is enough that the event loop turns.
    this.#hasProgress ||= this.#ticks - this.#abortedStepAt > quietTicks || this.#crowd.waitsForCaller;
    if (this.#crowd.isCrowded) return this.#scheduleTick();
    this.#hook.disable();
    this.#cpuAtTick = undefined;
  }
}

/** Whether code runs without a new event: for a promise, `queueMicrotask`, a bound function, or `process.nextTick`. */
function isMicrotask(resource: object): boolean {
  return (
    types.isPromise(resource) || resource instanceof AsyncResource || ('callback' in resource && 'args' in resource)
  );
}
