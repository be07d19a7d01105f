import type { ValueCodec } from '@muster/rexi';
import { readVersion } from '../agent/journal/state-version.ts';

/** A packed NaN, with either sign. */
const packedNaNs = ['cb7ff8', 'cbfff8'].map((hex) => Buffer.from(hex, 'hex'));

/**
 * The path of a field that is NaN in the packed state `after`, and that `before` lacks. That happens when a release adds a field to `init`
 * alone. A state without NaN is not unpacked.
 */
export function addedNaN(codec: ValueCodec, before: Uint8Array, after: Uint8Array): string | undefined {
  const bytes = Buffer.from(after.buffer, after.byteOffset, after.length);
  if (before.length === 0 || !packedNaNs.some((nan) => bytes.includes(nan))) return undefined;
  const unpack = (stored: Uint8Array): unknown => codec.unpack(readVersion(stored).packed);
  return search(unpack(before), unpack(after), 'state');
}

function search(before: unknown, after: unknown, path: string): string | undefined {
  if (before === undefined) return Number.isNaN(after) ? path : undefined;
  const known = fieldsOf(before);
  for (const [key, value] of fieldsOf(after)) {
    // A new element of a list is no field.
    if (Array.isArray(after) && !known.has(key)) break;
    const found = search(known.get(key), value, `${path}.${String(key)}`);
    if (found !== undefined) return found;
  }
  return undefined;
}

function fieldsOf(value: unknown): ReadonlyMap<unknown, unknown> {
  if (value instanceof Map) return value;
  return new Map(typeof value === 'object' && !ArrayBuffer.isView(value) ? Object.entries(value ?? {}) : []);
}
