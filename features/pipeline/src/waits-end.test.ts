import { Readable } from 'node:stream';
import { pause } from '@muster/base';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it, vi } from 'vitest';
import { balanced, BatchClient, groupsOf, memoryCatalog, type CatalogHandle, type Sampler } from './index.ts';

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const codeOf = (error: { readonly code: string }): string => error.code;

async function lab(rows: number, through = (inner: CatalogHandle): CatalogHandle => inner) {
  const clock = virtualClock();
  const catalog = through(memoryCatalog({ clock }));
  const batches = await BatchClient.open({ catalog, storage: { kind: 'memory' }, clock });
  await batches.put({ x: range(rows) });
  const task = async () => (await batches.status()).partitions['main']?.tasks['t'];
  return { clock, batches, task };
}

it.each([
  ['numbers', (at: number) => at],
  ['texts', (at: number) => `step ${at}`],
])('A late rank that is no faster than the other catches up, with steps that are %s', async (_, stepOf) => {
  const { clock, batches, task } = await lab(12);
  await batches.finish();
  const ranks = range(2).map(async (rank) => {
    await pause(rank * 900, { clock });
    for (const at of range(100)) {
      const claim = await batches.claim(['x'], 1, { task: 't', step: stepOf(at), ranks: 2, rank, lease: 300 });
      if (claim === undefined) return;
      await pause(40, { clock });
      await claim.ack();
    }
  });
  await clock.pass(4_000);
  expect(await task()).toMatchObject({ done: 12 });
  await Promise.all(ranks);
});

it('A rank that fetches its share late has a whole lease', async () => {
  const { clock, batches } = await lab(2);
  const options = { task: 't', step: 0, ranks: 2, sampler: balanced({ by: 'x' }) };
  await (await batches.claim(['x'], 2, { ...options, rank: 0 }))?.ack();
  await clock.pass(59_000);
  const claim = await batches.claim(['x'], 2, { ...options, rank: 1 });
  await clock.pass(59_000);
  await expect(claim?.ack()).resolves.toBeUndefined();
});

it.each<[string, Sampler<number>, number[]]>([
  [
    'takes triples',
    {
      choose: ({ rows }, { count }) => (count % 3 > 0 || rows.length < count ? undefined : { shares: [range(count)] }),
    },
    [3, 4, 5],
  ],
  [
    'rests in turns',
    {
      choose: ({ rows }, { count, state = 0 }) => ({
        shares: [range(state * Math.min(count, rows.length))],
        state: 1 - state,
      }),
    },
    [4],
  ],
])('A last attempt is the smallest claim of a sampler that %s', async (_, sampler, aside) => {
  const { batches } = await lab(6);
  await batches.open({ attempts: 2 });
  await batches.finish();
  const next = () => batches.claim(['x'], 6, { task: 't', sampler });
  for (let claim = await next(); claim !== undefined; claim = await next())
    await ([...claim].includes(4) ? claim.nack('bad') : claim.ack());
  expect((await batches.setAside('t')).map(({ row }) => row)).toEqual(aside);
});

it('The timeout of a claim with a sampler ends the wait for a silent catalog', async () => {
  let isSilent = false;
  const { clock, batches } = await lab(1, (inner) => ({
    call: (...call) => (isSilent ? new Promise(() => {}) : inner.call(...call)),
  }));
  isSilent = true;
  const claim = batches.claim(['x'], 2, { task: 't', sampler: groupsOf('x', 2), timeout: 100 }).catch(codeOf);
  await clock.pass(10_100);
  expect(await claim).toBe('timeout');
});

it('A claim with a sampler keeps its timeout while the ready rows keep changing', async () => {
  let row: number | undefined;
  const { clock, batches } = await lab(100, (inner) => ({
    async call(...call) {
      if (row !== undefined) {
        await pause(10, { clock });
        await inner.call('ask', [{ op: 'clear', partition: 'main', rows: [(row += 1), 1] }]);
      }
      return inner.call(...call);
    },
  }));
  row = 0;
  const sampler: Sampler = { choose: () => undefined };
  const claim = batches.claim(['x'], 2, { task: 't', sampler, timeout: 100 }).catch(codeOf);
  await clock.pass(300);
  expect(await Promise.race([claim, Promise.resolve('waits')])).toBe('timeout');
});

it('A put that is larger than its room does not wait for that room', async () => {
  const { batches } = await lab(0);
  await batches.open({ rows: 10 });
  await batches.put({ x: range(7) }, { room: await batches.reserve(6) });
  expect((await batches.status()).partitions['main']).toMatchObject({ rows: 7, writing: 0 });
});

it.each([undefined, new Error('stop')])('A Readable of a stream that waits can be destroyed: %s', async (error) => {
  const { clock, batches, task } = await lab(2);
  const parts = Readable.from(batches.stream(['x'], { task: 't' })).on('error', () => {});
  await vi.waitFor(async () => (parts.resume(), expect(await task()).toMatchObject({ done: 2 })));
  await clock.pass(10);
  await new Promise((resolve) => parts.destroy(error).on('close', resolve));
  await batches.put({ x: [2] });
  expect(await task()).toMatchObject({ ready: 1, claimed: 0 });
});

it('Replay has each row once after two loops over one stream', async () => {
  const { batches } = await lab(8);
  await batches.finish();
  const stream = batches.stream(['x'], { task: 't', size: 2, claimed: 4, prefetch: 0 });
  const rowsOf = async (parts: AsyncIterable<{ readonly meta: { readonly rows: readonly number[] } }>) => {
    const firsts: unknown[] = [];
    for await (const { meta } of parts) firsts.push(meta.rows[0]);
    return firsts;
  };
  await Promise.all([rowsOf(stream), rowsOf(stream)]);
  expect(await rowsOf(stream.replay())).toEqual([0, 2, 4, 6]);
});

it('A long chain of stages that return their inputs ends behind a bad row', async () => {
  const { batches } = await lab(2);
  await batches.finish();
  const reads = ['x'];
  for (const task of range(15).map((at) => `stage ${at}`)) {
    const { done } = await batches.stage(task, { reads, backoff: 0, onError() {} }, (columns, { rows }) => {
      if (rows.includes(0)) throw new Error('bad');
      return { ...columns, [task]: rows };
    });
    expect(done).toBe(1);
    reads.push(task);
  }
});

it('A reset forgets the failures of rows that are ready', async () => {
  const { batches } = await lab(1);
  await (await batches.claim(['x'], 1, { task: 't' }))?.nack('bad');
  await batches.reset('t');
  expect((await batches.claim(['x'], 1, { task: 't' }))?.attempt(0)).toBe(1);
});
