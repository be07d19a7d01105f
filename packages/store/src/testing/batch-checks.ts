import assert from 'node:assert/strict';
import type { Reply } from '../connector.ts';
import type { Check } from './owned.ts';
import { pattern, same } from './pattern.ts';

/** The part of `connectorSuite` that tests `putBatch` and `getBatch`. */
export function batchChecks(check: Check, largest: number): void {
  check('stores a batch in order, with a reply for each object', async (connector) => {
    const objects = [10, 0, 70_000, 20].map(pattern);
    const keys = (await connector.putBatch(objects)).map(valueOf);
    assert.equal(new Set(keys).size, 4);
    const found = (await connector.getBatch(keys)).map(valueOf);
    assert.deepEqual(
      found.map((bytes, at) => same(bytes, objects[at] ?? pattern(1))),
      [true, true, true, true],
    );
  });
  check('returns undefined for missing objects of a batch', async (connector) => {
    const keys = (await connector.putBatch([10, 20, 30].map(pattern))).map(valueOf);
    await connector.evict(keys[1] ?? '');
    const found = (await connector.getBatch([...keys, 'nothing-here', keys[0] ?? ''])).map(valueOf);
    assert.deepEqual(
      found.map((bytes) => bytes?.length),
      [10, undefined, 30, undefined, 10],
    );
  });
  check('accepts an empty batch', async (connector) => {
    assert.deepEqual(await connector.putBatch([]), []);
    assert.deepEqual(await connector.getBatch([]), []);
  });
  check(`accepts a batch of ${largest}`, async (connector) => {
    const objects = Array.from({ length: largest }, (_, n) => pattern(n % 90));
    const unhurried = { timeout: 60_000 };
    const keys = (await connector.putBatch(objects, unhurried)).map(valueOf);
    const found = (await connector.getBatch(keys, unhurried)).map(valueOf);
    assert.ok(found.every((bytes, at) => same(bytes, objects[at] ?? pattern(1))));
  });
}

/** @throws the error of a reply */
export function valueOf<T>(reply: Reply<T>): T {
  if (reply.ok) return reply.value;
  throw reply.error;
}
