import { badOptions, LruCache } from '@muster/base';
import { ownBytes } from './own-bytes.ts';

const MiB = 2 ** 20;

/** The size of an entry besides its bytes, so that the number of empty entries is limited too. */
export const entryOverhead = 128;

/** Caches bytes by key, up to `limit` bytes in total. The least recently used entry is removed first. */
export class ByteCache extends LruCache<string, Uint8Array> {
  /**
   * @param limit Bytes, 64 MiB by default; 0 caches nothing.
   * @param largest Bytes of the largest object worth it, by default a quarter: one object must not empty the cache.
   * @throws ClusterError `bad_options` for a limit that is no number from 0.
   */
  constructor(limit: number = 64 * MiB, largest: number = limit / 4) {
    if (!(limit >= 0)) throw badOptions(`The limit of a cache must be a non-negative number of bytes; got ${limit}.`);
    super(limit, largest + entryOverhead);
  }

  override set(key: string, bytes: Uint8Array): void {
    super.set(key, bytes, bytes.length + entryOverhead, ownBytes);
  }
}
