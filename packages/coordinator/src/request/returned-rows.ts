import { isObject, warn } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';

const warned = new Set<string>();

/** A generator has yielded nothing. No caller gets what it has returned, so rows in there would be missing in silence. */
export function warnOfReturnedRows(job: string, packed: Uint8Array, codec: ValueCodec): void {
  if (warned.has(job)) return;
  const value = codec.large().unpack(packed);
  // Drivers of databases return a list, or a result that has one.
  const rows = isObject(value) && 'rows' in value ? value.rows : value;
  if (!Array.isArray(rows) || rows.length === 0) return;
  warned.add(job);
  warn(
    `The generator "${job}" has returned ${rows.length} rows and yielded none, so its answer is empty. Use yield* instead of return.`,
  );
}
