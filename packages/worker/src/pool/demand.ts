import type { PoolEntry } from './pool-entry.ts';
import { isUsedSpare } from './pool-entry.ts';
import type { SpawnLimits } from '../contract/executor.ts';
import type { PoolSettings } from './pool-options.ts';
import type { CpuAdmission } from './cpu-admission.ts';
import { MemoryBudget } from './memory-budget.ts';
import type { MemoryGuard } from './memory-guard.ts';
import type { JobCpuUsage } from './job-cpu-usage.ts';
import type { Waiters } from './waiters.ts';
import type { PoolRequest } from './requests.ts';
import { executorsFor, isForActor, isThrottled } from './requests.ts';
import { extraCapacity, freeCapacityOf, isIdle } from './entries.ts';

/** Tells `ExecutorSpawner` how many free executors the pool needs for each spawn key, within the processors and the memory. */
export class Demand {
  readonly defaultSpawnKey: string;
  /** Undefined: the node is in no container. */
  guard: MemoryGuard | undefined;
  readonly #settings: PoolSettings;
  readonly #entries: ReadonlySet<PoolEntry>;
  readonly #cpu: CpuAdmission;
  readonly #waiters: Waiters;
  readonly #budget: MemoryBudget | undefined;
  /** Other spawn limits in use. One spare executor is kept for each. */
  readonly #spawnKeys: Set<string> = new Set();

  constructor(settings: PoolSettings, entries: ReadonlySet<PoolEntry>, cpu: CpuAdmission, waiters: Waiters) {
    this.defaultSpawnKey = keyOf(settings.spawnLimits ?? {});
    this.#settings = settings;
    this.#entries = entries;
    this.#cpu = cpu;
    this.#waiters = waiters;
    this.#budget = settings.memory && new MemoryBudget(settings.clock, settings.memory, entries);
  }

  /** Number of executors that may be started. None starts beyond the maximum only to be a spare. */
  get freeCapacity(): number {
    const { limits } = this.#settings;
    const freeCapacity = freeCapacityOf(this.#entries, limits);
    if (freeCapacity > 0) return freeCapacity;
    const { requests } = this.#waiters;
    return requests.every(({ kind }) => kind === 'actor')
      ? freeCapacity
      : freeCapacity + extraCapacity(this.#entries, requests, limits);
  }

  /** Whether a job waits for an executor that could be started. */
  get isUrgent(): boolean {
    return this.#cpu.isUnserved && (this.freeCapacity > 0 || this.#spawnKeys.size > 0);
  }

  /** Whether no executor is missing. */
  get isMet(): boolean {
    const { defaultSpawnKey: spawnKey } = this;
    return this.#spawnKeys.size === 0 && !this.#cpu.isUnserved && this.#sparesNow(spawnKey) <= this.coming(spawnKey);
  }

  /** Whether another executor with a job would exceed the memory. */
  get isMemoryShort(): boolean {
    return this.#budget !== undefined && this.#budget.freeCapacity([], false) <= 0;
  }

  /** Whether not even an executor for a request that cannot wait would fit. */
  get isMemoryFull(): boolean {
    return this.#budget !== undefined && this.#budget.freeCapacity([], true) <= 0;
  }

  /** See `Snapshot`. */
  get hasMemoryForGenerators(): boolean {
    return this.#budget?.hasRoomForGenerators ?? true;
  }

  /** The requests that would get an executor if there were more processors. */
  waitingForProcessor(): PoolRequest[] {
    const { unserved, delayed } = this.#cpu;
    const isComing = [...this.#entries].some(({ state }) => state.is === 'starting' || state.is === 'spare');
    // If a request justifies a process and gets none, something else is lacking, such as memory.
    const hasCapacity = unserved.length === 0 && this.freeCapacity > 0;
    return isComing || hasCapacity ? delayed : [];
  }

  loaded(entry: PoolEntry): void {
    this.#budget?.loaded(entry);
  }

  /** A job has asked for these spawn limits. */
  note(spawnKey: string): void {
    if (spawnKey !== this.defaultSpawnKey) this.#spawnKeys.add(spawnKey);
  }

  /** An executor whose job is brief is as good as a spare. */
  sparesOf(spawnKey: string): number {
    if (this.guard?.isTight === true) return 0;
    const spares = spawnKey === this.defaultSpawnKey ? this.#settings.spares : Math.min(1, this.#settings.spares);
    const brief = [...this.#cpu.usages].filter(({ entry, isBrief }) => isBrief && entry.spawnKey === spawnKey).length;
    return Math.max(0, spares - brief, brief > 0 ? this.#cpu.lacking : 0);
  }

  /** Number of executors per spawn key, beginning with the one that a job has waited for longest. */
  wanted(): ReadonlyMap<string, number> {
    const requests = this.#cpu.unserved;
    const oldest = this.#spawnKeys.size === 0 ? [] : this.#waiters.requests.slice(0, 1);
    const waited = [...oldest, ...requests].map(({ spawnKey }) => spawnKey);
    const spawnKeys = [...new Set([...waited, this.defaultSpawnKey, ...this.#spawnKeys])];
    const count = (spawnKey: string): number => {
      const own = requests.filter((request) => request.spawnKey === spawnKey);
      const used = own.some(isForActor) ? [...this.#entries].filter(isUsedSpare).length : 0;
      return this.#withinBudget(spawnKey, own, used);
    };
    return new Map(spawnKeys.map((spawnKey) => [spawnKey, count(spawnKey)]));
  }

  /** Number of executors that are free, or about to be. */
  coming(spawnKey: string): number {
    return [...this.#entries].filter(
      (entry) =>
        entry.spawnKey === spawnKey && entry.acceptsJobs && ['starting', 'spare', 'settling'].includes(entry.state.is),
    ).length;
  }

  /** The executors without the spares in which this function would outgrow the memory, while it can wait for another one. */
  usableBy(request: PoolRequest): Iterable<PoolEntry> {
    const { spawnKey } = request;
    const budget = this.#budget;
    if (budget?.isTight !== true || !isThrottled(request)) return this.#entries;
    const running = this.#functions(spawnKey);
    const isStalled = (): boolean => running.every(({ isOverdue }) => isOverdue);
    if (running.length === 0) return this.#entries;
    return [...this.#entries].filter(
      (entry) => entry.state.is !== 'spare' || budget.allows(request.name, entry, isStalled),
    );
  }

  /** Whether this executor, whose job has ended, should end because memory is short. */
  isTooMuch({ spawnKey }: PoolEntry): boolean {
    return this.#budget?.mustShrink(() => this.#functions(spawnKey).length > 1) === true;
  }

  /**
   * A spare that should end, since jobs wait for memory and cannot use it. Otherwise the kernel would kill a larger,
   * busy executor.
   */
  spareTooMuch(): PoolEntry | undefined {
    if (this.#budget?.isTight !== true || this.#settings.memory?.keepsSpares === true) return undefined;
    if (!this.#waiters.requests.some(isThrottled)) return undefined;
    return [...this.#entries].find(({ state }) => state.is === 'spare');
  }

  /** Only functions and finite streams wait for memory, and only while another one runs. `used`: spares that are of no use to these requests. */
  #withinBudget(spawnKey: string, requests: readonly PoolRequest[], used: number): number {
    const wanted = Math.max(used, this.#sparesNow(spawnKey)) + executorsFor(requests);
    const coming = this.coming(spawnKey);
    if (this.#budget === undefined || wanted <= coming) return wanted;
    const others = requests.filter((request) => !isThrottled(request));
    const bounded = requests.filter(isThrottled);
    const names = [...new Set(bounded.map(({ name }) => name))];
    const running = this.#functions(spawnKey);
    // A finite stream that waits for its parts will end too. Those must get a process, but further parents need none.
    const hasParent = [...this.#cpu.usages].some(({ entry, waiter }) => waiter.isFinite && entry.suspended > 0);
    const mayWait =
      running.length > 0 ||
      (hasParent && bounded.every((request) => request.kind === 'generator' && request.mayRequest));
    const alone = mayWait ? 0 : names.length > 0 ? 1 : this.sparesOf(spawnKey);
    const needed = executorsFor(others) + Math.max(used, alone);
    if (wanted <= needed) return wanted;
    // Overdue jobs may be waiting for these.
    const isStalled = coming === 0 && running.every(({ isOverdue }) => isOverdue);
    const isUrgent = names.length > 0 ? isStalled : this.#settings.memory?.keepsSpares === true;
    return Math.max(needed, Math.min(wanted, coming + this.#budget.freeCapacity(names, isUrgent)));
  }

  #functions(spawnKey: string): JobCpuUsage[] {
    return [...this.#cpu.usages].filter(({ entry, endsAlone }) => endsAlone && entry.spawnKey === spawnKey);
  }

  /** Spares with a lower priority do not count while there are too few with the normal one, as after kills. */
  #sparesNow(spawnKey: string): number {
    const spares = this.sparesOf(spawnKey);
    const computing = [...this.#entries].filter(
      (entry) => entry.state.is === 'exclusive' && entry.wasComputing && !entry.isLowered,
    );
    const normal = Math.min(spares, this.#settings.processors - computing.length);
    const lowered = [...this.#entries].filter(
      (entry) => entry.spawnKey === spawnKey && entry.isLowered && isUsedSpare(entry),
    );
    return Math.max(spares, lowered.length + normal);
  }

  /** Returns a spare with other spawn limits, or an idle shared executor, that must end for waiting jobs. Without one, it asks idle users to give back theirs. */
  evictFor(spawnKey: string): PoolEntry | undefined {
    const requests = this.#cpu.unserved;
    const waited = new Set(requests.map((request) => request.spawnKey));
    const entries = [...this.#entries];
    const comes = ({ state, spawnKey: its, returning }: PoolEntry): boolean =>
      returning || state.is === 'ending' || (state.is === 'starting' && its === spawnKey);
    const coming = entries.filter(comes).length;
    if (!waited.has(spawnKey) || coming >= executorsFor(requests)) return undefined;
    const spare =
      entries.find((entry) => entry.state.is === 'spare' && !waited.has(entry.spawnKey)) ?? entries.find(isIdle);
    if (spare !== undefined) return coming === 0 ? spare : undefined;
    const idle = entries
      .filter(({ offered, returning }) => offered && !returning)
      .slice(0, executorsFor(requests) - coming);
    for (const entry of idle) {
      entry.returning = true;
      for (const give of entry.offers) give();
    }
    return undefined;
  }
}

/** The spawn key: a string that identifies these limits. */
export function keyOf({ heap, files }: SpawnLimits): string {
  return JSON.stringify({ heap, files });
}

/** The spawn limits that a key identifies. */
export function spawnLimitsOf(key: string): SpawnLimits {
  return JSON.parse(key) as SpawnLimits;
}
