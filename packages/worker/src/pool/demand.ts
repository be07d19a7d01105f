import type { PoolSlot } from './pool-slot.ts';
import { isUsedSpare } from './pool-slot.ts';
import type { Make } from '../contract/executor.ts';
import type { PoolSettings } from './pool-options.ts';
import type { Waiters } from './waiters.ts';
import { executorsFor, roomOf } from './slots.ts';

/** How many free executors a pool needs, for each set of start options. */
export class Demand {
  readonly defaultMake: string;
  readonly #settings: PoolSettings;
  readonly #slots: ReadonlySet<PoolSlot>;
  readonly #waiters: Waiters;
  /** Other start options in use. One spare executor is kept for each. */
  readonly #makes: Set<string> = new Set();

  constructor(settings: PoolSettings, slots: ReadonlySet<PoolSlot>, waiters: Waiters) {
    this.defaultMake = keyOf(settings.make ?? {});
    this.#settings = settings;
    this.#slots = slots;
    this.#waiters = waiters;
  }

  /** Whether a job waits for an executor that could be started. */
  get isUrgent(): boolean {
    return this.#waiters.size > 0 && (roomOf(this.#slots, this.#settings.limits) > 0 || this.#makes.size > 0);
  }

  /** A job has asked for these start options. */
  note(make: string): void {
    if (make !== this.defaultMake) this.#makes.add(make);
  }

  sparesOf(make: string): number {
    return make === this.defaultMake ? this.#settings.spares : Math.min(1, this.#settings.spares);
  }

  /** Number of executors per start options, beginning with those that jobs wait for. */
  wanted(): ReadonlyMap<string, number> {
    const { wishes } = this.#waiters;
    const makes = [...new Set([...wishes.map(({ make }) => make), this.defaultMake, ...this.#makes])];
    const count = (make: string): number => {
      const own = wishes.filter((wish) => wish.make === make);
      const used = own.some(({ fresh }) => fresh) ? [...this.#slots].filter(isUsedSpare).length : 0;
      return Math.max(used, this.sparesOf(make)) + executorsFor(own);
    };
    return new Map(makes.map((make) => [make, count(make)]));
  }

  /** Returns a spare with other start options that must end for waiting jobs. Without one, it asks idle users to give back theirs. */
  makeRoom(make: string): PoolSlot | undefined {
    const { wishes } = this.#waiters;
    const waited = new Set(wishes.map((wish) => wish.make));
    const slots = [...this.#slots];
    const comes = ({ state, make: its, returning }: PoolSlot): boolean =>
      returning || state.is === 'ending' || (state.is === 'starting' && its === make);
    const coming = slots.filter(comes).length;
    if (!waited.has(make) || coming >= executorsFor(wishes)) return undefined;
    const spare = slots.find((slot) => slot.state.is === 'spare' && !waited.has(slot.make));
    if (spare !== undefined) return coming === 0 ? spare : undefined;
    const idle = slots
      .filter(({ offered, returning }) => offered && !returning)
      .slice(0, executorsFor(wishes) - coming);
    for (const slot of idle) {
      slot.returning = true;
      for (const give of slot.offers) give();
    }
    return undefined;
  }
}

/** A string that identifies these start options. */
export function keyOf({ heap, files }: Make): string {
  return JSON.stringify({ heap, files });
}

/** The start options for such a string. */
export function makeOf(key: string): Make {
  return JSON.parse(key) as Make;
}
