import { virtualClock } from '@muster/rexi/testing';
import { expect, it, vi } from 'vitest';
import { BatchClient, groupsOf, memoryCatalog, type CatalogHandle, type Sampler } from './index.ts';

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

async function lab(x: unknown[], through = (inner: CatalogHandle): CatalogHandle => inner) {
  const clock = virtualClock();
  const batches = await BatchClient.open({
    catalog: through(memoryCatalog({ clock })),
    storage: { kind: 'memory' },
    clock,
  });
  await batches.put({ x });
  const task = async () => (await batches.status()).partitions['main']?.tasks['t'];
  /** One step of one of two ranks. Returns its rows. */
  const step = async (rank: number, at: number) => {
    const claim = await batches.claim(['x'], 1, { task: 't', ranks: 2, rank, step: at, timeout: 0 });
    await claim?.ack();
    return claim && [...claim];
  };
  return { clock, batches, task, step };
}

it('The rows that onError gets say their partition', async () => {
  const { batches } = await lab(['stays']);
  await batches.put({ x: ['bad'] }, { partition: 'other' });
  await batches.finish('other');
  await batches.stage(
    't',
    { reads: ['x'], backoff: 0, partition: 'other', onError: (_, rows) => batches.clear(rows) },
    () => Promise.reject(new Error('bad')),
  );
  expect((await batches.status()).partitions).toMatchObject({ main: { rows: 1 }, other: { rows: 0 } });
});

it('A slow rank gets all shared rows, however far the other is ahead', async () => {
  const { clock, task, step } = await lab(range(3));
  for (const at of range(3)) await step(0, at);
  for (const at of range(3)) {
    await clock.pass(40_000);
    expect(await step(1, at)).toEqual([at]);
  }
  expect(await task()).toMatchObject({ done: 3 });
});

it('A rank that has missed its leases catches up with empty claims', async () => {
  const { clock, task, step } = await lab(range(2));
  for (const at of [0, 1]) await step(0, at);
  await clock.pass(60_000);
  for (const at of [2, 3]) await step(0, at);
  expect([await step(1, 0), await step(1, 1), await step(1, 2), await step(1, 3)]).toEqual([[], [], [0], [1]]);
  expect(await task()).toMatchObject({ done: 2, claimed: 0 });
});

it('A sampler whose states lead to no rows waits, or gets to see more', async () => {
  const { batches } = await lab(range(10_000).map(() => 'neither'));
  const sampler: Sampler<number> = {
    columns: ['x'],
    choose({ columns }, { state = 0 }) {
      const at = (columns['x'] as unknown[]).indexOf(['a', 'b'][state]);
      return { shares: [at === -1 ? [] : [at]], state: 1 - state };
    },
  };
  const claim = () => batches.claim(['x'], 1, { task: 't', sampler, timeout: 0 });
  await expect(claim()).rejects.toMatchObject({ code: 'timeout' });
  await batches.put({ x: ['a'] });
  expect([...((await claim()) ?? [])]).toEqual([10_000]);
});

it('A sampler that takes only even counts gets the last rows', async () => {
  const { batches } = await lab(range(7));
  await batches.finish();
  const sampler: Sampler = {
    choose: ({ rows }, { count }) => (count % 2 === 1 || rows.length < count ? undefined : { shares: [range(count)] }),
  };
  expect((await batches.claim(['x'], 8, { task: 't', sampler }))?.count).toBe(6);
});

it('Tasks behind a sampler end although a row is removed while it ends', async () => {
  let isCleared = false;
  const { batches } = await lab([1, 1, 2, 3], (inner) => ({
    async call(handler, args, bounds) {
      if (!isCleared && JSON.stringify(args).includes('"pass"')) {
        isCleared = true;
        await inner.call('ask', [{ op: 'clear', partition: 'main', rows: [3, 1] }]);
      }
      return inner.call(handler, args, bounds);
    },
  }));
  await batches.finish();
  for await (const { meta } of batches.stream(['x'], { task: 't', size: 2, prefetch: 0, sampler: groupsOf('x', 2) }))
    await batches.put({ y: [0, 1] }, { rows: meta });
  await (await batches.claim(['y'], 2, { task: 'last' }))?.ack();
  expect(await batches.claim(['y'], 2, { task: 'last', timeout: 0 })).toBeUndefined();
});

it('A closed client extends no lease', async () => {
  const { clock, batches, task } = await lab([1]);
  await batches.stream(['x'], { task: 't', prefetch: 0 })[Symbol.asyncIterator]().next();
  await batches.close();
  await clock.pass(61_000);
  expect(await task()).toMatchObject({ ready: 1, claimed: 0 });
});

it('A put after its acknowledgement still counts for its task', async () => {
  const { batches } = await lab([0, 1]);
  await batches.open({ attempts: 1 });
  await batches.finish();
  await (await batches.claim(['x'], 2, { task: 'beside' }))?.nack('bad', [1]);
  const claim = await batches.claim(['x'], 1, { task: 't' });
  await claim?.ack();
  await claim?.put({ y: [0] });
  await (await batches.claim(['y'], 2, { task: 'last' }))?.ack();
  await expect(batches.claim(['y'], 2, { task: 'last', timeout: 0 })).rejects.toMatchObject({ code: 'timeout' });
});

it('A stage that is aborted while rows are on their way to it gives them back', async () => {
  const stop = new AbortController();
  let isWaiting = false;
  const inner = memoryCatalog();
  const catalog: CatalogHandle = {
    async call(handler, args, bounds) {
      isWaiting ||= handler === 'wait';
      const answer = await inner.call(handler, args, bounds);
      if (handler === 'wait') stop.abort();
      bounds?.signal?.throwIfAborted();
      return answer;
    },
  };
  await using batches = await BatchClient.open({ catalog, storage: { kind: 'memory' } });
  const stage = batches
    .stage('t', { reads: ['x'], signal: stop.signal }, () => undefined)
    .catch((error: unknown) => error);
  await vi.waitUntil(() => isWaiting, { interval: 1, timeout: 10_000 });
  await batches.put({ x: [1] });
  expect(await stage).toMatchObject({ code: 'cancelled' });
  expect((await batches.status()).partitions['main']?.tasks['t']).toMatchObject({ ready: 1, claimed: 0 });
});
