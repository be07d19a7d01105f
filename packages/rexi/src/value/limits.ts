// The limits on depth, size and item count of packed values, and the error text for exceeding them.

import { defaults, largeMessage } from '../constants.ts';

/** Limits of a packed value or batch of rows. Both ends check them; the sender reports the path. */
export interface ValueLimits {
  /** Maximum nesting. A batch may have one more level, the batch itself. */
  readonly depth: number;
  /** Maximum number of values and Map keys. A Map, Set or binary counts as `HEAVY` (see wire.ts). */
  readonly items: number;
  /**
   * Maximum number of entries of all Maps and Sets together, checked by the reader. V8 hashes numbers without a seed,
   * so a Set of 50,000 crafted numbers takes seconds to build. Readers that must not block allow few entries, or none.
   * Default: unlimited.
   */
  readonly entries?: number;
  /** Maximum length of a key, in UTF-8 bytes. */
  readonly keyBytes: number;
  /** Maximum total size in bytes. The limit also stops values that repeat a shared string, before they are written. */
  readonly bytes: number;
}

export const valueLimits: ValueLimits = {
  depth: defaults.depth,
  items: defaults.items,
  keyBytes: defaults.keyBytes,
  // Leaves room for the other fields of the message.
  bytes: defaults.message - 65_536,
};

/** The limits of arguments and results, which are those of the objects of a node. */
export const largeLimits: ValueLimits = { ...valueLimits, items: 2 ** 26, bytes: largeMessage - 65_536 };

/** The limits of builds without the capability `deep-values`. */
export const shallowLimits: Pick<ValueLimits, 'depth' | 'keyBytes'> = { depth: 32, keyBytes: 256 };

/** Says which limit a value exceeds, and what its sender can do. */
export function excess(limits: ValueLimits, unit: 'bytes' | 'items'): string {
  const text = `more than ${limits[unit]} ${unit}`;
  if (limits.bytes === valueLimits.bytes) return `${text}; split it, or store it and send its reference`;
  // Omit the advice for smaller limits, which are internal, and for larger ones, which belong to such stores.
  if (limits.bytes < 2 ** 20 || limits.bytes > largeLimits.bytes) return text;
  return `${text}; split it, or keep it in a file or a store of your own (openStore) and send its path or reference`;
}
