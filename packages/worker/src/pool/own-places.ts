import type { PoolSlot } from './pool-slot.ts';
import type { ExecutorRequest, Limits } from './slots.ts';

/** Up to this number of executors of Muster's own actors, the idle ones do not count either. */
const freePlaces = 8;

/** Number of busy executors of Muster's own actors at which no further one starts, so that memory stays bounded. */
export function maxBusy({ executors }: Limits): number {
  return freePlaces + executors;
}

/**
 * Decides which executors of Muster's own actors count towards the maximum. A busy one never does. An idle one that counts ends
 * when a job needs its place.
 */
export class OwnPlaces {
  readonly #slots: Set<PoolSlot> = new Set();

  add(slot: PoolSlot): void {
    this.#slots.add(slot);
    this.#assign();
  }

  remove(slot: PoolSlot): void {
    slot.isAside = false;
    if (this.#slots.delete(slot)) this.#assign();
  }

  /** It has become idle, or busy. */
  changed(slot: PoolSlot): void {
    if (this.#slots.size > freePlaces && this.#slots.has(slot)) this.#assign();
  }

  /** Whether this owner may have an executor, beside the other owners that are busy or wait for one. */
  admits(owner: string, waiting: readonly ExecutorRequest[], limits: Limits): boolean {
    const owners = new Set(waiting.filter(({ aside }) => aside).map(({ incarnation }) => incarnation));
    for (const { state, rests } of this.#slots)
      if (state.is === 'shared' && (!rests || state.incarnation === owner)) owners.add(state.incarnation);
    return owners.has(owner) || owners.size < maxBusy(limits);
  }

  #assign(): void {
    const staying = [...this.#slots].filter(({ returning, state }) => !returning && state.is === 'shared');
    let beyond = staying.length - freePlaces;
    for (const slot of this.#slots) {
      slot.isAside = beyond <= 0 || !slot.rests;
      if (!slot.isAside) beyond -= 1;
    }
  }
}
