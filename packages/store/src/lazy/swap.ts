// Replaces the object references inside a decoded value, e.g. by their fetched values or by lazy placeholders.

import { isObjectRef, type ObjectRef } from '../object-ref.ts';

/**
 * Replaces each reference in plain objects, arrays, Maps and Sets. The value is changed in place, because it was
 * decoded for this caller. It can be a reference itself.
 */
export function swapRefs(value: unknown, swap: (ref: ObjectRef) => unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (isObjectRef(value)) return swap(value);
  if (Array.isArray(value)) {
    for (const [at, each] of value.entries()) value[at] = swapRefs(each, swap);
  } else if (value instanceof Map) {
    for (const [key, each] of value) value.set(key, swapRefs(each, swap));
  } else if (value instanceof Set) {
    const all = [...(value as Set<unknown>)];
    value.clear();
    for (const each of all) value.add(swapRefs(each, swap));
  } else if (Object.getPrototypeOf(value) === Object.prototype) {
    const fields = value as Record<string, unknown>;
    for (const [name, each] of Object.entries(fields)) fields[name] = swapRefs(each, swap);
  }
  return value;
}

/** Replaces each reference in a value by its object, all fetched in parallel. @throws StoreError the first error */
export async function resolveRefs(value: unknown, get: (ref: ObjectRef) => Promise<unknown>): Promise<unknown> {
  const found = new Map<string, Promise<unknown>>();
  const keep = (ref: ObjectRef): ObjectRef => {
    if (!found.has(ref.key)) found.set(ref.key, get(ref));
    return ref;
  };
  swapRefs(value, keep);
  const keys = [...found.keys()];
  const values = await Promise.all(found.values());
  const byKey = new Map(keys.map((key, at) => [key, values[at]]));
  return swapRefs(value, ({ key }) => byKey.get(key));
}
