import { expect, it } from 'vitest';
import { balanced, BatchClient, BatchMeta, groupsOf, memoryCatalog, type BlockStore, type Sampler } from './index.ts';
import { openStorage } from './storage/open-storage.ts';

type Call = 'putMany' | 'getMany' | 'deleteMany';

/** `during` runs something while the next such call to the storage is under way. */
async function open() {
  const blocks = await openStorage({ kind: 'memory' });
  const planned = new Map<Call, () => Promise<unknown>>();
  const slowed = (call: Call) => async (items: never) => {
    const work = planned.get(call);
    planned.delete(call);
    await work?.();
    return blocks[call](items);
  };
  const calls = (['putMany', 'getMany', 'deleteMany'] as const).map((call) => [call, slowed(call)]);
  const storage = { ...Object.fromEntries(calls), close: () => blocks.close() } as BlockStore;
  const catalog = memoryCatalog();
  const batches = await BatchClient.open({ catalog, storage });
  return {
    catalog,
    batches,
    during: (call: Call, work: () => Promise<unknown>) => planned.set(call, work),
    all: async (name: string, partition = 'main') =>
      (await batches.get(await batches.list([name], { partition })))[name],
    aside: async (task: string) => (await batches.setAside(task)).map(({ row }) => row),
  };
}

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

it('Rows of another partition take their partition with them to put and reset', async () => {
  const { batches, all } = await open();
  await batches.put({ label: ['keep'] });
  const rows = await batches.put({ n: [1] }, { partition: 'test' });
  await batches.put({ label: ['new'] }, { rows });
  const claim = await batches.claim(['n'], 1, { task: 'read', partition: 'test' });
  await batches.put({ label: ['newer'] }, { rows: claim });
  expect([await all('label'), await all('label', 'test')]).toEqual([['keep'], ['newer']]);
  await claim?.ack();
  await batches.reset('read', { rows });
  expect((await batches.peek('read', 1, 'test')).rows).toEqual([0, 1]);
});

it('A task that needs no column gets the rows that come after its first claim', async () => {
  const { batches } = await open();
  await expect(batches.claim([], 5, { task: 'any', timeout: 0 })).rejects.toMatchObject({ code: 'timeout' });
  await batches.put({ n: [1, 2] });
  expect((await batches.claim([], 5, { task: 'any', timeout: 0 }))?.count).toBe(2);
});

it('An empty removeAfter removes nothing, and clear takes the numbers of rows', async () => {
  const { batches, all } = await open();
  await batches.open({ removeAfter: [] });
  await batches.put({ n: range(5) });
  await (await batches.claim(['n'], 5, { task: 'read' }))?.ack();
  await batches.clear([1, 3]);
  expect(await all('n')).toEqual([0, 2, 4]);
});

it('A client does not read cells that it has replaced or cleared itself', async () => {
  const { batches } = await open();
  const meta = await batches.put({ n: [1, 2, 3], text: ['a', 'b', 'c'] });
  await batches.get(meta);
  await batches.put({ n: [9] }, { rows: [0] });
  expect((await batches.get(meta))['n']).toEqual([9, 2, 3]);
  await batches.clear(BatchMeta.slice(meta, 2));
  await expect(batches.get(BatchMeta.select(meta, ['text']))).rejects.toMatchObject({ code: 'gone' });
});

it('Tags and the state of a sampler are copies, also with a catalog in memory', async () => {
  const { batches } = await open();
  const [keys, tags] = [batches.keys(), { n: 1 }];
  await keys.set('a', { n: 1 }, tags);
  tags.n = 2;
  Object.assign((await keys.list()).get('a') as object, { n: 3 });
  expect((await keys.list()).get('a')).toEqual({ n: 1 });
  const seen: number[] = [];
  const sampler: Sampler<{ n: number }> = {
    choose(_, { count, state = { n: 0 } }) {
      seen.push((state.n += 1));
      return count === 1 ? { shares: [[0]], state } : undefined;
    },
  };
  await batches.put({ n: [2] });
  for (const count of [1, 2, 1]) await batches.claim(['n'], count, { task: 't', sampler, timeout: 0 }).catch(() => 0);
  expect(seen).toEqual([1, 2, 2]);
});

it('A key that is set while its former row is being deleted stays', async () => {
  const { batches, during } = await open();
  const keys = batches.keys();
  await keys.set('a', { n: 1 });
  during('deleteMany', () => keys.set('a', { n: 2 }));
  await keys.delete('a');
  expect(await keys.get('a')).toEqual({ n: 2 });
});

it('A repeated put stores cleared cells again although some of its rows are gone', async () => {
  const { batches, all } = await open();
  const put = () => batches.put({ text: ['a', 'b', 'c'] }, { token: 'once' });
  const meta = await put();
  await batches.clear(BatchMeta.slice(meta, 1, 2));
  await batches.clear(meta, ['text']);
  await put();
  expect(await all('text')).toEqual(['a', 'c']);
});

it('A token of some rows is refused for other rows', async () => {
  const { batches } = await open();
  await batches.put({ n: [1, 2] });
  await batches.put({ score: [1] }, { rows: [0], token: 'scores' });
  await expect(batches.put({ score: [2] }, { rows: [1], token: 'scores' })).rejects.toThrow('used for other rows');
});

it('A put that is under way when its rows are given back does not overwrite the next consumer', async () => {
  const { batches, during, all } = await open();
  await batches.put({ n: [1] });
  const slow = await batches.claim(['n'], 1, { task: 'work' });
  during('putMany', async () => {
    await slow?.nack('too slow');
    await (await batches.claim(['n'], 1, { task: 'work' }))?.put({ result: ['good'] });
  });
  await expect(slow?.put({ result: ['stale'] })).rejects.toMatchObject({ code: 'expired' });
  expect([await all('result'), (await batches.status()).puts]).toEqual([['good'], 0]);
});

it('A stream goes on without the rows that were removed between their claim and their reading', async () => {
  const { batches, during } = await open();
  const first = await batches.put({ n: [1, 2] });
  await batches.put({ n: [3] });
  await batches.finish();
  during('getMany', () => batches.clear(first));
  const seen: unknown[] = [];
  for await (const { columns } of batches.stream(['n'], { task: 'read' })) seen.push(columns['n']);
  expect(seen).toEqual([[3]]);
});

it('A balanced draw keeps a group together whose rows are more than 10,000 apart', async () => {
  const { batches } = await open();
  for (const _ of range(2)) await batches.put({ group: Int32Array.from(range(10_001)) });
  const claim = await batches.claim(['group'], 4, { task: 't', sampler: balanced({ by: 'group', group: 'group' }) });
  expect((await claim?.get())?.['group']).toEqual(Int32Array.of(1, 1, 0, 0));
});

it('A sampler that reads a column which ready rows lack says so', async () => {
  const { batches } = await open();
  await batches.put({ text: ['a'] });
  const claim = batches.claim(['text'], 1, { task: 't', sampler: balanced({ by: 'length' }) });
  await expect(claim).rejects.toThrow('the sampler reads length, which some rows lack');
});

it('A rank finds its rows although another one is more than 1,000 steps ahead', async () => {
  const { batches, catalog } = await open();
  await batches.put({ n: range(1_010) });
  const claim = (rank: number, step: number) => batches.claim(['n'], 1, { task: 't', step, ranks: 2, rank });
  await claim(0, 0);
  // The steps between are drawn in one message, which is much faster.
  const take = { op: 'take', partition: 'main', task: 't', ranks: 2, rank: 0, lease: 60_000 };
  const between = range(1_000).slice(1);
  await catalog.call(
    'ask',
    between.map((n) => ({ ...take, version: n, step: `${n}`, shares: [[n, 1]] })),
  );
  expect([...((await claim(0, 1_000)) ?? [])]).toEqual([1_000]);
  expect([...((await claim(1, 0)) ?? [])]).toEqual([0]);
});

it.each([
  ['shares', balanced({ by: 'n' }), 0],
  ['the same rows', undefined, 1],
])('After a reset in the middle of a step with %s, the next epoch has each row once', async (_, sampler, first) => {
  const { batches } = await open();
  await batches.put({ n: [1, 1, 1, 1] });
  await batches.finish();
  const claim = (rank: number, step: number) => batches.claim(['n'], 4, { task: 't', step, ranks: 2, rank, sampler });
  const [fast, slow] = [await claim(0, 0), await claim(1, 0)];
  await fast?.ack();
  await batches.reset('t');
  await slow?.ack();
  const seen = [] as number[];
  for (const step of [first, first + 1])
    for (const rank of [0, 1]) {
      const one = await claim(rank, step);
      if (sampler !== undefined || rank === 0) seen.push(...(one ?? []));
      await one?.ack();
    }
  expect(seen.sort((a, b) => a - b)).toEqual([0, 1, 2, 3]);
});

it('A rank gets its empty share although another one has cleared its own', async () => {
  const { batches } = await open();
  await batches.put({ n: [1] });
  await batches.finish();
  const options = { task: 't', step: 0, ranks: 2, sampler: balanced({ by: 'n' }) };
  const first = await batches.claim(['n'], 4, { ...options, rank: 0 });
  await first?.ack();
  await batches.clear(first?.meta);
  expect((await batches.claim(['n'], 4, { ...options, rank: 1 }))?.count).toBe(0);
});

it.each([
  ['one row, with one attempt', 1, undefined, [7]],
  ['its group, with groupsOf', 5, groupsOf('group', 2), [6, 7]],
  ['its group, with balanced and one attempt', 1, balanced({ by: 'n', group: 'group' }), [6, 7]],
])('A bad row in a stream costs %s', async (_, attempts, sampler, lost) => {
  const { batches, aside } = await open();
  await batches.open({ attempts });
  await batches.put({ n: range(32), group: range(32).map((n) => n >> 1) });
  await batches.finish();
  const isLeft = async (): Promise<boolean> => {
    for await (const { columns } of batches.stream(['n'], { task: 't', backoff: 0, sampler }))
      if ((columns['n'] as number[]).includes(7)) return true;
    return false;
  };
  while (await isLeft());
  expect(await aside('t')).toEqual(lost);
});

it('A row that kills its consumer costs one row, also with one attempt', async () => {
  const { batches, aside } = await open();
  await batches.open({ attempts: 1 });
  await batches.put({ n: range(4) });
  await batches.finish();
  for (let claim; (claim = await batches.claim(['n'], 4, { task: 't' }));)
    if ([...claim].includes(2)) await claim.extend(1);
    else await claim.ack();
  expect(await aside('t')).toEqual([2]);
});
