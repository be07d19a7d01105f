import { expect, it, vi } from 'vitest';
import { storageOn } from '../test/map-storage.ts';
import { BatchClient, BatchMeta, memoryCatalog } from './index.ts';

const gone = { code: 'gone' };

/** Two clients. `reader` has the cells of the first four rows in its cache. */
async function lab() {
  const storage = storageOn(new Map());
  const catalog = memoryCatalog();
  const call = vi.spyOn(catalog, 'call');
  const located = () => call.mock.calls.filter(([, ops]) => JSON.stringify(ops).includes('"locate"')).length;
  const options = { catalog, storage };
  const [reader, other] = [await BatchClient.open(options), await BatchClient.open(options)];
  const meta = await other.put({ x: [0, 1, 2, 3] });
  await reader.get(meta);
  return { reader, other, meta, storage, located };
}

it('Rows that a put has found gone are not read from the cache, and the others still are read', async () => {
  const { reader, other, meta } = await lab();
  const claim = await reader.claim(['x'], 4, { task: 't' });
  await other.clear([1]);
  await expect(claim?.put({ y: [0, 1, 2, 3] })).rejects.toMatchObject(gone);
  await expect(claim?.get()).rejects.toMatchObject(gone);
  await expect(reader.get(meta)).rejects.toMatchObject(gone);
  expect(await reader.get(BatchMeta.slice(meta, 2))).toEqual({ x: [2, 3] });
});

it('Rows that a get has found gone are not read from the cache', async () => {
  const { reader, other, meta } = await lab();
  const both = BatchMeta.concat([meta, await other.put({ x: [4] })]);
  await other.clear();
  await expect(reader.get(both)).rejects.toMatchObject(gone);
  await expect(reader.get(meta)).rejects.toMatchObject(gone);
});

it('Rows that a replay has found gone are not read from the cache', async () => {
  const { reader, other, meta } = await lab();
  await other.finish();
  const [stream, seen] = [reader.stream(['x'], { task: 't' }), [] as unknown[]];
  for await (const { columns } of stream) seen.push(columns['x']);
  await other.clear([0, 1, 2]);
  for await (const { columns } of stream.replay()) seen.push(columns['x']);
  expect(seen).toEqual([[0, 1, 2, 3], [3]]);
  await expect(reader.get(meta)).rejects.toMatchObject(gone);
});

it.each([
  ['claim', (batches: BatchClient) => batches.claim(['y'], 1, { task: 't' })],
  ['reserve', (batches: BatchClient) => batches.reserve(1)],
  ['put', (batches: BatchClient) => batches.put({ x: [4] })],
])('A partition that was removed while %s waited is not read from the cache', async (_, call) => {
  const { reader, other, meta } = await lab();
  await other.open({ rows: 4 });
  const waiting = call(reader).catch((error: unknown) => error);
  await new Promise(setImmediate);
  await other.removePartition('main');
  expect(await waiting).toMatchObject(gone);
  await expect(reader.get(meta)).rejects.toMatchObject(gone);
});

it('A client knows what it has cleared and replaced also after it has written a thousand other columns', async () => {
  const { reader, meta } = await lab();
  await reader.clear([0]);
  await reader.put({ x: [9] }, { rows: [3] });
  await reader.put(Object.fromEntries(Array.from({ length: 1_001 }, (_, n) => [`f${n}`, [n]])), { rows: [1] });
  await expect(reader.get(BatchMeta.slice(meta, 0, 1))).rejects.toMatchObject(gone);
  expect(await reader.get(BatchMeta.slice(meta, 3))).toEqual({ x: [9] });
});

it('The second half of a stage lacks the rows that its client has cleared meanwhile', async () => {
  const { reader } = await lab();
  await reader.open({ attempts: 1 });
  await reader.finish();
  const seen: unknown[] = [];
  const counts = await reader.stage('t', { reads: ['x'], onError: () => reader.clear([3]) }, ({ x = [] }) => {
    if (x[0] === 0) throw new Error('bad');
    seen.push(...x);
  });
  expect([seen, counts.done]).toEqual([[1, 2], 2]);
});

it.each([1, 4])('A stream that claims %i rows ahead gives them as its own client has left them', async (claimed) => {
  const { reader } = await lab();
  await reader.finish();
  const seen: unknown[] = [];
  for await (const { columns } of reader.stream(['x'], { task: 't', size: 1, claimed, prefetch: 3 })) {
    if (seen.push(columns['x']) > 1) continue;
    await new Promise(setImmediate);
    await reader.clear([1]);
    await reader.put({ x: [9] }, { rows: [3] });
  }
  expect(seen).toEqual([[0], [2], [9]]);
  expect((await reader.status()).partitions['main']?.tasks['t']).toMatchObject({ done: 3, claimed: 0 });
});

it('A stream gives the cells of a put that was on its way when the rows were claimed', async () => {
  const { reader, storage } = await lab();
  await reader.finish();
  const putMany = storage.putMany.bind(storage);
  let write!: () => void;
  const held = new Promise<void>((resolve) => (write = resolve));
  storage.putMany = (items) => held.then(() => putMany(items));
  const putting = reader.put({ x: [9] }, { rows: [3] });
  await new Promise(setImmediate);
  const seen: unknown[] = [];
  for await (const { columns } of reader.stream(['x'], { task: 't', size: 2, claimed: 4 })) {
    write();
    await putting;
    seen.push(...(columns['x'] ?? []));
  }
  expect(seen).toEqual([0, 1, 2, 9]);
});

it.each([1, 2])('A replay in parts of %i has a row once that the loop has skipped and got later', async (size) => {
  const { reader } = await lab();
  await reader.finish();
  const stream = reader.stream(['x'], { task: 't', size, claimed: 4 });
  const [seen, again]: [unknown[], unknown[]] = [[], []];
  for await (const { columns } of stream) {
    seen.push(...(columns['x'] ?? []));
    if (seen.length === size) await reader.clear([2], ['x']);
    if (seen.at(-1) === 3) await reader.put({ x: [9] }, { rows: [2] });
  }
  for await (const { columns } of stream.replay()) again.push(...(columns['x'] ?? []));
  expect(seen).toEqual([0, 1, 3, 9]);
  expect(again).toEqual(seen);
});

it('Changes before a list or a claim cost its get no call of the catalog', async () => {
  const { reader, meta, located } = await lab();
  await reader.put(Object.fromEntries(Array.from({ length: 1_001 }, (_, n) => [`f${n}`, [0, 0]])), { rows: [0, 3] });
  await reader.clear(undefined, ['f0']);
  const [listed, claim] = [await reader.list(['x']), await reader.claim(['x'], 4, { task: 't' })];
  const before = located();
  await Promise.all([reader.get(listed), claim?.get()]);
  expect(located()).toBe(before);
  await reader.put({ x: [9] }, { rows: BatchMeta.slice(meta, 0, 1) });
  expect([await reader.get(listed), await claim?.get()]).toEqual([{ x: [9, 1, 2, 3] }, { x: [9, 1, 2, 3] }]);
});

it('A stream reads no part again for changes to the rows between its own', async () => {
  const { reader, located } = await lab();
  await reader.finish();
  const sampler = { choose: () => ({ shares: [[0, 3, 1, 2]] }) };
  const counts: number[] = [];
  for await (const { meta } of reader.stream(['x'], { task: 't', size: 2, claimed: 4, prefetch: 0, sampler })) {
    counts.push(located());
    await reader.put({ x: [7, 7] }, { rows: meta });
  }
  expect(counts).toEqual([counts[0], counts[0]]);
});
