// How `Walk` checks and copies objects of built-in classes (Date, Map, Set, binaries and typed arrays) before they are
// packed. A "form" is the copy function of one class.

import { BIG_BYTES, HEAVY, escapeKey, mapWeight, MARK, needsEscape } from './wire.ts';
import { Realms } from './realms.ts';
import { MapKey } from './refusal.ts';
import type { Step } from './refusal.ts';

export type View = Pick<ArrayBufferView, 'buffer' | 'byteLength'>;

/** The methods of `Walk` that a form calls. They are documented there. */
interface FormWalk {
  special: boolean;
  escapes: boolean;
  attaches: boolean;
  readonly attachments: object | undefined;
  plain(value: unknown): boolean;
  convert(value: unknown, step: Step, depth: number): unknown;
  weigh(items: number, bytes: number, depth: number): void;
  share(view: View, depth: number): boolean;
  mapKey(key: unknown, depth: number): void;
  refuse(why: string, step: Step | undefined, depth: number): never;
}

/** Copies an object of a built-in class. `depth`: its nesting depth. */
export type Form = (walk: FormWalk, value: never, depth: number) => unknown;

/**
 * Snapshots share binaries of at least this size in bytes, and pack them alone. Smaller ones are copied, because larger
 * batches save their receivers more than the copy costs.
 */
export const SHARED_BYTES = 32_768;

/**
 * How objects with exactly this prototype are sent. All other classes are rejected, except plain objects, refs and
 * errors.
 */
export const forms: ReadonlyMap<object, Form> = new Map<object, Form>([
  [Date.prototype, (_walk, value: Date) => new Date(Date.prototype.getTime.call(value))],
  [Map.prototype, mapForm],
  [Set.prototype, setForm],
  [Buffer.prototype, bytesForm],
  [Uint8Array.prototype, uint8Form],
  [ArrayBuffer.prototype, bufferForm],
  ...[Int8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array].map(typedForm),
  ...[Float32Array, Float64Array, BigInt64Array, BigUint64Array].map(typedForm),
]);

/** The prototypes that are recognised when they come from another realm. */
export const realms: Realms = new Realms([Object.prototype, Array.prototype, ...forms.keys()]);

/** Whether a bigint fits into 64 bits. V8 hashes only 64 bits, so larger ones could be made to collide. */
export function isInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value || BigInt.asUintN(64, value) === value;
}

export function fitsBig(value: bigint): boolean {
  return BigInt.asIntN(8 * BIG_BYTES, value) === value;
}

function mapForm(walk: FormWalk, value: Map<unknown, unknown>, depth: number): Map<unknown, unknown> {
  const entries: [unknown, unknown][] = [];
  // Ignores a `forEach` of the object itself.
  Map.prototype.forEach.call(value, (item, key) => void entries.push([key, item]));
  const tree = new Map<unknown, unknown>();
  if (entries.some(([key]) => needsEscape(key))) {
    walk.escapes = true;
    tree.set(MARK, 'map');
  }
  walk.weigh(mapWeight(tree.size + entries.length), 0, depth);
  const first = entries[0]?.[0];
  const escaped = tree.size > 0 || (typeof first === 'string' && first.startsWith(MARK));
  if (escaped) walk.special = true;
  for (const [key, item] of entries) {
    walk.mapKey(key, depth);
    tree.set(escaped ? escapeKey(key) : key, walk.plain(item) ? item : walk.convert(item, new MapKey(key), depth));
  }
  return tree;
}

function setForm(walk: FormWalk, value: Set<unknown>, depth: number): Set<unknown> {
  const items: unknown[] = [];
  Set.prototype.forEach.call(value, (item) => void items.push(item));
  walk.weigh(HEAVY - 1 + items.length, 0, depth);
  const tree = new Set<unknown>();
  for (const [index, item] of items.entries()) {
    if (typeof item === 'bigint' && !isInt64(item)) walk.refuse('a bigint in a Set has at most 64 bits', index, depth);
    tree.add(walk.plain(item) ? item : walk.convert(item, index, depth));
  }
  return tree;
}

function bytesForm(walk: FormWalk, value: Uint8Array, depth: number): Buffer {
  walk.weigh(HEAVY - 1, value.byteLength, depth);
  const view = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return walk.share(view, depth) ? view : Buffer.from(view);
}

function uint8Form(walk: FormWalk, value: Uint8Array, depth: number): Uint8Array {
  const bytes = bytesForm(walk, value, depth);
  if (walk.attachments === undefined) return bytes;
  walk.attaches = true;
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}

function bufferForm(walk: FormWalk, value: ArrayBuffer, depth: number): ArrayBuffer {
  walk.weigh(HEAVY - 1, value.byteLength, depth);
  // The object's own `slice` would create a buffer of its realm.
  return new Uint8Array(value).slice().buffer;
}

interface Typed {
  readonly buffer: ArrayBufferLike;
  readonly byteOffset: number;
  readonly byteLength: number;
  readonly length: number;
}

type TypedClass = { readonly prototype: object } & (new (from: never, offset?: number, length?: number) => Typed);

function typedForm(made: TypedClass): [object, Form] {
  const form = (walk: FormWalk, value: Typed, depth: number): Typed => {
    walk.weigh(HEAVY - 1, value.byteLength, depth);
    // Always a new view, because the encoder uses `constructor`, which an object may override.
    return walk.share(value, depth)
      ? new made(value.buffer as never, value.byteOffset, value.length)
      : new made(value as never);
  };
  return [made.prototype, form];
}
