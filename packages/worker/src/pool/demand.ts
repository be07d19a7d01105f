import type { PoolSlot } from './pool-slot.ts';
import { isUsedSpare } from './pool-slot.ts';
import type { ExecutorRequest } from './slots.ts';
import { executorsFor } from './slots.ts';

/** How many free executors a pool needs, for each set of start options. */
export class Demand {
  readonly #defaultMake: string;
  readonly #spares: number;
  /** Other start options in use. One spare executor is kept for each. */
  readonly #makes: Set<string> = new Set();

  constructor(defaultMake: string, spares: number) {
    this.#defaultMake = defaultMake;
    this.#spares = spares;
  }

  get hasOtherMakes(): boolean {
    return this.#makes.size > 0;
  }

  /** A job has asked for these start options. */
  note(make: string): void {
    if (make !== this.#defaultMake) this.#makes.add(make);
  }

  sparesOf(make: string): number {
    return make === this.#defaultMake ? this.#spares : Math.min(1, this.#spares);
  }

  /** Number of executors per start options, beginning with those that jobs wait for. */
  wanted(wishes: readonly ExecutorRequest[], slots: ReadonlySet<PoolSlot>): ReadonlyMap<string, number> {
    const makes = [...new Set([...wishes.map(({ make }) => make), this.#defaultMake, ...this.#makes])];
    const count = (make: string): number => {
      const own = wishes.filter((wish) => wish.make === make);
      const used = own.some(({ fresh }) => fresh) ? [...slots].filter(isUsedSpare).length : 0;
      return Math.max(used, this.sparesOf(make)) + executorsFor(own);
    };
    return new Map(makes.map((make) => [make, count(make)]));
  }
}
