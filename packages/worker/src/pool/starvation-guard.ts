import type { Clock } from '@muster/rexi';
import { isForActor } from './requests.ts';
import type { Waiter } from './waiters.ts';

/** How long calls go first after the first of them was served, in ms. An actor that waited for many long calls could not start in time. */
const precedenceMs = 1_000;

/** Keeps actors from starving calls. The calls that waited when an actor last got a new executor go before the next actor. */
export class StarvationGuard {
  readonly #clock: Clock;
  #calls: readonly Waiter[] = [];
  #until = Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get callsGoFirst(): boolean {
    return this.#clock.now() < this.#until && this.#calls.some(({ isWaiting }) => isWaiting);
  }

  /** An actor has overtaken these waiters. */
  passed(waiters: Iterable<Waiter>): void {
    this.#calls = [...waiters].filter(({ request }) => !isForActor(request));
    this.#until = Infinity;
  }

  /** A call has gone before an actor. */
  served(): void {
    this.#until = Math.min(this.#until, this.#clock.now() + precedenceMs);
  }
}
