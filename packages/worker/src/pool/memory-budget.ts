import type { Clock } from '@muster/rexi';
import type { PoolSlot } from './pool-slot.ts';

/** The memory of a node's container or machine, in bytes. */
export interface Memory {
  readonly limit: number;
  /** Number of nodes that share it. */
  readonly nodes: number;
  /** What these nodes, their executors and their service use. Undefined: that cannot be measured now. */
  used(): number | undefined;
  /** What an executor and its programs use. */
  of(slot: PoolSlot): number | undefined;
}

/** The pool fills this part of the limit, since jobs need memory while they run. Up to `full`, it serves jobs that overdue ones may wait for. */
const marks = { usual: 0.75, full: 0.9 };

/** What an executor is taken to need at least, in bytes. */
const minExecutor = 24 * 2 ** 20;

/** For how many ms a measurement may forbid a start, and allow one. */
const holdsMs = { forbids: 500, allows: 50 };

interface Reading {
  readonly at: number;
  readonly used: number;
  /** The largest executor of functions. */
  readonly each: number;
  /** What the smaller ones may still grow. */
  readonly growth: number;
  readonly slots: number;
}

/** Says how many more executors fit, by what the present ones really take. */
export class MemoryBudget {
  readonly #clock: Clock;
  readonly #memory: Memory;
  readonly #slots: ReadonlySet<PoolSlot>;
  #reading: Reading | undefined;

  constructor(clock: Clock, memory: Memory, slots: ReadonlySet<PoolSlot>) {
    this.#clock = clock;
    this.#memory = memory;
    this.#slots = slots;
  }

  /** Number of executors that may be added. `isStalled`: all running functions are overdue. */
  room(isStalled: boolean): number {
    const known = this.#reading;
    const age = this.#clock.now() - (known?.at ?? -Infinity);
    if (known === undefined || age >= (this.#roomBy(known, isStalled) > 0 ? holdsMs.allows : holdsMs.forbids))
      this.#reading = this.#read();
    return this.#reading === undefined ? Infinity : this.#roomBy(this.#reading, isStalled);
  }

  /** Whether an executor should end, since jobs have grown. True once for a measurement, and only if the pool `canShrink`. */
  mustShrink(canShrink: () => boolean): boolean {
    const reading = this.#reading;
    if (reading === undefined || reading.used <= marks.full * this.#memory.limit) return false;
    if (this.#clock.now() - reading.at > 2 * holdsMs.forbids || !canShrink()) return false;
    this.#reading = { ...reading, used: marks.full * this.#memory.limit };
    return true;
  }

  #roomBy({ used, each, growth, slots }: Reading, isStalled: boolean): number {
    const { limit, nodes } = this.#memory;
    // The other nodes may be starting as many right now.
    const free = isStalled ? marks.full * limit - used : (marks.usual * limit - used - growth) / nodes;
    return Math.floor(free / each) - Math.max(0, this.#slots.size - slots);
  }

  #read(): Reading | undefined {
    const used = this.#memory.used();
    if (used === undefined) return undefined;
    const own = [...this.#slots].filter(({ state }) => state.is !== 'shared' && state.is !== 'ending');
    const sizes = own.filter(({ state }) => state.is !== 'starting').map((slot) => this.#memory.of(slot) ?? 0);
    const each = Math.max(minExecutor, ...sizes);
    const growth = sizes.reduce((sum, size) => sum + each - size, 0);
    return { at: this.#clock.now(), used, each, growth, slots: this.#slots.size - own.length + sizes.length };
  }
}
