import { types } from 'node:util';
import { isObject, warn } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';

const warned = new Set<string>();

/** A generator has yielded nothing. No caller gets what it has returned, so rows in there would be missing in silence. */
export function warnOfReturnedRows(job: string, packed: Uint8Array, codec: ValueCodec): void {
  if (warned.has(job)) return;
  const value = codec.large().unpack(packed);
  // Drivers of databases return a list, or a result that has one.
  const rows = isObject(value) && 'rows' in value ? value.rows : value;
  const count =
    Array.isArray(rows) || types.isTypedArray(rows)
      ? rows.length
      : types.isSet(rows) || types.isMap(rows)
        ? rows.size
        : 0;
  if (count === 0) return;
  warned.add(job);
  warn(
    `The generator "${job}" has returned ${count} rows and yielded none, so its answer is empty. Use yield* instead of return.`,
  );
}
