// Releases the owned and borrowed objects in a job's arguments when the job ends.

import { within } from '@muster/base';
import type { Clock } from '@muster/rexi';
import { asNoJob } from './job-contexts.ts';

interface Held {
  disposed(): Promise<void>;
  refused(): Promise<void>;
  left(): Promise<void>;
}

/** How long the outcome of a job waits for an object server that does not answer, in ms. */
const patienceMs = 5_000;

/** The byte with which the text of an owned or borrowed object begins. */
const tilde = 0x7e;

/** False: these packed bytes have no owned or borrowed object, so they can be decoded late or never. */
export function mayHold(packed: Uint8Array): boolean {
  return packed.length > 0 && Buffer.prototype.includes.call(packed, tilde);
}

/**
 * Tracks the objects that jobs own or have borrowed through their arguments and parts. They are released when the job
 * ends.
 */
export class HeldObjects {
  readonly #found: Held[] = [];
  readonly #byTask: Map<number, readonly Held[]> = new Map();
  readonly #clock: Clock;
  #releases = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a server has not answered a release yet. That work is no leftover: without it, the owner would wait for the lease. */
  get isReleasing(): boolean {
    return this.#releases > 0;
  }

  /** An object was found while decoding. */
  readonly take = (held: Held): void => void this.#found.push(held);

  /** Decodes the arguments or the part of a task. */
  of<T>(task: number, read: () => T): T {
    if (this.#found.length > 0) this.#found.length = 0;
    try {
      return read();
    } finally {
      if (this.#found.length > 0) this.#byTask.set(task, [...(this.#byTask.get(task) ?? []), ...this.#found.splice(0)]);
    }
  }

  /**
   * Releases the objects that the task has not passed on, then calls `report`: a caller who hears the outcome may change or drop
   * what it has lent. `refused`: the task's code has not run, so its caller keeps what it owned. `left`: another task gets them.
   */
  end(task: number, how: keyof Held, report: () => void): void {
    const held = this.#byTask.size === 0 ? undefined : this.#byTask.get(task);
    if (held === undefined) return report();
    this.#byTask.delete(task);
    this.#releases += held.length;
    asNoJob(() => {
      const released = Promise.allSettled(held.map((one) => one[how]().finally(() => (this.#releases -= 1))));
      void within(released, { ms: patienceMs, clock: this.#clock }).then(() => report());
    });
  }
}
