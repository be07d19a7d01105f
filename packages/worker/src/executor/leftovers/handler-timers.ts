import { currentOwner } from '../job-contexts.ts';
import { isOwnTimer } from './muted-timers.ts';
import { framesOf, here } from './call-sites.ts';

interface Pending {
  readonly isOpen: () => boolean;
  readonly drop: () => void;
}

/** Timers that are over are removed from this number on. */
const sweepFrom = 64;

/**
 * Tracks the pending timers of a handler that occupies its actor. They are dropped if it runs out of time, unless a
 * client has started them.
 */
export class HandlerTimers {
  readonly #handler: string;
  #pending: Pending[] = [];
  #sweepAt = sweepFrom;
  #isDropped = false;

  constructor(handler: string) {
    this.#handler = handler;
  }

  /** The timers of the handler whose code is running. Undefined once the handler has ended normally. */
  static get current(): HandlerTimers | undefined {
    const owner = currentOwner() as { readonly timers?: HandlerTimers; readonly state?: string } | undefined;
    const timers = owner?.timers;
    return timers !== undefined && (owner?.state !== 'ended' || timers.#isDropped) ? timers : undefined;
  }

  /** Called when a timer starts. `isSleep`: it only resolves a promise. */
  add(isSleep: boolean, { isOpen, drop }: Pending): void {
    const callSite = here();
    const dropOwn = (): void => void (isOwnTimer(framesOf(callSite), this.#handler, isSleep) && drop());
    if (this.#isDropped) return dropOwn();
    if (this.#pending.push({ isOpen, drop: dropOwn }) < this.#sweepAt) return;
    this.#pending = this.#pending.filter((timer) => timer.isOpen());
    this.#sweepAt = Math.max(sweepFrom, 2 * this.#pending.length);
  }

  /**
   * Wraps the promise of a sleep. After a drop it never settles, so the code that awaits it can be garbage-collected.
   */
  sleep<T>(slept: Promise<T>): Promise<T> {
    const waiting: { settle?: ((slept: Promise<T>) => void) | undefined } = {};
    const droppable = new Promise<T>((resolve) => (waiting.settle = resolve));
    const drop = (): void => (waiting.settle = undefined);
    this.add(true, { isOpen: () => waiting.settle !== undefined, drop });
    const wake = (): void => {
      waiting.settle?.(slept);
      drop();
    };
    slept.then(wake, wake);
    return droppable;
  }

  /** Cancels the handler's pending timers, and those that it starts later. */
  drop(): void {
    this.#isDropped = true;
    for (const { drop } of this.#pending.splice(0)) drop();
  }
}
