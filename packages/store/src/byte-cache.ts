import { ClusterError } from '@muster/base';
import { ownBytes } from './own-bytes.ts';

const MiB = 2 ** 20;

/** The size of an entry besides its bytes, so that the number of empty entries is limited too. */
export const entryOverhead = 128;

/** Caches bytes by key, up to `limit` bytes in total. The least recently used entry is removed first. */
export class ByteCache {
  readonly limit: number;
  readonly #largest: number;
  /** In order of use, oldest first, because a Map keeps the order of insertion. */
  readonly #entries = new Map<string, Uint8Array>();
  #used = 0;

  /**
   * @param limit Bytes, 64 MiB by default; 0 caches nothing.
   * @param largest Bytes of the largest object worth it, by default a quarter: one object must not empty the cache.
   * @throws ClusterError `bad_options` for a limit that is no number from 0.
   */
  constructor(limit: number = 64 * MiB, largest: number = limit / 4) {
    if (!(limit >= 0))
      throw new ClusterError(
        'bad_options',
        `The limit of a cache must be a non-negative number of bytes; got ${limit}.`,
      );
    this.limit = limit;
    this.#largest = largest;
  }

  /** Used bytes, including the overhead of entries. */
  get used(): number {
    return this.#used;
  }

  get(key: string): Uint8Array | undefined {
    const bytes = this.#entries.get(key);
    if (bytes === undefined) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, bytes);
    return bytes;
  }

  set(key: string, bytes: Uint8Array): void {
    this.delete(key);
    const cost = bytes.length + entryOverhead;
    if (bytes.length > this.#largest || cost > this.limit) return;
    this.#makeRoom(cost);
    this.#entries.set(key, ownBytes(bytes));
    this.#used += cost;
  }

  delete(key: string): void {
    const bytes = this.#entries.get(key);
    if (bytes === undefined) return;
    this.#entries.delete(key);
    this.#used -= bytes.length + entryOverhead;
  }

  clear(): void {
    this.#entries.clear();
    this.#used = 0;
  }

  #makeRoom(cost: number): void {
    for (const key of this.#entries.keys()) {
      if (this.#used + cost <= this.limit) return;
      this.delete(key);
    }
  }
}
