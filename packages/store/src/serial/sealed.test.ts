import { expect, it } from 'vitest';
import { MemoryConnector } from '../connectors/memory.ts';
import { Store } from '../store.ts';
import { pattern } from '../testing/pattern.ts';

function setup(durable = true) {
  const connector = new MemoryConnector();
  Object.defineProperty(connector, 'capabilities', { value: { ...connector.capabilities, durable } });
  return { connector, store: new Store({ name: 'it', connector, cacheBytes: 0 }) };
}

const values = ['a line of text', new Float64Array(10).fill(1.5), { n: 1 }, [1, 2, 3]];

it('Values in a durable store contain their length and checksum, and damaged ones are rejected', async () => {
  const { connector, store } = setup();
  for (const value of values) {
    const ref = await store.put(value);
    expect(await ref.get()).toEqual(value);
    const bytes = (await connector.get(ref.key)) ?? pattern(0);
    const changed = Buffer.from(bytes);
    changed[changed.length - 1] = (changed.at(-1) ?? 0) ^ 1;
    for (const damaged of [bytes.subarray(0, -1), bytes.subarray(0, 12), changed]) {
      const key = await connector.put(damaged);
      await expect(store.get(key)).rejects.toMatchObject({ code: 'corrupt' });
    }
  }
});

it('Raw bytes stay raw in a durable store', async () => {
  const { connector, store } = setup();
  const raw = await store.put(pattern(100));
  expect(await connector.get(raw.key)).toEqual(pattern(100));
});

it('A store in memory writes no checksums, and a durable store reads values that have none', async () => {
  const inMemory = setup(false);
  const durable = setup();
  for (const value of values) {
    const bytes = await inMemory.connector.get((await inMemory.store.put(value)).key);
    expect(bytes?.[3]).toBe(1);
    const key = await durable.connector.put(bytes ?? pattern(0));
    expect(await durable.store.get(key)).toEqual(value);
  }
});
