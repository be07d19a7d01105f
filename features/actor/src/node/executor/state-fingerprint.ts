// Detects whether a call has changed an actor's state, by recording the contents of its objects before. For
// `ApplyCheck`.

import { types } from 'node:util';

/** A placeholder for a getter's value. Calling the getter could change something. */
const computed = Symbol('computed');

/** Records the contents of a state's objects, to detect later whether any has changed. It copies no object. */
export class StateFingerprint {
  readonly state: unknown;
  /** Number of values in it. */
  readonly size: number = 0;
  /** False: the state has more values than were allowed, and the deepest ones are missing. */
  readonly isWhole: boolean = true;
  readonly #contents: Map<object, readonly unknown[]> = new Map();

  constructor(state: unknown, maxValues: number) {
    this.state = state;
    const found = new Set<object>(isObject(state) ? [state] : []);
    for (const object of found) {
      const content = contentOf(object, maxValues - this.size);
      if (content === undefined) {
        this.isWhole = false;
        return;
      }
      this.size += 1 + content.length;
      this.#contents.set(object, content);
      for (const value of content) if (isObject(value)) found.add(value);
    }
  }

  /** Whether this was a part of the state. */
  has(object: object): boolean {
    return this.#contents.has(object);
  }

  /** Whether nothing that it recorded has changed. */
  get isCurrent(): boolean {
    for (const [object, before] of this.#contents) {
      const now = contentOf(object, before.length);
      if (now?.length !== before.length || now.some((value, at) => !Object.is(value, before[at]))) return false;
    }
    return true;
  }
}

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

/** Undefined: it has more than `max` values. */
function contentOf(object: object, max: number): readonly unknown[] | undefined {
  if (types.isDate(object)) return [object.getTime()];
  if (object instanceof ArrayBuffer) return object.byteLength > max ? undefined : [...new Uint8Array(object)];
  if (ArrayBuffer.isView(object))
    return object.byteLength > max
      ? undefined
      : [...new Uint8Array(object.buffer, object.byteOffset, object.byteLength)];
  if (Array.isArray(object)) return object.length > max ? undefined : Array.from<unknown>(object);
  if (object instanceof Set) return object.size > max ? undefined : [...(object as Set<unknown>)];
  if (object instanceof Map) return 2 * object.size > max ? undefined : [...object.keys(), ...object.values()];
  const keys = Object.keys(object);
  if (2 * keys.length > max) return undefined;
  const content: unknown[] = [...keys];
  for (const key of keys) {
    const field = Object.getOwnPropertyDescriptor(object, key);
    content.push(field !== undefined && 'value' in field ? field.value : computed);
  }
  return content;
}
