import type { PoolSlot } from './pool-slot.ts';
import { isUsedSpare } from './pool-slot.ts';
import type { Make } from '../contract/executor.ts';
import type { PoolSettings } from './pool-options.ts';
import type { HotExecutors } from './hot-executors.ts';
import { executorsFor, roomOf } from './slots.ts';

/** How many free executors a pool needs, for each set of start options. */
export class Demand {
  readonly defaultMake: string;
  readonly #settings: PoolSettings;
  readonly #slots: ReadonlySet<PoolSlot>;
  readonly #hot: HotExecutors;
  /** Other start options in use. One spare executor is kept for each. */
  readonly #makes: Set<string> = new Set();

  constructor(settings: PoolSettings, slots: ReadonlySet<PoolSlot>, hot: HotExecutors) {
    this.defaultMake = keyOf(settings.make ?? {});
    this.#settings = settings;
    this.#slots = slots;
    this.#hot = hot;
  }

  /** Whether a job waits for an executor that could be started. */
  get isUrgent(): boolean {
    return this.#hot.isContended && (roomOf(this.#slots, this.#settings.limits) > 0 || this.#makes.size > 0);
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
    const wishes = this.#hot.unserved;
    const makes = [...new Set([...wishes.map(({ make }) => make), this.defaultMake, ...this.#makes])];
    const count = (make: string): number => {
      const own = wishes.filter((wish) => wish.make === make);
      const used = own.some(({ fresh }) => fresh) ? [...this.#slots].filter(isUsedSpare).length : 0;
      return Math.max(used, this.#sparesNow(make)) + executorsFor(own);
    };
    return new Map(makes.map((make) => [make, count(make)]));
  }

  /** Spares with a lower priority do not count while there are too few with the normal one, as after kills. */
  #sparesNow(make: string): number {
    const spares = this.#hot.sparesOf(make, this.sparesOf(make));
    const computing = [...this.#slots].filter(
      (slot) => slot.state.is === 'exclusive' && slot.wasComputing && !slot.isLowered,
    );
    const normal = Math.min(spares, this.#settings.processors - computing.length);
    const lowered = [...this.#slots].filter((slot) => slot.make === make && slot.isLowered && isUsedSpare(slot));
    return Math.max(spares, lowered.length + normal);
  }

  /** Returns a spare with other start options that must end for waiting jobs. Without one, it asks idle users to give back theirs. */
  makeRoom(make: string): PoolSlot | undefined {
    const wishes = this.#hot.unserved;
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
