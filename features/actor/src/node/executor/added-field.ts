// Detects a common mistake after a deployment: `init` has got a new field, a stored state lacks it, and arithmetic
// turns it into NaN. Such a value is refused or removed before it is saved.

import type { ValueCodec } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { LoadedJob } from '@muster/worker/extension';
import { readStored } from '../agent/journal/state-version.ts';
import { sortOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

/** A packed NaN, with either sign. */
const packedNaNs = ['cb7ff8', 'cbfff8'].map((hex) => Buffer.from(hex, 'hex'));

/**
 * Detects a field that a release has added to `init` but that stored states lack. Returns the path of a field that is
 * NaN in the packed state `after`, and missing in `before`. A state without NaN is not unpacked.
 */
export function addedNaN(codec: ValueCodec, before: Uint8Array, after: Uint8Array): string | undefined {
  return withoutAddedNaN(codec, before, after)?.path;
}

/**
 * Like `addedNaN`, and also returns `after` unpacked without all such fields. Entries of a Map stay, since they may be
 * intended.
 */
export function withoutAddedNaN(
  codec: ValueCodec,
  before: Uint8Array,
  after: Uint8Array,
): { readonly path: string; readonly value: unknown } | undefined {
  const bytes = Buffer.from(after.buffer, after.byteOffset, after.length);
  if (before.length === 0 || !packedNaNs.some((nan) => bytes.includes(nan))) return undefined;
  const unpack = (stored: Uint8Array): unknown => codec.unpack(readStored(stored).packed);
  const value = unpack(after);
  const [path] = [...removeAdded(unpack(before), value, 'state')];
  return path === undefined ? undefined : { path, value };
}

function* removeAdded(before: unknown, after: unknown, path: string): Generator<string> {
  const known = fieldsOf(before);
  for (const [key, value] of fieldsOf(after)) {
    // A new element of a list is no field.
    if (Array.isArray(after) && !known.has(key)) break;
    const inner = `${path}.${String(key)}`;
    if (known.get(key) !== undefined) yield* removeAdded(known.get(key), value, inner);
    else if (Number.isNaN(value)) {
      if (!(after instanceof Map)) Reflect.deleteProperty(after as object, key as string);
      yield inner;
    }
  }
}

function fieldsOf(value: unknown): ReadonlyMap<unknown, unknown> {
  if (value instanceof Map) return value;
  return new Map(typeof value === 'object' && !ArrayBuffer.isView(value) ? Object.entries(value ?? {}) : []);
}

/** The error for a field that became NaN because the stored state lacked it. */
export function lackedField(path: string): ClusterError {
  const text = `${path} cannot be saved: it is NaN, and the stored state lacked that field, since init is only for new actors. Give it a default where it is read, as in (state.points ?? 0) + 1, or raise "version" and use "migrate".`;
  return new ClusterError('not_serializable', text, { detail: path });
}

/** Like `lackedField`, for an actor that has begun with `init`, so that no older state is the cause. */
export function fieldWithoutFirstValue(path: string): ClusterError {
  const text = `${path} cannot be saved: it is NaN, and had no value before, as after undefined + 1. Give the field a first value, for example in init. Then it may become NaN too.`;
  return new ClusterError('not_serializable', text, { detail: path });
}

/** The records that are watched, and the fields of each. One with more is a dictionary. */
const maxRecords = 16;
const maxFields = 64;

/**
 * Detects such NaN fields in a state that was restored from a snapshot, for a plain kind or one with events. It checks
 * only the small records nearest to the root.
 */
export class RestoredFields {
  readonly #known: Map<object, { readonly path: string; readonly names: ReadonlySet<string> }> = new Map();

  constructor(state: unknown) {
    const found: [unknown, string][] = [[state, 'state']];
    for (const [value, path] of found) {
      if (!isObject(value) || !['record', 'instance'].includes(sortOf(value))) continue;
      const fields = dataOf(value).filter(([, field]) => field !== undefined);
      if (fields.length > maxFields) continue;
      this.#known.set(value, { path, names: new Set(fields.map(([name]) => name)) });
      if (this.#known.size === maxRecords || found.length > maxRecords * maxFields) break;
      for (const [name, field] of fields) found.push([field, `${path}.${name}`]);
    }
  }

  /** @throws ClusterError `not_serializable` */
  check(): void {
    for (const { path } of this.#added()) throw lackedField(path);
  }

  /** Removes such fields, so that the state lacks them as before. Returns the path of the first. */
  undo(): string | undefined {
    const added = [...this.#added()];
    for (const { record, name } of added) Reflect.deleteProperty(record, name);
    return added[0]?.path;
  }

  *#added(): Generator<{ readonly record: object; readonly name: string; readonly path: string }> {
    for (const [record, { path, names }] of this.#known) {
      const fields = Object.keys(record);
      if (fields.length > maxFields) this.#known.delete(record);
      for (const name of fields)
        if (!names.has(name) && Number.isNaN(valueOf(record, name))) yield { record, name, path: `${path}.${name}` };
    }
  }
}

function dataOf(record: object): [string, unknown][] {
  return Object.keys(record).map((name) => [name, valueOf(record, name)]);
}

/** Reads a field without calling a getter, which may throw or have effects. */
function valueOf(record: object, name: string): unknown {
  return Object.getOwnPropertyDescriptor(record, name)?.value;
}

/** Calls `ended` when the handler has ended, however it does. */
export function followedBy(
  ended: (ctx: object) => void,
  run: LoadedJob['run'],
  { stream }: LoadedJob,
): LoadedJob['run'] {
  if (stream)
    return async function* (args, ctx) {
      try {
        return yield* run(args, ctx) as AsyncGenerator;
      } finally {
        ended(ctx);
      }
    };
  return async (args, ctx) => {
    try {
      return await run(args, ctx);
    } finally {
      ended(ctx);
    }
  };
}
