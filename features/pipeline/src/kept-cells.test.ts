import { virtualClock } from '@muster/rexi/testing';
import * as arrow from 'apache-arrow';
import { expect, it } from 'vitest';
import { BatchClient, BatchMeta, fromArrow, memoryCatalog, toArrow } from './index.ts';
import { SpreadBlocks } from './storage/spread-blocks.ts';
import type { BlockStore, CatalogHandle } from './index.ts';

/** A storage that can be down. `beforePut` runs once. */
function place() {
  const objects = new Map<string, Uint8Array>();
  const state: { isDown: boolean; beforePut?: (() => Promise<unknown>) | undefined } = { isDown: false };
  const each = <T, R>(items: readonly T[], work: (item: T) => R) =>
    state.isDown
      ? Promise.reject(new Error('it is down'))
      : Promise.resolve(items.map((item) => ({ ok: true, value: work(item) }) as const));
  const storage: BlockStore = {
    async putMany(items) {
      const { beforePut } = state;
      state.beforePut = undefined;
      await beforePut?.();
      return each(items, ({ name, bytes }) => void objects.set(name, bytes));
    },
    getMany: (items) => each(items, ({ name }) => objects.get(name)),
    deleteMany: (items) => each(items, ({ name }) => void objects.delete(name)),
    close: () => Promise.resolve(),
  };
  return { objects, state, storage };
}

const numbers = Array.from({ length: 60 }, (_, n) => n);
const alone = (storage: BlockStore = place().storage) => BatchClient.open({ catalog: memoryCatalog(), storage });
const fill = (batches: BatchClient) => Promise.all(numbers.map((n) => batches.put({ n: [n] })));
const all = async (batches: BatchClient) => (await batches.get(await batches.list(['n'])))['n'];

function lab(catalog: CatalogHandle = memoryCatalog()) {
  const units = { a: place(), b: place(), c: place() };
  const open = (name: string): BlockStore => units[name as 'a'].storage;
  const client = () =>
    BatchClient.open({ catalog, storage: new SpreadBlocks({ units: { a: open('a'), b: open('b') }, open }) });
  return { units, client, read: async () => all(await client()) };
}

async function saved(): Promise<BlockStore> {
  const [{ storage }, batches] = [place(), await alone()];
  await fill(batches);
  await batches.checkpoint(storage, 'one');
  return storage;
}

it('settle keeps the cells of a unit that is named twice, or has two names', async () => {
  const { client, read } = lab();
  await fill(await client());
  await (await client()).settle(['a', 'b', 'b']);
  expect(await read()).toEqual(numbers);
  const { storage } = place();
  const batches = await alone(new SpreadBlocks({ units: { a: storage, b: storage } }));
  await fill(batches);
  await batches.settle();
  expect(await all(batches)).toEqual(numbers);
});

it('A settle that another one overtakes leaves the cells on the units of that one', async () => {
  const { units, client, read } = lab();
  const [slow, fast] = [await client(), await client()];
  await fill(fast);
  units.c.state.beforePut = () => fast.settle(['a', 'b']);
  await slow.settle(['a', 'b', 'c']);
  expect([await read(), units.c.objects.size]).toEqual([numbers, 0]);
});

it('A put that its own client overtakes with a settle is written to the new units', async () => {
  const { units, client, read } = lab();
  const batches = await client();
  await batches.settle(['a']);
  units.a.state.beforePut = () => batches.settle(['b']);
  await batches.put({ n: [1] });
  expect(await read()).toEqual([1]);
});

it('Puts keep to the units of the catalog after a settle that has not reached it', async () => {
  const real = memoryCatalog();
  const { client, read } = lab({
    call: (name, ops) =>
      JSON.stringify(ops).includes('"spread"') ? Promise.reject(new Error()) : real.call(name, ops),
  });
  const batches = await client();
  await expect(batches.settle(['c'])).rejects.toMatchObject({ code: 'unavailable' });
  await fill(batches);
  expect(await read()).toEqual(numbers);
});

it.each(['before', 'during'])('A restore and a checkpoint follow a settle of another client %s it', async (when) => {
  const { units, client, read } = lab();
  const [batches, other] = [await client(), await client()];
  if (when === 'before') await other.settle(['b', 'c']);
  else units.a.state.beforePut = () => other.settle(['b', 'c']);
  await batches.restore(await saved(), 'one');
  await expect(other.settle(['a'])).rejects.toMatchObject({ code: 'closed' });
  expect(await read()).toEqual(numbers);
  await (await client()).settle(['a']);
  await batches.checkpoint(place().storage, 'two');
});

it('A checkpoint that has succeeded is restored, whichever unit of its storage was away', async () => {
  for (const away of ['a', 'b', 'c'] as const) {
    const units = { a: place(), b: place(), c: place() };
    const to = () =>
      new SpreadBlocks({ units: { a: units.a.storage, b: units.b.storage, c: units.c.storage }, copies: 2 });
    const [batches, copy] = [await alone(), await alone()];
    await batches.put({ n: [1] });
    await batches.checkpoint(to(), 'latest');
    await batches.put({ n: [2] });
    units[away].state.isDown = true;
    const [{ status }] = await Promise.allSettled([batches.checkpoint(to(), 'latest')]);
    units[away].state.isDown = false;
    await copy.restore(to(), 'latest');
    expect(status === 'fulfilled' ? [[1, 2]] : [[1], [1, 2]]).toContainEqual(await all(copy));
  }
});

it('A checkpoint refuses an object that is cut off', async () => {
  const { objects, storage } = place();
  const batches = await alone(storage);
  await batches.put({ n: [1] });
  for (const [name, bytes] of objects) objects.set(name, bytes.subarray(0, 20));
  await expect(batches.checkpoint(place().storage, 'one')).rejects.toMatchObject({ code: 'storage' });
});

it('A token keeps its rows when a further put with it fails', async () => {
  const { state, storage } = place();
  const batches = await alone(storage);
  const rows = await batches.put({ n: [1] }, { token: 'job' });
  state.isDown = true;
  await expect(batches.put({ more: [2] }, { rows, token: 'job' })).rejects.toMatchObject({ code: 'storage' });
  state.isDown = false;
  await batches.put({ n: [1] }, { token: 'job' });
  expect(await all(batches)).toEqual([1]);
});

it('A client reads no replaced cells of a partition that it has emptied', async () => {
  const options = { catalog: memoryCatalog(), storage: place().storage };
  const [batches, other] = [await BatchClient.open(options), await BatchClient.open(options)];
  for (const empty of [() => batches.clear(), () => batches.removePartition('main')]) {
    const rows = await batches.put({ n: [1] });
    await other.put({ n: [2] }, { rows });
    await empty();
    await expect(batches.get(rows)).rejects.toMatchObject({ code: 'gone' });
  }
});

it('reorder takes a typed array that is too narrow for the row numbers', async () => {
  const batches = await alone();
  const meta = BatchMeta.slice(await batches.put({ n: Array.from({ length: 302 }, (_, n) => n) }), 300);
  expect(await batches.get(BatchMeta.reorder(meta, Uint8Array.of(1, 0) as never))).toEqual({ n: [301, 300] });
});

it('Null as rows, and keys that share their text with others, are refused', async () => {
  const batches = await alone();
  await expect(batches.clear(null as never)).rejects.toMatchObject({ code: 'bad_request' });
  for (const key of [new Date(1), Buffer.of(200), ['a,b', 'c']])
    await expect(batches.keys().set(key as never, { n: 1 })).rejects.toMatchObject({ code: 'bad_request' });
});

it('Puts of one Arrow type keep it, however their tables were made', async () => {
  const batches = await alone();
  const table = new arrow.Table({ at: arrow.vectorFromArray([5, null], new arrow.TimestampMillisecond()) });
  const strict = new arrow.Table({ at: arrow.vectorFromArray([6], new arrow.TimestampMillisecond()) });
  for (const each of [strict, table, arrow.tableFromIPC(arrow.tableToIPC(table))]) await batches.put(fromArrow(each));
  const { schema } = (await toArrow(await batches.get(await batches.list()))) as arrow.Table;
  expect(String(schema.fields[0]?.type)).toBe('Timestamp<MILLISECOND>');
});

it('A timeout and a signal end calls to a catalog that is silent', async () => {
  const clock = virtualClock(1);
  const [real, state] = [memoryCatalog({ clock }), { isSilent: false }];
  const call: CatalogHandle['call'] = (name, args, { signal } = {}) =>
    state.isSilent || name === 'wait'
      ? new Promise((_, reject) => signal?.addEventListener('abort', () => reject(new Error('aborted'))))
      : real.call(name, args);
  const batches = await BatchClient.open({ catalog: { call }, storage: place().storage, clock });
  const codeOf = (ended: Promise<unknown>) => ended.catch((error: unknown) => (error as { code: string }).code);
  const waiting = codeOf(batches.claim(['n'], 1, { task: 'read', timeout: 100 }));
  await clock.pass(10);
  state.isSilent = true;
  const stop = new AbortController();
  const calls = [batches.list([], { timeout: 100 }), batches.put({ n: [1] }, { signal: stop.signal })].map(codeOf);
  await clock.pass(10);
  stop.abort();
  await clock.pass(11_000);
  expect(await Promise.all([waiting, ...calls])).toEqual(['timeout', 'timeout', 'cancelled']);
});
