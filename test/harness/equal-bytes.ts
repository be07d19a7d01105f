// Loaded once in each process that runs tests.
import { expect } from 'vitest';

/** vitest takes seconds to compare a megabyte. Bytes that differ are left to it, so that it shows the difference. */
function haveSameBytes(a: unknown, b: unknown): true | undefined {
  const areAlike = a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor;
  return (areAlike && Buffer.compare(a, b) === 0) || undefined;
}

expect.addEqualityTesters([haveSameBytes]);
