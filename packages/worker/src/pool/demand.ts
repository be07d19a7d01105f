import type { PoolSlot } from './pool-slot.ts';
import { isUsedSpare } from './pool-slot.ts';
import type { Make } from '../contract/executor.ts';
import type { PoolSettings } from './pool-options.ts';
import type { Load } from './load.ts';
import { MemoryBudget } from './memory-budget.ts';
import type { Run } from './run.ts';
import type { Waiters } from './waiters.ts';
import type { ExecutorRequest } from './slots.ts';
import { executorsFor, extraRoom, isActor, isIdle, roomOf, waitsForMemory } from './slots.ts';

/** How many free executors a pool needs, for each set of start options. */
export class Demand {
  readonly defaultMake: string;
  readonly #settings: PoolSettings;
  readonly #slots: ReadonlySet<PoolSlot>;
  readonly #load: Load;
  readonly #waiters: Waiters;
  readonly #budget: MemoryBudget | undefined;
  /** Other start options in use. One spare executor is kept for each. */
  readonly #makes: Set<string> = new Set();

  constructor(settings: PoolSettings, slots: ReadonlySet<PoolSlot>, load: Load, waiters: Waiters) {
    this.defaultMake = keyOf(settings.make ?? {});
    this.#settings = settings;
    this.#slots = slots;
    this.#load = load;
    this.#waiters = waiters;
    this.#budget = settings.memory && new MemoryBudget(settings.clock, settings.memory, slots);
  }

  /** Number of executors that may be started. None starts beyond the maximum only to be a spare. */
  get room(): number {
    const { limits } = this.#settings;
    const room = roomOf(this.#slots, limits);
    if (room > 0) return room;
    const { wishes } = this.#waiters;
    return wishes.every(isActor) ? room : room + extraRoom(this.#slots, wishes, limits);
  }

  /** Whether a job waits for an executor that could be started. */
  get isUrgent(): boolean {
    return this.#load.isUnserved && (this.room > 0 || this.#makes.size > 0);
  }

  /** Whether no executor is missing. */
  get isMet(): boolean {
    const { defaultMake: make } = this;
    return this.#makes.size === 0 && !this.#load.isUnserved && this.#sparesNow(make) <= this.coming(make);
  }

  /** Whether the memory has no room for another executor with a job. */
  get isMemoryShort(): boolean {
    return this.#budget !== undefined && this.#budget.room([], false) <= 0;
  }

  /** The requests that would get an executor if there were more processors. */
  waitingForProcessor(): ExecutorRequest[] {
    const { unserved, delayed } = this.#load;
    const isComing = [...this.#slots].some(({ state }) => state.is === 'starting' || state.is === 'spare');
    // If a request justifies a process and gets none, something else is lacking, such as memory.
    const hasRoom = unserved.length === 0 && this.room > 0;
    return isComing || hasRoom ? delayed : [];
  }

  loaded(slot: PoolSlot): void {
    this.#budget?.loaded(slot);
  }

  /** A job has asked for these start options. */
  note(make: string): void {
    if (make !== this.defaultMake) this.#makes.add(make);
  }

  /** An executor whose job is brief is as good as a spare. */
  sparesOf(make: string): number {
    const spares = make === this.defaultMake ? this.#settings.spares : Math.min(1, this.#settings.spares);
    const brief = [...this.#load.runs].filter(({ slot, isBrief }) => isBrief && slot.make === make).length;
    return Math.max(0, spares - brief, brief > 0 ? this.#load.lacking : 0);
  }

  /** Number of executors per start options, beginning with those that jobs wait for. */
  wanted(): ReadonlyMap<string, number> {
    const wishes = this.#load.unserved;
    const makes = [...new Set([...wishes.map(({ make }) => make), this.defaultMake, ...this.#makes])];
    const count = (make: string): number => {
      const own = wishes.filter((wish) => wish.make === make);
      const used = own.some(({ fresh }) => fresh) ? [...this.#slots].filter(isUsedSpare).length : 0;
      return this.#withinBudget(make, own, used);
    };
    return new Map(makes.map((make) => [make, count(make)]));
  }

  /** Number of executors that are free, or about to be. */
  coming(make: string): number {
    return [...this.#slots].filter(
      (slot) => slot.make === make && !slot.spoiled && ['starting', 'spare', 'settling'].includes(slot.state.is),
    ).length;
  }

  /** The executors without the spares in which this function would outgrow the memory, while it can wait for another one. */
  usableBy(wish: ExecutorRequest): Iterable<PoolSlot> {
    const { make } = wish;
    const budget = this.#budget;
    if (budget?.isTight !== true || !waitsForMemory(wish)) return this.#slots;
    const running = this.#functions(make);
    const isStalled = (): boolean => running.every(({ isOverdue }) => isOverdue);
    if (running.length === 0) return this.#slots;
    return [...this.#slots].filter((slot) => slot.state.is !== 'spare' || budget.allows(wish.name, slot, isStalled));
  }

  /** Whether there are spares, but this request may use none of them. */
  lacksMemory(wish: ExecutorRequest): boolean {
    const usable = this.usableBy(wish);
    const hasSpare = (slots: Iterable<PoolSlot>): boolean => [...slots].some(({ state }) => state.is === 'spare');
    return usable !== this.#slots && hasSpare(this.#slots) && !hasSpare(usable);
  }

  /** Whether this executor, whose job has ended, should end because memory is short. */
  isTooMuch({ make }: PoolSlot): boolean {
    return this.#budget?.mustShrink(() => this.#functions(make).length > 1) === true;
  }

  /** A spare that should end, since jobs wait for memory and cannot use it. The kernel would take a larger one that works. */
  spareTooMuch(): PoolSlot | undefined {
    if (this.#budget?.isTight !== true || this.#settings.memory?.keepsSpares === true) return undefined;
    if (!this.#waiters.wishes.some(waitsForMemory)) return undefined;
    return [...this.#slots].find(({ state }) => state.is === 'spare');
  }

  /** Only functions and finite streams wait for memory, and only while another one runs. `used`: spares that are of no use to these requests. */
  #withinBudget(make: string, wishes: readonly ExecutorRequest[], used: number): number {
    const wanted = Math.max(used, this.#sparesNow(make)) + executorsFor(wishes);
    const coming = this.coming(make);
    if (this.#budget === undefined || wanted <= coming) return wanted;
    const others = wishes.filter((wish) => !waitsForMemory(wish));
    const bounded = wishes.filter(waitsForMemory);
    const names = [...new Set(bounded.map(({ name }) => name))];
    const running = this.#functions(make);
    // A finite stream that waits for its parts will end too. Those must get a process, but further parents need none.
    const hasParent = [...this.#load.runs].some(({ slot, waiter }) => waiter.wish.isFinite && slot.suspended > 0);
    const mayWait = running.length > 0 || (hasParent && bounded.every(({ mayRequest }) => mayRequest));
    const alone = mayWait ? 0 : names.length > 0 ? 1 : this.sparesOf(make);
    const needed = executorsFor(others) + Math.max(used, alone);
    if (wanted <= needed) return wanted;
    // Overdue jobs may be waiting for these.
    const isStalled = coming === 0 && running.every(({ isOverdue }) => isOverdue);
    const isUrgent = names.length > 0 ? isStalled : this.#settings.memory?.keepsSpares === true;
    return Math.max(needed, Math.min(wanted, coming + this.#budget.room(names, isUrgent)));
  }

  #functions(make: string): Run[] {
    return [...this.#load.runs].filter(({ slot, endsAlone }) => endsAlone && slot.make === make);
  }

  /** Spares with a lower priority do not count while there are too few with the normal one, as after kills. */
  #sparesNow(make: string): number {
    const spares = this.sparesOf(make);
    const computing = [...this.#slots].filter(
      (slot) => slot.state.is === 'exclusive' && slot.wasComputing && !slot.isLowered,
    );
    const normal = Math.min(spares, this.#settings.processors - computing.length);
    const lowered = [...this.#slots].filter((slot) => slot.make === make && slot.isLowered && isUsedSpare(slot));
    return Math.max(spares, lowered.length + normal);
  }

  /** Returns a spare with other start options, or an idle shared executor, that must end for waiting jobs. Without one, it asks idle users to give back theirs. */
  makeRoom(make: string): PoolSlot | undefined {
    const wishes = this.#load.unserved;
    const waited = new Set(wishes.map((wish) => wish.make));
    const slots = [...this.#slots];
    const comes = ({ state, make: its, returning }: PoolSlot): boolean =>
      returning || state.is === 'ending' || (state.is === 'starting' && its === make);
    const coming = slots.filter(comes).length;
    if (!waited.has(make) || coming >= executorsFor(wishes)) return undefined;
    const spare = slots.find((slot) => slot.state.is === 'spare' && !waited.has(slot.make)) ?? slots.find(isIdle);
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
