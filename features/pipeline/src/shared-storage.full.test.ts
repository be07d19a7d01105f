import { virtualClock } from '@muster/rexi/testing';
import { StoreError } from '@muster/store';
import { expect, it, vi } from 'vitest';
import { BatchClient, BatchMeta, memoryCatalog } from './index.ts';
import { SpreadBlocks } from './storage/spread-blocks.ts';
import type { BlockStore, CatalogHandle } from './index.ts';

/** `before.put` runs once, before the next write. */
function place() {
  const objects = new Map<string, Uint8Array>();
  const before: { put?: () => Promise<unknown> } = {};
  const state = { isAway: false };
  const away = { ok: false, error: new StoreError('lost') } as const;
  const each = <T, R>(items: readonly T[], work: (item: T) => R) =>
    Promise.resolve(items.map((item) => (state.isAway ? away : ({ ok: true, value: work(item) } as const))));
  const storage: BlockStore = {
    async putMany(items) {
      const { put } = before;
      delete before.put;
      await put?.();
      return each(items, ({ name, bytes }) => void objects.set(name, bytes));
    },
    getMany: (items, { signal } = {}) =>
      signal?.aborted ? Promise.reject(new Error('cancelled')) : each(items, ({ name }) => objects.get(name)),
    deleteMany: (items) => each(items, ({ name }) => void objects.delete(name)),
    close: () => Promise.resolve(),
  };
  return { objects, before, state, storage };
}

const numbers = Array.from({ length: 60 }, (_, n) => n);
const client = (storage: BlockStore = place().storage, catalog: CatalogHandle = memoryCatalog()) =>
  BatchClient.open({ catalog, storage });
const fill = (batches: BatchClient) => Promise.all(numbers.map((n) => batches.put({ n: [n] })));
const all = async (batches: BatchClient) => (await batches.get(await batches.list(['n'])))['n'];

function lab() {
  const units = { a: place(), b: place(), c: place() };
  const open = (name: string): BlockStore => units[name as 'a'].storage;
  return { units, spread: (copies = 1) => new SpreadBlocks({ units: { a: open('a'), b: open('b') }, open, copies }) };
}

async function restored(from: BlockStore): Promise<unknown> {
  const copy = await client();
  await copy.restore(from, 'last');
  return all(copy);
}

it('Clients of two catalogs that share a storage object keep the units of their own catalogs', async () => {
  const { spread } = lab();
  const [shared, first, second] = [spread(), memoryCatalog(), memoryCatalog()];
  const [one, two] = [await client(shared, first), await client(shared, second)];
  await one.settle(['c']);
  await Promise.all([fill(two), fill(one)]);
  for (const catalog of [first, second]) expect(await all(await client(spread(), catalog))).toEqual(numbers);
});

it('settle keeps the copies that another client has asked for', async () => {
  const [{ units, spread }, catalog] = [lab(), memoryCatalog()];
  await fill(await client(spread(2), catalog));
  const batches = await client(spread(), catalog);
  await batches.settle(['a', 'b', 'c']);
  units.a.objects.clear();
  expect(await all(batches)).toEqual(numbers);
});

it('settle forgets no unit while cells are missing, unless their rows are cleared', async () => {
  const { units, spread } = lab();
  const batches = await client(spread());
  await fill(batches);
  const kept = [...units.a.objects];
  units.a.objects.clear();
  await expect(batches.settle(['b', 'c'])).rejects.toThrow('no unit has the object');
  for (const [name, bytes] of kept) units.a.objects.set(name, bytes);
  await batches.settle();
  expect(await all(batches)).toEqual(numbers);
  units.b.objects.clear();
  await batches.clear();
  await batches.settle(['c']);
});

it('settle leaves out no unit that has a part of a checkpoint', async () => {
  const { spread } = lab();
  const batches = await client(spread());
  await fill(batches);
  await batches.checkpoint(spread(), 'last');
  await batches.settle(['a', 'b', 'c']);
  await expect(batches.settle(['c'])).rejects.toThrow('a part of the checkpoint "last"');
  expect(await restored(spread())).toEqual(numbers);
  await batches.removeCheckpoint(spread(), 'last');
  await batches.settle(['c']);
});

it('A checkpoint follows cells that are moved while it runs', async () => {
  const [{ spread }, catalog, to] = [lab(), memoryCatalog(), place()];
  const [batches, other] = [await client(spread(), catalog), await client(spread(), catalog)];
  await fill(batches);
  to.before.put = () => other.settle(['c']);
  await batches.checkpoint(to.storage, 'last');
  expect(await restored(to.storage)).toEqual(numbers);
});

it('A spread storage is refused if any of its units is another place, and may get a new unit', async () => {
  const [units, catalog] = [{ a: place().storage, b: place().storage }, memoryCatalog()];
  await client(new SpreadBlocks({ units }), catalog);
  for (const name of ['a', 'b']) {
    const storage = new SpreadBlocks({ units: { ...units, [name]: place().storage } });
    await expect(client(storage, catalog)).rejects.toMatchObject({ code: 'bad_request' });
  }
  await client(new SpreadBlocks({ units: { ...units, c: place().storage } }), catalog);
  const storage = new SpreadBlocks({ units: { ...units, b: place().storage } });
  await BatchClient.open({ catalog, storage, replacesLostStorage: true });
  await client(storage, catalog);
});

it('A cancelled get leaves the units in use', async () => {
  const batches = await client(lab().spread());
  const meta = await batches.put({ n: [1] });
  await expect(batches.get(meta, { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'cancelled' });
  await batches.put({ n: [2] });
});

it('A slow checkpoint does not replace one that began later', async () => {
  const [batches, to] = [await client(), place()];
  await batches.put({ n: [1] });
  to.before.put = () => batches.put({ n: [2] }).then(() => batches.checkpoint(to.storage, 'last'));
  await batches.checkpoint(to.storage, 'last');
  expect(await restored(to.storage)).toEqual([1, 2]);
  await batches.removeCheckpoint(to.storage, 'last');
  expect(to.objects.size).toBe(0);
});

it('A storage that never answers holds up the checkpoints in others only for a while', async () => {
  const clock = virtualClock();
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: place().storage, clock });
  const getMany = vi.fn<BlockStore['getMany']>(() => new Promise(() => undefined));
  getMany.mockResolvedValueOnce([{ ok: true, value: undefined }]); // It falls silent when its list is changed.
  void batches.removeCheckpoint({ ...place().storage, getMany }, 'last');
  await expect.poll(() => getMany.mock.calls.length).toBe(2);
  const removing = batches.removeCheckpoint(place().storage, 'last');
  clock.advance(5_000);
  expect(await removing).toBe(false);
});

it('A damaged checkpoint is listed beside the others, and can be replaced and removed', async () => {
  const [batches, { objects, storage }] = [await client(), place()];
  await batches.put({ n: [1] });
  for (const name of ['good', 'last', 'old']) await batches.checkpoint(storage, name);
  for (const name of ['last', 'old', 'foreign']) objects.set(name, Buffer.from('{"vers'));
  expect((await batches.checkpoints(storage)).map(({ isDamaged }) => isDamaged)).toEqual([true, true, undefined]);
  expect(await batches.removeCheckpoint(storage, 'old')).toBe(true);
  await batches.checkpoint(storage, 'last');
  expect(await restored(storage)).toEqual([1]);
  await expect(batches.removeCheckpoint(storage, 'foreign')).rejects.toMatchObject({ code: 'storage' });
});

it('A client from before a restore says so, and leaves the objects of rows that it clears to others', async () => {
  const [source, to, { storage }, catalog] = [await client(), place(), place(), memoryCatalog()];
  await source.put({ n: [1] });
  await source.checkpoint(to.storage, 'last');
  const [old, batches] = [await client(storage, catalog), await client(storage, catalog)];
  await batches.restore(to.storage, 'last');
  await expect(all(old)).rejects.toMatchObject({ code: 'closed' });
  await old.clear();
  expect((await batches.status()).garbage).toBe(1);
});

it('finish comes after the puts that its client has begun, unless they wait for room', async () => {
  const batches = await client();
  await batches.open({ schema: { n: 'Float64Array' } });
  await Promise.all([batches.put({ n: [1, null] }), batches.keys().set('key', { n: null }), batches.finish()]);
  expect(BatchMeta.count(await batches.list())).toBe(3);
  const full = await client();
  await full.open({ rows: 1 });
  await full.put({ n: [1] });
  const ends = await Promise.allSettled([full.put({ n: [2] }), full.finish()]);
  expect(ends.map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
});

it('The row numbers of a meta keep its partition', async () => {
  const batches = await client();
  await batches.put({ n: [1] });
  await batches.clear(BatchMeta.rows(await batches.put({ n: [2] }, { partition: 'other' })));
  expect(await all(batches)).toEqual([1]);
});

it('A repeated put stores only the cells that are missing, and returns the rows that it names', async () => {
  const batches = await client();
  await batches.put({ id: [0, 1, 2] });
  await batches.put({ n: [5, 6, 7] }, { rows: [0, 1, 2], token: 'job' });
  await batches.put({ n: [50] }, { rows: [0] });
  await batches.clear([1], ['n']);
  await batches.clear([2]);
  const meta = await batches.put({ n: [7, 6, 5] }, { rows: [2, 1, 0], token: 'job' });
  expect([await all(batches), BatchMeta.rows(meta)]).toEqual([
    [50, 6],
    [2, 1, 0],
  ]);
});

it('A key that set refuses reads and deletes no other row', async () => {
  const keys = (await client()).keys();
  await keys.set(new Date(1_000) as never, { n: 1 });
  await expect(keys.get(new Date(1_500) as never)).rejects.toMatchObject({ code: 'bad_request' });
  await expect(keys.delete(new Date(1_500) as never)).rejects.toMatchObject({ code: 'bad_request' });
});

/** Two clients of one catalog, whose units can be shut down. */
async function pair(copies = 1) {
  const { units, spread } = lab();
  const [catalog, storage] = [memoryCatalog(), spread(copies)];
  const [batches, operator] = [await client(storage, catalog), await client(spread(copies), catalog)];
  const down = () => Promise.reject(new Error('it is shut down'));
  const shutDown = (name: 'a' | 'b') =>
    Object.assign(units[name].storage, { putMany: down, getMany: down, deleteMany: down });
  await fill(operator);
  return { units, storage, batches, operator, shutDown };
}

it('A client reads on after another one has left out a unit, which is then shut down', async () => {
  const { batches, operator, shutDown } = await pair();
  await operator.settle(['b', 'c']);
  shutDown('a');
  expect(await all(batches)).toEqual(numbers);
});

it('A client writes on after another one has left out a unit, which is then shut down', async () => {
  const { batches, operator, shutDown } = await pair(2);
  await operator.settle(['b', 'c']);
  shutDown('a');
  await batches.put({ n: [60] });
  expect(await all(operator)).toEqual([...numbers, 60]);
});

it('A clear frees the objects after another client has left out a unit, which is then shut down', async () => {
  const { units, batches, operator, shutDown } = await pair();
  await operator.settle(['c']);
  shutDown('a');
  await batches.clear();
  expect([...units.c.objects.keys()].filter((name) => !name.endsWith('.mark'))).toEqual([]);
});

it('A checkpoint in the units of its catalog fails if one of them is left out meanwhile', async () => {
  const { units, storage, batches, operator } = await pair();
  await operator.settle(['a']);
  units.a.before.put = () => operator.settle(['c']);
  await expect(batches.checkpoint(storage, 'last')).rejects.toMatchObject({ code: 'storage' });
  await batches.checkpoint(storage, 'last');
  expect(await restored(units.c.storage)).toEqual(numbers);
});

it('A client finds the checkpoints in its storage after another one has changed the units', async () => {
  const { units, storage, batches, operator } = await pair();
  await operator.settle(['c']);
  await operator.checkpoint(units.c.storage, 'last');
  expect(await batches.checkpoints(storage)).toMatchObject([{ name: 'last' }]);
});

it('Checkpoints stay listed when the unit that has only their list is left out', async () => {
  const { units, storage, batches } = await pair();
  await batches.checkpoint(units.b.storage, 'last');
  for (const [name, bytes] of units.b.objects)
    if (name.startsWith('checkpoints-') && units.b.objects.delete(name)) units.a.objects.set(name, bytes);
  await batches.settle(['b']);
  expect(await batches.checkpoints(storage)).toMatchObject([{ name: 'last' }]);
});

it('Row numbers beside an empty list of columns are not taken for runs, and a meta without columns still travels', async () => {
  const batches = await client();
  await fill(batches);
  await expect(batches.clear({ rows: [4, 7], columns: [] } as never)).rejects.toMatchObject({ code: 'bad_request' });
  await batches.clear(structuredClone(BatchMeta.slice(await batches.list([]), 2)));
  expect(await all(batches)).toEqual([0, 1]);
});

it('A column of large values is cut into objects also if it begins with nulls', async () => {
  const { storage, objects } = place();
  const batches = await client(storage);
  await batches.put({ n: numbers.map((n) => (n < 16 ? null : 'x'.repeat(100_000))) });
  expect(Math.max(...[...objects.values()].map(({ length }) => length))).toBeLessThan(2 ** 21);
});

it('Of two settles of one client the later one counts, although the first has more to look at', async () => {
  const { units, batches } = await pair();
  await Promise.all([batches.settle(['c']), batches.settle(['a', 'b'])]);
  expect([...units.c.objects.keys()]).toEqual([]);
});

it('A unit that comes back with an old list hides no checkpoint', async () => {
  const { units, storage, batches } = await pair();
  await batches.checkpoint(units.c.storage, 'first');
  await batches.settle(['b']);
  await batches.checkpoint(storage, 'last');
  // One of the two is asked first.
  for (const [name, bytes] of units.c.objects) if (name.startsWith('checkpoints-')) units.a.objects.set(name, bytes);
  await batches.settle(['a', 'b', 'c']);
  expect(await batches.checkpoints(storage)).toContainEqual(expect.objectContaining({ name: 'last' }));
});

it.each([
  ['a', 'b'],
  ['b', 'a'],
] as const)(
  'The unit %s comes back with a checkpoint that was replaced, and restore gets the new one',
  async (back, other) => {
    const { units, spread } = lab();
    const storage = spread();
    const batches = await client(storage);
    await batches.settle([other]);
    await batches.checkpoint(units[back].storage, 'last');
    await fill(batches);
    await batches.checkpoint(storage, 'last');
    await batches.settle(['a', 'b']);
    expect(await restored(spread())).toEqual(numbers);
  },
);

it('settle adds no unit on which another catalog has a checkpoint of the same name', async () => {
  const { units, storage, batches } = await pair();
  await batches.checkpoint(storage, 'last');
  await (await client()).checkpoint(units.c.storage, 'last');
  await expect(batches.settle(['a', 'b', 'c'])).rejects.toThrow('the unit c has another checkpoint "last"');
});

it.each([
  ['a', 'b'],
  ['b', 'a'],
] as const)(
  'A reader that still names the unit %s, which was left out, gets the newest checkpoints',
  async (old, other) => {
    const { units, spread } = lab();
    const batches = await client();
    await batches.checkpoint(units[old].storage, 'last');
    for (const [name, bytes] of units[old].objects) units[other].objects.set(name, bytes);
    await fill(batches);
    for (const name of ['last', 'more']) await batches.checkpoint(units[other].storage, name);
    expect(await restored(spread())).toEqual(numbers);
    expect((await batches.checkpoints(spread())).map(({ name }) => name).sort()).toEqual(['last', 'more']);
  },
);

it('A checkpoint is later than the one that it replaces, although that one had a clock that was ahead', async () => {
  const [{ objects, storage }, batches] = [place(), await client()];
  const at = 4e12;
  objects.set('last', Buffer.from(JSON.stringify({ version: 2, at, segments: [] })));
  await batches.checkpoint(storage, 'last');
  expect(await batches.checkpoints(storage)).toMatchObject([{ at: at + 1 }]);
});

it.each(['a', 'b'] as const)(
  'Checkpoints and removals that fail while the unit %s is away leave nothing behind',
  async (away) => {
    const { units } = lab();
    const batches = await client();
    await fill(batches);
    const stores = { a: units.a.storage, b: units.b.storage, c: units.c.storage };
    for (const copies of [1, 2]) {
      const storage = new SpreadBlocks({ units: stores, copies });
      for (const name of ['first', 'second', 'third']) {
        await batches.checkpoint(storage, name);
        const isKeeper = units[away].objects.has(name);
        units[away].state.isAway = true;
        if (isKeeper) await batches.checkpoint(storage, name).catch(() => undefined);
        await expect(batches.removeCheckpoint(storage, name)).rejects.toMatchObject({ code: 'storage' });
        units[away].state.isAway = false;
        expect(await batches.removeCheckpoint(storage, name)).toBe(true);
        expect(Object.values(units).flatMap(({ objects }) => [...objects.keys()])).toEqual([]);
      }
    }
  },
);

it.each([1, 2, 3])('A removal whose deletion %i fails says so, and the next one removes all', async (failing) => {
  const [{ objects, storage }, batches] = [place(), await client()];
  await fill(batches);
  await batches.checkpoint(storage, 'last');
  let calls = 0;
  const deleteMany: BlockStore['deleteMany'] = (items) =>
    (calls += 1) === failing ? Promise.reject(new Error('busy')) : storage.deleteMany(items);
  await expect(batches.removeCheckpoint({ ...storage, deleteMany }, 'last')).rejects.toMatchObject({ code: 'storage' });
  expect(await batches.removeCheckpoint(storage, 'last')).toBe(true);
  expect(objects.size).toBe(0);
});

it.each(['a', 'b', 'c'] as const)(
  'With two copies, checkpoints are listed while a unit is away, also after the unit %s was added and one removed',
  async (added) => {
    const { units } = lab();
    const over = (names: readonly (keyof typeof units)[]) =>
      new SpreadBlocks({ units: Object.fromEntries(names.map((name) => [name, units[name].storage])), copies: 2 });
    const [batches, names] = [await client(), ['a', 'b', 'c'] as const];
    await batches.checkpoint(over(names.filter((name) => name !== added)), 'old');
    await batches.checkpoint(over(names), 'new');
    await batches.removeCheckpoint(over(names), 'old');
    for (const away of names) {
      units[away].state.isAway = true;
      expect(await batches.checkpoints(over(names))).toMatchObject([{ name: 'new' }]);
      units[away].state.isAway = false;
    }
  },
);
