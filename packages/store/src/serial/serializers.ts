// The registry of custom serializers, with which users store values of their own classes.

import { badOptions } from '@muster/base';

/** Encodes and decodes one kind of value. Readers must know it by the same name. Never evaluate decoded data. */
export interface Serializer<T = unknown> {
  /** Whether it supports this value. It is called for every stored value, so it should be fast. */
  accepts(value: unknown): value is T;
  encode(value: T): Uint8Array;
  /** Gets a view of shared memory. A value that keeps the view must not change it. */
  decode(bytes: Uint8Array): T;
}

const byName = new Map<string, Serializer>();
const nameForm = /^[A-Za-z0-9_.-]{1,64}$/;

/**
 * Registers a serializer for all stores of this process. Processes that read its objects must register it too.
 * @throws ClusterError `bad_options` for a name that is taken or is not 1 to 64 letters, digits, `_`, `.` and `-`.
 */
export function registerSerializer<T>(name: string, serializer: Serializer<T>): void {
  if (!nameForm.test(name))
    throw badOptions(`The name of a serializer must have 1 to 64 letters, digits, _, . and -; got "${name}".`);
  if (byName.has(name)) throw badOptions(`The serializer "${name}" is registered already.`);
  byName.set(name, serializer);
}

/** An unknown name is not an error. */
export function unregisterSerializer(name: string): void {
  byName.delete(name);
}

export function findSerializer(name: string): Serializer | undefined {
  return byName.get(name);
}

/** The first registered serializer that accepts the value. */
export function serializerFor(value: unknown): { readonly name: string; readonly serializer: Serializer } | undefined {
  for (const [name, serializer] of byName) if (serializer.accepts(value)) return { name, serializer };
  return undefined;
}
