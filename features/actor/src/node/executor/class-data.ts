/**
 * Converts class instances to plain data and back. In a saved first state, an instance is a record of its public fields
 * with the name of its class.
 */
import { emptyLike, entriesOf, refill, sortOf } from './state-objects.ts';
import { isObject } from './state-fingerprint.ts';

/** The key under which a record holds its class name. User code does not use such a key. */
export const classKey = '\0class';

export function classOf(instance: object): string {
  return String((instance.constructor as { name?: unknown } | undefined)?.name);
}

/** The public fields of an instance, without the `constructor` that some libraries put there. */
export function fieldsOf(instance: object): [string, unknown][] {
  return Object.entries(instance).filter(([name]) => name !== 'constructor');
}

/** A copy with records in place of instances. `copies` keeps two paths to one object. */
export function withoutClasses(value: unknown, copies: Map<object, object> = new Map()): unknown {
  if (!isObject(value)) return value;
  const known = copies.get(value);
  if (known !== undefined) return known;
  const isInstance = sortOf(value) === 'instance';
  const copy = isInstance ? {} : emptyLike(value);
  if (copy === undefined) return value;
  copies.set(value, copy);
  const entries = isInstance ? [...fieldsOf(value), [classKey, classOf(value)] as const] : entriesOf(value);
  refill(
    copy,
    entries.map(([key, child]) => [key, withoutClasses(child, copies)]),
  );
  return copy;
}

/** Makes a saved record an instance like `model`, with the model's members that are not saved. */
export function giveClass(saved: object, model: object): void {
  Object.setPrototypeOf(saved, Object.getPrototypeOf(model) as object);
  for (const key of Reflect.ownKeys(model)) {
    const field = Object.getOwnPropertyDescriptor(model, key) ?? {};
    const isSaved = field.enumerable === true && typeof key === 'string' && key !== 'constructor';
    if (!isSaved) Object.defineProperty(saved, key, field);
  }
}
