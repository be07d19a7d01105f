import type { ValueCodec } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import { readStored } from '../agent/journal/state-version.ts';
import { sortOf } from './state-objects.ts';
import { isObject } from './state-picture.ts';

/** A packed NaN, with either sign. */
const packedNaNs = ['cb7ff8', 'cbfff8'].map((hex) => Buffer.from(hex, 'hex'));

/**
 * The path of a field that is NaN in the packed state `after`, and that `before` lacks. That happens when a release adds a field to `init`
 * alone. A state without NaN is not unpacked.
 */
export function addedNaN(codec: ValueCodec, before: Uint8Array, after: Uint8Array): string | undefined {
  const bytes = Buffer.from(after.buffer, after.byteOffset, after.length);
  if (before.length === 0 || !packedNaNs.some((nan) => bytes.includes(nan))) return undefined;
  const unpack = (stored: Uint8Array): unknown => codec.unpack(readStored(stored).packed);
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

export function lackedField(path: string): ClusterError {
  const text = `${path} cannot be saved: it is NaN, and the stored state lacked that field, since init is only for new actors. Give it a default where it is read, as in (state.points ?? 0) + 1, or raise "version" and use "migrate".`;
  return new ClusterError('not_serializable', text, { detail: path });
}

/** The records that are watched, and the fields of each. One with more is a dictionary. */
const maxRecords = 16;
const maxFields = 64;

/** The same check for a kind with events, whose snapshot may lack a field. It looks only at the small records nearest to the root. */
export class RestoredFields {
  readonly #known: Map<object, { readonly path: string; readonly names: ReadonlySet<string> }> = new Map();

  constructor(state: unknown) {
    const found: [unknown, string][] = [[state, 'state']];
    for (const [value, path] of found) {
      if (!isObject(value) || !['record', 'instance'].includes(sortOf(value))) continue;
      const fields = Object.entries(value).filter(([, field]) => field !== undefined);
      if (fields.length > maxFields) continue;
      this.#known.set(value, { path, names: new Set(fields.map(([name]) => name)) });
      if (this.#known.size === maxRecords || found.length > maxRecords * maxFields) break;
      for (const [name, field] of fields) found.push([field, `${path}.${name}`]);
    }
  }

  /** @throws ClusterError `not_serializable` */
  check(): void {
    for (const [record, { path, names }] of this.#known) {
      const fields = Object.entries(record);
      if (fields.length > maxFields) this.#known.delete(record);
      for (const [name, value] of fields)
        if (Number.isNaN(value) && !names.has(name)) throw lackedField(`${path}.${name}`);
    }
  }
}
