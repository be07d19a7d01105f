import type { PoolSlot } from './pool-slot.ts';

/** Number of executors of Muster's own actors that do not count. Further ones do, so that memory stays bounded. */
const maxAside = 8;

/**
 * Decides which executors of Muster's own actors do not count towards the maximum. Busy ones come first: an idle one that counts ends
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
    if (this.#slots.size > maxAside && this.#slots.has(slot)) this.#assign();
  }

  #assign(): void {
    const all = [...this.#slots];
    let free = maxAside - all.filter(({ isAside }) => isAside).length;
    const counted = all.filter(({ isAside, returning, state }) => !isAside && !returning && state.is === 'shared');
    for (const slot of counted.sort((a, b) => Number(a.rests) - Number(b.rests))) {
      if (free > 0) free -= 1;
      else {
        const idle = slot.rests ? undefined : all.find(({ isAside, rests }) => isAside && rests);
        if (idle === undefined) return;
        idle.isAside = false;
      }
      slot.isAside = true;
    }
  }
}
