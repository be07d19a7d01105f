// Accounts for an object server's memory, and picks the least recently used objects to evict or spill.

import { badOptions } from '@muster/base';
import { StoreError } from '../errors.ts';

/** The size of an entry besides the object's bytes, so that the number of empty objects is limited too. */
export const entryCost = 256;

/**
 * What a full server does with a new object. `refuse`: the error `full`. `evict`: removes objects without an owner, the
 * least recently used first. `spill`: moves the least recently used objects to a disk.
 */
export const policies = ['refuse', 'evict', 'spill'] as const;
/** What an object server does when its memory is full. */
export type WhenFull = (typeof policies)[number];

export interface MemoryEvictorOptions {
  /** Maximum size of all objects in bytes, each with `entryCost`. */
  readonly budget: number;
  readonly whenFull: WhenFull;
}

/** Tracks the memory of a server, and selects objects to remove. */
export class MemoryEvictor {
  readonly budget: number;
  readonly whenFull: WhenFull;
  #used = 0;
  /** Objects that can be removed, with their size, least recently used first. */
  readonly #idle = new Map<string, number>();
  #idleBytes = 0;

  /** @throws ClusterError `bad_options` */
  constructor({ budget, whenFull }: MemoryEvictorOptions) {
    if (!(budget > 0)) throw badOptions(`The budget of a server must be a positive number of bytes; got ${budget}.`);
    if (!policies.includes(whenFull)) {
      throw badOptions(`whenFull must be one of ${policies.join(', ')}; got "${whenFull}".`);
    }
    this.budget = budget;
    this.whenFull = whenFull;
  }

  get used(): number {
    return this.#used;
  }

  /** Number of missing bytes for `cost` more, even if all removable objects were removed. 0 or less: enough. */
  lack(cost: number): number {
    return this.#used + cost - this.budget - this.#idleBytes;
  }

  /**
   * The objects to remove for `cost` more bytes, in order. Empty: there is enough space.
   * @throws StoreError `full` if that would not be enough; then nothing is removed
   */
  victims(cost: number): string[] {
    let wanted = this.#used + cost - this.budget;
    if (wanted <= 0) return [];
    if (this.whenFull === 'refuse' || wanted > this.#idleBytes) {
      const detail = `${cost} bytes more than ${this.#used} exceed the budget of ${this.budget}`;
      throw new StoreError('full', { detail });
    }
    const going: string[] = [];
    for (const [id, bytes] of this.#idle) {
      if (wanted <= 0) break;
      going.push(id);
      wanted -= bytes;
    }
    return going;
  }

  take(cost: number): void {
    this.#used += cost;
  }

  give(cost: number): void {
    this.#used -= cost;
  }

  /** Marks the object as removable, and as the most recently used one. */
  idle(id: string, cost: number): void {
    this.busy(id);
    this.#idle.set(id, cost);
    this.#idleBytes += cost;
  }

  /** The object cannot be removed. */
  busy(id: string): void {
    this.#idleBytes -= this.#idle.get(id) ?? 0;
    this.#idle.delete(id);
  }

  /** The object was used. */
  touch(id: string): void {
    const cost = this.#idle.get(id);
    if (cost === undefined) return;
    this.#idle.delete(id);
    this.#idle.set(id, cost);
  }
}
