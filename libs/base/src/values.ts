// Small helpers for values: a Buffer view, a call that may throw, and a JSON round-trip test.
import { isDeepStrictEqual } from 'node:util';

/** The same memory as a Buffer. */
export function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

/** The result of `work`, or undefined if it throws. */
export function orUndefined<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** Whether JSON gives the same value back. It refuses some values, such as a bigint. */
export function survivesJson(value: unknown): boolean {
  return orUndefined(() => isDeepStrictEqual(JSON.parse(JSON.stringify(value)), value)) ?? false;
}
