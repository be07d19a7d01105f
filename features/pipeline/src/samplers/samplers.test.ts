import { describe, expect, it } from 'vitest';
import { balanced, BatchClient, BatchMeta, groupsOf, memoryCatalog, type Claim, type Sampler } from '../index.ts';
import { chooseNext } from './sampler.ts';

const lab = () => BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
const cellsOf = async (claim: Claim | undefined, name: string) => [
  ...((await (claim as Claim).get())[name] as ArrayLike<number> & Iterable<number>),
];

describe('A claim with a sampler', () => {
  it('takes whole groups, whatever the order in which their rows came', async () => {
    const batches = await lab();
    const options = { task: 'train', sampler: groupsOf('prompt', 3), timeout: 5_000 };
    const waiting = batches.claim(['answer', 'prompt'], 6, options);
    await batches.put({ prompt: Float64Array.of(1, 2, 1, 3, 2), answer: Float64Array.of(0, 1, 2, 3, 4) });
    await batches.put({ prompt: Float64Array.of(3, 1), answer: Float64Array.of(5, 6) });
    await batches.put({ prompt: Float64Array.of(3, 4), answer: Float64Array.of(7, 8) });
    const claim = await waiting;
    expect(await cellsOf(claim, 'answer')).toEqual([0, 2, 6, 3, 5, 7]);
    await claim?.ack();
    await batches.finish();
    expect(await batches.claim(['answer', 'prompt'], 3, options)).toBeUndefined(); // No group can become whole.
  });

  it('gives each rank as many groups, and about the same sum', async () => {
    const batches = await lab();
    await batches.put({ length: Float64Array.of(200, 20, 120, 100) });
    const claim = (rank: number) =>
      batches.claim(['length'], 4, { task: 'train', sampler: balanced({ by: 'length' }), step: 1, ranks: 2, rank });
    const [one, other] = await Promise.all([claim(0), claim(1)]);
    expect([await cellsOf(one, 'length'), await cellsOf(other, 'length')]).toEqual([
      [200, 20],
      [120, 100],
    ]);
  });

  it('counts a length that is missing as none', async () => {
    const batches = await lab();
    await batches.put({ length: Float64Array.of(NaN, 100, 100, 1) });
    const options = { task: 'train', sampler: balanced({ by: 'length' }), step: 1, ranks: 2, rank: 0 };
    expect(await cellsOf(await batches.claim(['length'], 4, options), 'length')).toEqual([100, 1]);
  });

  it('groups objects whatever the order of their keys, and null with undefined', async () => {
    const batches = await lab();
    const prompt = [[{ role: 'user', text: 'a' }], null, [{ text: 'b', role: 'user' }], [{ text: 'a', role: 'user' }]];
    await batches.put({ prompt: [...prompt, undefined] });
    await batches.finish();
    const claim = await batches.claim(['prompt'], 4, { task: 'train', sampler: groupsOf('prompt', 2) });
    expect([...(claim ?? [])]).toEqual([0, 3, 1, 4]);
  });

  it.each<[string, (keys: unknown[]) => unknown]>([
    ['maps', (keys) => new Map(keys.map((key) => [key, 1]))],
    ['sets', (keys) => new Set(keys)],
  ])('groups %s whatever the order of their keys', async (_, cellOf) => {
    const batches = await lab();
    const keys = ['a', 2, 'b', '2'];
    await batches.put({ labels: [cellOf(keys), cellOf(keys.toReversed())] });
    await batches.finish();
    expect((await batches.claim(['labels'], 2, { task: 'train', sampler: groupsOf('labels', 2) }))?.count).toBe(2);
  });

  it('runs only samplers of the caller in the script that has a time limit', () => {
    const isTimed = (sampler: Sampler<never>): boolean => {
      let stack = '';
      const by = Object.defineProperty([], 0, { get: () => ((stack = String(new Error('here').stack)), 1) });
      chooseNext(sampler, { rows: [0], columns: { by } }, { count: 1, ranks: 1, state: undefined });
      return stack.includes('evalmachine');
    };
    const samplers = [groupsOf('by', 1), balanced({ by: 'by' }), { ...groupsOf('by', 1) }];
    expect(samplers.map(isTimed)).toEqual([false, false, true]);
  });

  it('splits no group between ranks', async () => {
    const batches = await lab();
    const length = Float64Array.of(150, 20, 60, 50, 50, 60, 50);
    const prompt = ['a', 'b', 'c', 'd', 'a', 'c', 'd'];
    await batches.put({ length, prompt });
    const sampler = balanced({ by: 'length', group: 'prompt' });
    const claim = (rank: number) =>
      batches.claim(['length', 'prompt'], 7, { task: 'train', sampler, step: 1, ranks: 2, rank });
    const shares = await Promise.all([0, 1].map(async (rank) => (await claim(rank))?.get()));
    expect(shares).toEqual([
      { length: Float64Array.of(150, 50, 20), prompt: ['a', 'a', 'b'] },
      { length: Float64Array.of(60, 60, 50, 50), prompt: ['c', 'c', 'd', 'd'] },
    ]);
  });

  it('gives all ranks of a step the same rows, once, also when one asks again', async () => {
    const batches = await lab();
    await batches.put({ n: Float64Array.from({ length: 20 }, (_, n) => n) });
    const claim = (step: number, rank: number) =>
      batches.claim(['n'], 5, { task: 'train', step, ranks: 4, rank }) as Promise<Claim>;
    const claims = await Promise.all([3, 1, 0, 2].map((rank) => claim(7, rank)));
    claims.push(await claim(7, 1));
    for (const each of claims) expect(BatchMeta.rows(each.meta)).toEqual([0, 1, 2, 3, 4]);
    expect(BatchMeta.rows((await claim(8, 0)).meta)).toEqual([5, 6, 7, 8, 9]);
    const done = async () => (await batches.status()).partitions['main']?.tasks['train']?.done;
    for (const each of claims.slice(0, 3)) await each.ack();
    expect(await done()).toBe(0);
    await claims[3]?.ack();
    expect(await done()).toBe(5);
  });

  it('keeps the state of the sampler, and survives one that throws or never ends', async () => {
    const batches = await lab();
    await batches.put({ n: Float64Array.of(0, 1, 2, 3, 4, 5) });
    const every: Sampler<number> = {
      choose: ({ rows }, { state = 0 }) => ({ shares: [[state % rows.length]], state: state + 1 }),
    };
    const claim = (sampler: Sampler<number>) => batches.claim(['n'], 1, { task: 't', sampler });
    expect(await cellsOf(await claim(every), 'n')).toEqual([0]);
    expect(await cellsOf(await claim(every), 'n')).toEqual([2]);
    await expect(claim({ choose: () => { for (;;); } })).rejects.toThrow('longer than 1000 ms'); // prettier-ignore
    await expect(claim({ choose: () => { throw new Error('mine'); } })).rejects.toThrow('mine'); // prettier-ignore
    expect(await cellsOf(await claim(every), 'n')).toEqual([4]);
  });

  it('is asked again if its process has stood still for a second', async () => {
    const batches = await lab();
    await batches.put({ n: [7] });
    const stalls = [2_000];
    const choose = () => (Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stalls.pop() ?? 0), { shares: [[0]] }); // prettier-ignore
    expect(await cellsOf(await batches.claim(['n'], 1, { task: 'slow', sampler: { choose } }), 'n')).toEqual([7]);
  });
});

it('balanced takes a group of 200,000 rows', () => {
  const rows = Array.from({ length: 200_000 }, (_, row) => row);
  const ready = { rows, columns: { n: new Int32Array(rows.length) } };
  const choice = balanced({ by: 'n', group: 'n' }).choose(ready, { count: rows.length, ranks: 1, state: undefined });
  expect(choice?.shares[0]?.length).toBe(rows.length);
});
