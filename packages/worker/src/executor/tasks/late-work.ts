import type { Timer } from '@muster/rexi';
import type { HostedTask } from '../host.ts';
import { outside } from '../job-contexts.ts';
import { described } from './failure.ts';

/** How long the HTTP requests that a successful job has not awaited may go on, in ms. */
const graceMs = 2_000;

/** The time between two polls of those requests, in ms. */
const pollMs = 5;

/** Tracks the work that a successful job may finish after its reply: the promises of `ctx.waitUntil`, and then its HTTP requests in flight. */
export class LateWork {
  readonly #task: HostedTask;
  #promises = 0;
  #timer: Timer | undefined;
  /** Defined from the reply until the end. */
  #done: (() => void) | undefined;

  constructor(task: HostedTask) {
    this.#task = task;
  }

  get hasPromises(): boolean {
    return this.#promises > 0;
  }

  add(promise: PromiseLike<unknown>): void {
    this.#promises += 1;
    void Promise.resolve(promise)
      .catch((error: unknown) => this.failed(error))
      .then(() => {
        this.#promises -= 1;
        this.#poll();
      });
  }

  /** No caller gets this error. After a failure or a cancel, it is only a consequence. */
  failed(error: unknown): void {
    const { host, title, hasFailed, state } = this.#task;
    if (hasFailed === true || state === 'aborting') return;
    host.send({ type: 'warning', text: `Late work of ${title} has failed: ${described(error).stack}`, once: '' });
  }

  /** The job has replied. Calls `done` when nothing is left to wait for. The agent limits the time of the promises. */
  wait(done: () => void): void {
    const { host, title } = this.#task;
    this.#done = done;
    if (this.hasPromises) return;
    const text = `An HTTP request was in flight when ${title} returned, and is killed unless it ends within ${graceMs / 1_000} s. Await it and read its response, or pass it to ctx.waitUntil.`;
    if (!this.#task.keepsLeftovers) host.send({ type: 'warning', text, once: title });
    this.#poll();
  }

  /** Stops waiting. Work that still runs is a leftover. */
  end(): void {
    const done = this.#done;
    this.#done = undefined;
    this.#timer?.cancel();
    done?.();
  }

  #poll(until: number = this.#task.host.clock.now() + graceMs): void {
    const { host } = this.#task;
    this.#timer?.cancel();
    if (this.#done === undefined || this.hasPromises) return;
    if (host.clock.now() >= until || !host.hasRequests(this.#task)) return this.end();
    this.#timer = outside(() => host.clock.after(pollMs, () => this.#poll(until)));
  }
}
