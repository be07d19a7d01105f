import { MemoryConnector, StoreError } from '@muster/store';
import { describe, expect, it, vi } from 'vitest';
import { BatchClient, BatchMeta, memoryCatalog, type BlockStore } from '../index.ts';
import { SpreadBlocks } from './spread-blocks.ts';
import { connectorBlocks } from './connector-blocks.ts';

/** A unit that can be lost, and come back with what it had. */
function unit() {
  const connector = new MemoryConnector();
  const real = connectorBlocks(connector);
  const state = { isDown: false };
  /** Marks are no cells. */
  const marks = new Set<string>();
  const note = (items: readonly { name: string }[], how: 'add' | 'delete') => {
    for (const { name } of items) if (name.endsWith('.mark')) marks[how](name);
  };
  const guarded = async <T>(work: () => Promise<T>): Promise<T> => {
    await new Promise((resolve) => setImmediate(resolve)); // So that readers and movers take turns.
    if (state.isDown) throw new StoreError('lost', { detail: 'it is down' });
    return work();
  };
  const blocks: BlockStore = {
    putMany: (items, options) => guarded(() => (note(items, 'add'), real.putMany(items, options))),
    getMany: (items, options) => guarded(() => real.getMany(items, options)),
    deleteMany: (items, options) => guarded(() => (note(items, 'delete'), real.deleteMany(items, options))),
    close: () => real.close(),
  };
  return { connector, marks, state, blocks };
}

function lab(names: string, copies?: number) {
  const units = new Map(names.split('').map((name) => [name, unit()]));
  const catalog = memoryCatalog();
  const open = (some = names) => {
    const stores = Object.fromEntries(some.split('').map((name) => [name, units.get(name)?.blocks as BlockStore]));
    return BatchClient.open({ catalog, storage: new SpreadBlocks({ units: stores, copies }) });
  };
  const counts = () => [...units.values()].map(({ connector, marks }) => connector.count - marks.size);
  return { units, catalog, open, counts };
}

const put = async (batches: BatchClient, count: number): Promise<BatchMeta> =>
  BatchMeta.concat(await Promise.all(Array.from({ length: count }, (_, n) => batches.put({ n: Float64Array.of(n) }))));

describe('Cells that are spread over units', () => {
  it('move by a fifth when a fifth unit joins, and can be read before, during and after it', async () => {
    const { open, counts } = lab('abcde');
    const four = await open('abcd');
    const meta = await put(four, 400);
    const before = await four.get(meta);
    for (const count of counts().slice(0, 4)) expect(count).toBeGreaterThan(60);
    const five = await open();
    const readers = { isOver: false, reads: 0 };
    const reading = (async () => {
      for (let at = 0; !readers.isOver; at = (at + 20) % 400) {
        const reader = await open(); // It has cached nothing.
        const wanted = (before['n'] as Float64Array).slice(at, at + 20);
        expect(await reader.get(BatchMeta.slice(meta, at, at + 20))).toEqual({ n: wanted });
        readers.reads += 1;
      }
    })();
    const moved = await five.settle();
    readers.isOver = true;
    await reading;
    expect(readers.reads).toBeGreaterThan(0);
    expect(moved).toBeGreaterThan(50);
    expect(moved).toBeLessThan(110);
    expect(counts()[4]).toBe(moved);
    expect(counts().reduce((sum, count) => sum + count, 0)).toBe(400);
    expect(await (await open()).get(meta)).toEqual(before);
  });

  it('are found and removed by clients that were there before a unit joined or left', async () => {
    const { units, catalog, counts } = lab('abcde');
    const open = (unit: string): BlockStore => units.get(unit)?.blocks as BlockStore;
    const client = () =>
      BatchClient.open({ catalog, storage: new SpreadBlocks({ units: { a: open('a'), b: open('b') }, open }) });
    const [old, mover] = [await client(), await client()];
    const meta = await put(old, 100);
    expect(await mover.settle(['b', 'c', 'd'])).toBeGreaterThan(50);
    expect(counts()[0]).toBe(0);
    const wanted = { n: Float64Array.from({ length: 100 }, (_, n) => n) };
    expect(await old.get(meta)).toEqual(wanted);
    expect(await (await client()).get(meta)).toEqual(wanted);
    const more = await mover.settle(['b', 'c', 'd', 'e']);
    await put(old, 50);
    await mover.settle(); // Blocks that were written to their old place first are also there.
    expect(counts().reduce((sum, count) => sum + count, 0)).toBe(150);
    expect([more > 0, counts()[0]]).toEqual([true, 0]);
    await mover.settle(['a', 'b']);
    await old.clear();
    expect(counts()).toEqual([0, 0, 0, 0, 0]);
    await expect(old.settle([])).rejects.toThrow('copies must be 1 to 0');
  });

  it('leave a unit that is lost for good, and have two copies again', async () => {
    const { units, catalog, counts } = lab('abc');
    const open = (unit: string): BlockStore => units.get(unit)?.blocks as BlockStore;
    const client = () =>
      BatchClient.open({
        catalog,
        storage: new SpreadBlocks({ units: { a: open('a'), b: open('b'), c: open('c') }, open, copies: 2 }),
      });
    const batches = await client();
    await put(batches, 60);
    const [a] = units.values();
    if (a) a.state.isDown = true;
    await expect(batches.settle()).rejects.toThrow(/unit a: .*it is down/);
    await batches.settle(['b', 'c']);
    expect(counts().slice(1)).toEqual([60, 60]);
    await (await client()).clear();
    expect(counts().slice(1)).toEqual([0, 0]);
  });

  it('survive a lost unit with two copies, and have two again after it has been replaced', async () => {
    const { units, open, counts } = lab('abc', 2);
    const meta = await put(await open(), 100);
    const [a] = units.values();
    if (a) a.state.isDown = true;
    const later = await open();
    expect(((await later.get(meta))['n'] as Float64Array).length).toBe(100);
    await put(later, 50); // Goes to the two that are there.
    const two = await open('bc');
    await two.settle();
    expect(counts().slice(1)).toEqual([150, 150]);
  });

  it('stay where they are while a unit is missing, which the error names, and move when it is back', async () => {
    const { units, open, counts } = lab('ab');
    const state = units.get('b')?.state ?? { isDown: false };
    state.isDown = true;
    const meta = await put(await open(), 40);
    const batches = await open();
    await expect(batches.settle()).rejects.toThrow(/unit b: .*it is down/);
    expect(counts()).toEqual([40, 0]);
    state.isDown = false;
    const moved = await batches.settle();
    expect(moved).toBeGreaterThan(5);
    expect(counts()).toEqual([40 - moved, moved]);
    expect(((await batches.get(meta))['n'] as Float64Array).length).toBe(40);
  });

  it('are put without waiting for a unit that has just not answered a deletion', async () => {
    const [a, b] = [unit(), unit()];
    const spread = new SpreadBlocks({ units: { a: a.blocks, b: b.blocks } });
    b.state.isDown = true;
    await spread.deleteMany([{ name: 'old' }]);
    const asked = vi.spyOn(b.blocks, 'putMany');
    await spread.putMany(Array.from({ length: 20 }, (_, n) => ({ name: `new${n}`, bytes: Uint8Array.of(n) })));
    expect([a.connector.count, asked.mock.calls.length]).toEqual([20, 0]);
  });

  it('are not visible if one of their copies cannot be written, and nothing of them stays', async () => {
    const { units, open, counts } = lab('abcd', 4);
    const batches = await open();
    const state = units.get('c')?.state ?? { isDown: false };
    state.isDown = true;
    await expect(batches.put({ text: ['lost'] })).rejects.toThrow(/unit c: .*it is down/);
    expect(BatchMeta.count(await batches.list())).toBe(0);
    expect(counts()).toEqual([0, 0, 0, 0]);
    state.isDown = false;
  });

  it('are not visible if no unit took them, and the error names the units', async () => {
    const { units, open } = lab('ab');
    const batches = await open();
    for (const { state } of units.values()) state.isDown = true;
    await expect(batches.put({ text: ['lost'] })).rejects.toThrow(/unit [ab]: .*it is down.*unit [ab]/);
    for (const { state } of units.values()) state.isDown = false;
    expect(BatchMeta.count(await batches.list())).toBe(0);
  });
});
