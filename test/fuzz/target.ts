import assert from 'node:assert/strict';
import fc from 'fast-check';

/** A decoder, and what must hold for it. */
export interface Target {
  /** Valid inputs to begin with. */
  seeds(seed: number): readonly (Uint8Array | string)[] | Promise<readonly Uint8Array[]>;
  /** Throws for a finding. */
  check(input: Buffer): unknown;
}

export type Targets = Readonly<Record<string, Target>>;

export const rejected: unique symbol = Symbol('rejected');

/** What `decode` returns, or `rejected` if it throws its documented error. Any other error is a finding. */
export function attempt<T>(
  documented: abstract new (...args: never[]) => object,
  decode: () => T,
): T | typeof rejected {
  try {
    return decode();
  } catch (error) {
    if (error instanceof documented) return rejected;
    throw error;
  }
}

export function samples<T>(arbitrary: fc.Arbitrary<T>, seed: number, numRuns = 200): T[] {
  return fc.sample(arbitrary, { seed, numRuns });
}

/** Compares values with the order of their keys. Invalid dates are equal, and so are all kinds of bytes. */
export function same(actual: unknown, expected: unknown, finding: string): void {
  assert.deepStrictEqual(comparable(actual), comparable(expected), finding);
}

function comparable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(comparable);
  if (value instanceof Uint8Array) return { bytes: Buffer.from(value).toString('latin1') };
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return value;
  if (value instanceof Date) return { time: value.getTime() };
  if (value instanceof Map || value instanceof Set) return { [value.constructor.name]: comparable([...value]) };
  if (value instanceof Error) return { error: value.name, message: value.message };
  assert.equal(Object.getPrototypeOf(value), Object.prototype, 'an object has another prototype');
  return { fields: comparable(Object.entries(value)) };
}

/** The input in chunks, as a socket might deliver it. Each is only valid until the next one. */
export function* chunks(input: Buffer): Generator<Buffer> {
  for (let at = 0; at < input.length;) {
    const chunk = Buffer.from(input.subarray(at, (at += 1 + ((input[at]! + at) % 23))));
    yield chunk;
    chunk.fill(0xee);
  }
}
