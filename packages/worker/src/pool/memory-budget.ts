import type { Clock } from '@muster/rexi';
import type { PoolEntry } from './pool-entry.ts';

/** The memory of a node's container or machine, in bytes. */
export interface Memory {
  readonly limit: number;
  /** Number of nodes that share it. */
  readonly nodes: number;
  /** Whether the number of spares was chosen. Then they are kept as long as they fit at all. */
  readonly keepsSpares?: boolean;
  /** The memory use of these nodes, their executors and their service. Undefined: that cannot be measured now. */
  used(): number | undefined;
  /** The memory use of an executor and its programs. */
  of(entry: PoolEntry): number | undefined;
}

/**
 * The parts of the limit that the pool may fill. `normal` leaves space for running jobs to grow; `full` is for requests
 * that cannot wait for long. Generators could share instead, and leave the rest to calls. Below `ample`, an older
 * measurement will do.
 */
const marks = { ample: 0.4, generators: 0.5, normal: 0.75, full: 0.9 };

/** A job's size decays by this factor with the next measurement, which may fall between its peaks. */
const fading = 0.9;

/** For how many ms a measurement may forbid a start, and allow one. */
const holdsMs = { forbids: 500, allows: 50 };

/** A measurement blocks the node, the longer the more processes it has. So it holds for this many times its duration, up to `forbids`. */
const restFactor = 20;

interface Reading {
  readonly at: number;
  /** For how many ms it may allow a start. */
  readonly allowsMs: number;
  readonly used: number;
  /** By how much running jobs may still grow. */
  readonly growth: number;
  /** The size of the largest job. */
  readonly largest: number;
  readonly entries: number;
}

/** Tells the pool how many more executors fit into the memory, by measuring the present ones. */
export class MemoryBudget {
  readonly #clock: Clock;
  readonly #memory: Memory;
  readonly #entries: ReadonlySet<PoolEntry>;
  /** The size of an executor that has run a job of this name. */
  readonly #sizes: Map<string, number> = new Map();
  /** The size of each executor, and the job under which it last grew. Memory that a process has taken mostly stays. */
  readonly #seen: WeakMap<PoolEntry, { readonly size: number; readonly job: string }> = new WeakMap();
  /** The size of an executor that has only loaded the jobs. */
  #smallest = 2 ** 20;
  #reading: Reading | undefined;

  constructor(clock: Clock, memory: Memory, entries: ReadonlySet<PoolEntry>) {
    this.#clock = clock;
    this.#memory = memory;
    this.#entries = entries;
  }

  /** This executor has loaded the jobs, and run none. */
  loaded(entry: PoolEntry): void {
    this.#smallest = this.#memory.of(entry) || this.#smallest;
  }

  /** Number of executors that may be added: for the smallest of these jobs, or else for any job. `isUrgent`: they cannot wait for long. */
  freeCapacity(names: readonly string[], isUrgent: boolean): number {
    const known = this.#reading;
    const age = this.#clock.now() - (known?.at ?? -Infinity);
    if (known === undefined || age >= (this.#capacityBy(known, names, isUrgent) > 0 ? known.allowsMs : holdsMs.forbids))
      this.#reading = this.#read() ?? known;
    return this.#reading === undefined ? Infinity : this.#capacityBy(this.#reading, names, isUrgent);
  }

  /** Whether generators may have a further executor, beside the largest job of a call. */
  get hasRoomForGenerators(): boolean {
    if (this.#clock.now() - (this.#reading?.at ?? -Infinity) >= (this.#reading?.allowsMs ?? 0))
      this.#reading = this.#read() ?? this.#reading;
    if (this.#reading === undefined) return true;
    const { used, growth, largest } = this.#reading;
    const { limit } = this.#memory;
    return used + this.#smallest <= Math.min(marks.generators * limit, marks.normal * limit - growth - largest);
  }

  /** Whether any job may be too large for the memory that was last found free. */
  get isTight(): boolean {
    const reading = this.#reading;
    return reading !== undefined && reading.used + reading.growth + reading.largest > marks.full * this.#memory.limit;
  }

  /** Whether this job may run in this spare, which may have to grow for it. Uses the last measurement. */
  allows(name: string, entry: PoolEntry, isUrgent: () => boolean): boolean {
    const reading = this.#reading;
    const lacking = (this.#sizes.get(name) ?? 0) - (this.#seen.get(entry)?.size ?? this.#smallest);
    if (reading === undefined || lacking < this.#smallest / 2) return true;
    const free = marks.full * this.#memory.limit - reading.used;
    return lacking <= free - reading.growth || (lacking <= free && isUrgent());
  }

  /** Whether an executor should end, since jobs have grown. True once for a measurement, and only if the pool `canShrink`. */
  mustShrink(canShrink: () => boolean): boolean {
    const reading = this.#reading;
    if (reading === undefined || reading.used <= marks.full * this.#memory.limit) return false;
    if (this.#clock.now() - reading.at > 2 * holdsMs.forbids || !canShrink()) return false;
    this.#reading = { ...reading, used: marks.full * this.#memory.limit };
    return true;
  }

  #capacityBy({ used, growth, largest, entries }: Reading, names: readonly string[], isUrgent: boolean): number {
    const { limit, nodes } = this.#memory;
    const sizes = names.map((name) => this.#sizes.get(name) ?? 0);
    const forAny = isUrgent ? 0 : largest;
    const each = Math.max(this.#smallest, names.length > 0 ? Math.min(...sizes) : forAny);
    // The other nodes may be starting as many right now.
    const free = isUrgent ? marks.full * limit - used : (marks.normal * limit - used - growth) / nodes;
    return Math.floor(free / each) - Math.max(0, this.#entries.size - entries);
  }

  #read(): Reading | undefined {
    const began = this.#clock.now();
    const used = this.#memory.used();
    if (used === undefined) return undefined;
    for (const [name, size] of this.#sizes) this.#sizes.set(name, fading * size);
    const ofJobs = [...this.#entries].flatMap((entry) => {
      if (entry.job === undefined || entry.state.is === 'ending') return [];
      const [size, before] = [this.#memory.of(entry) ?? 0, this.#seen.get(entry)];
      // A small job is not to blame for what an earlier one has left, but a large one counts before it has grown.
      const isItsOwn = before === undefined || size > 1.1 * before.size || (this.#sizes.get(entry.job) ?? 0) > size;
      const seen = { size, job: isItsOwn ? entry.job : before.job };
      this.#seen.set(entry, seen);
      return seen;
    });
    for (const { job, size } of ofJobs) this.#sizes.set(job, Math.max(size, this.#sizes.get(job) ?? 0));
    const growth = ofJobs.reduce((sum, { job, size }) => sum + (this.#sizes.get(job) ?? size) - size, 0);
    const starting = [...this.#entries].filter(({ state }) => state.is === 'starting').length;
    const largest = Math.max(0, ...this.#sizes.values());
    const at = this.#clock.now();
    const isAmple = used + growth + largest < marks.ample * this.#memory.limit;
    const allowsMs = Math.max(holdsMs.allows, isAmple ? Math.min(restFactor * (at - began), holdsMs.forbids) : 0);
    return { at, allowsMs, used, growth, largest, entries: this.#entries.size - starting };
  }
}
