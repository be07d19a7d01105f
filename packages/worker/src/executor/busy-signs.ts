import type { AsyncHook } from 'node:async_hooks';
import { AsyncResource, createHook, executionAsyncResource } from 'node:async_hooks';
import type { Clock } from '@muster/rexi';
import type { HostedTask } from './host.ts';
import { outside } from './job-contexts.ts';

/** Time between two signs, in ms. */
const signMs = 50;

/** A timer measures the event loop at this interval in ms, while jobs share it. */
const tickMs = 100;

/** Jobs that take turns without ever letting the event loop go on count as busy for this time in ms. */
const maxTakingTurnsMs = 4_000;

/** A longer turn of the event loop than this, in ms, will not end, whatever happens in it. */
const maxTurnMs = 60_000;

/** The jobs of an executor. */
export interface Crowd {
  /** Whether a job runs beside another one, or beside an actor. */
  readonly isCrowded: boolean;
  /** The job that the running code belongs to, if it has not ended. */
  readonly current: HostedTask | undefined;
}

/**
 * Tells the agent that an executor is busy, not blocked. Many short steps can make a turn of the event loop so long that an abort is not
 * read in time, and the agent would kill all jobs here.
 *
 * Rows, timers and sockets report their steps. Files, hashes, addons and promises cannot, so an async hook reports them. It slows
 * promises down, and is only enabled while jobs share the process.
 */
export class BusySigns {
  readonly #clock: Clock;
  readonly #crowd: Crowd;
  readonly #send: (progress: boolean) => void;
  readonly #hook: AsyncHook = createHook({
    before: () => (isMicrotask(executionAsyncResource()) ? this.#beforeMicrotask() : this.step()),
  });
  /** The jobs whose microtasks have run since the last tick, and the last of them. */
  readonly #woken: Set<HostedTask> = new Set();
  #last: HostedTask | undefined;
  #signAt = 0;
  /** Whether a job that was not aborted has taken a step since the last sign. */
  #hasProgress = false;
  /** Undefined: no tick is scheduled, and the hook is off. */
  #tickDue: number | undefined;

  /** `send` writes at once. */
  constructor(clock: Clock, crowd: Crowd, send: (progress: boolean) => void) {
    this.#clock = clock;
    this.#crowd = crowd;
    this.#send = send;
  }

  /** The event loop has got on to another callback. `task`: the job that takes the step, if the caller knows it. */
  step(task?: HostedTask): void {
    if (!this.#crowd.isCrowded) return;
    if (!this.#hasProgress) this.#note(task ?? this.#crowd.current);
    if (this.#tickDue === undefined) {
      this.#hook.enable();
      this.#scheduleTick();
    }
    this.#sign(maxTurnMs);
  }

  /** A loop of promises blocks the event loop like any other. So a microtask is a step only if another job gets its turn with it. */
  #beforeMicrotask(): void {
    const task = this.#crowd.current;
    if (task === undefined) return;
    this.#note(task);
    if (task === this.#last) return;
    this.#last = task;
    this.#sign(this.#woken.has(task) ? maxTakingTurnsMs : maxTurnMs);
    this.#woken.add(task);
  }

  #note(task: HostedTask | undefined): void {
    this.#hasProgress ||= task !== undefined && task.state !== 'aborting';
  }

  /** Sends a sign if one is due, unless the event loop has not turned for `maxMs`. */
  #sign(maxMs: number): void {
    const now = this.#clock.now();
    if (now - this.#signAt < signMs || now > (this.#tickDue ?? now) + maxMs) return;
    this.#signAt = now;
    this.#send(this.#hasProgress);
    this.#hasProgress = false;
  }

  #scheduleTick(): void {
    this.#tickDue = this.#clock.now() + tickMs;
    outside(() => this.#clock.after(tickMs, () => this.#tick()));
  }

  #tick(): void {
    this.#woken.clear();
    this.#last = undefined;
    if (this.#crowd.isCrowded) return this.#scheduleTick();
    this.#hook.disable();
    this.#tickDue = undefined;
  }
}

/** Whether code runs without a new event: for a promise, `queueMicrotask`, a bound function, or `process.nextTick`. */
function isMicrotask(resource: object): boolean {
  return (
    resource instanceof Promise || resource instanceof AsyncResource || ('callback' in resource && 'args' in resource)
  );
}
