import type { PoolEntry } from './pool-entry.ts';
import type { PoolRequest } from './requests.ts';
import type { Limits } from './entries.ts';

/** Up to this number of executors of built-in actors, the idle ones do not count either. */
const uncounted = 8;

/** Number of busy executors of built-in actors at which no further one starts, so that memory stays bounded. */
export function maxBusy({ executors }: Limits): number {
  return uncounted + executors;
}

/**
 * Bounds the executors of built-in actors, and decides which of them count towards the maximum. A busy one never does. An idle one that counts ends
 * when a job needs the capacity.
 */
export class BuiltinActorQuota {
  readonly #entries: Set<PoolEntry> = new Set();

  add(entry: PoolEntry): void {
    this.#entries.add(entry);
    this.#assign();
  }

  remove(entry: PoolEntry): void {
    entry.isBuiltin = false;
    if (this.#entries.delete(entry)) this.#assign();
  }

  /** The executor has become idle or busy. */
  changed(entry: PoolEntry): void {
    if (this.#entries.size > uncounted && this.#entries.has(entry)) this.#assign();
  }

  /**
   * Whether this owner may have an executor, beside the other owners that are busy or wait for one. The same bound holds for its own
   * spoiled ones, which stay as long as they have actors that cannot move.
   */
  admits(owner: string, waiting: readonly PoolRequest[], limits: Limits): boolean {
    const own = [...this.#entries].filter(({ state }) => state.is === 'shared' && state.incarnation === owner);
    if (own.filter(({ acceptsJobs }) => !acceptsJobs).length >= maxBusy(limits)) return false;
    const owners = new Set(waiting.filter(({ kind }) => kind === 'builtin').map(({ incarnation }) => incarnation));
    for (const { state, rests } of this.#entries)
      if (state.is === 'shared' && (!rests || state.incarnation === owner)) owners.add(state.incarnation);
    return owners.has(owner) || owners.size < maxBusy(limits);
  }

  #assign(): void {
    const staying = [...this.#entries].filter(({ returning, state }) => !returning && state.is === 'shared');
    let beyond = staying.length - uncounted;
    for (const entry of this.#entries) {
      entry.isBuiltin = beyond <= 0 || !entry.rests;
      if (!entry.isBuiltin) beyond -= 1;
    }
  }
}
