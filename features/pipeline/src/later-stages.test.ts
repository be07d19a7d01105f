import { systemClock } from '@muster/base';
import { virtualClock } from '@muster/rexi/testing';
import { MemoryConnector } from '@muster/store';
import { expect, it } from 'vitest';
import { BatchClient, BatchMeta, groupsOf, memoryCatalog, toArrow, type Claim, type Sampler } from './index.ts';
import { connectorBlocks } from './storage/connector-blocks.ts';

const open = () => BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

async function inPairs(batches: BatchClient, writes: string): Promise<void> {
  const sampler = groupsOf('prompt', 2);
  for await (const { meta } of batches.stream(['prompt'], { task: 'pairs', size: 2, sampler }))
    await batches.put({ [writes]: [0, 1] }, { rows: meta });
}

it('Tasks behind a sampler end although an incomplete group stays, also after a restore', async () => {
  await using batches = await open();
  await batches.put({ prompt: [1, 1, 2] });
  await batches.finish();
  await inPairs(batches, 'rank');
  await batches.stage('weigh', { reads: ['rank'] }, ({ rank = [] }) => ({ weight: rank }));
  const kept = connectorBlocks(new MemoryConnector());
  await batches.checkpoint(kept, 'end');
  await using copy = await open();
  await copy.restore(kept, 'end');
  expect(await copy.stage('train', { reads: ['weight'] }, () => undefined)).toMatchObject({ done: 2 });
});

it('A row that a sampler has left is still waited for by tasks that need nothing of it', async () => {
  await using batches = await open();
  await batches.put({ prompt: [1, 1, 2] });
  await batches.finish();
  await inPairs(batches, 'rank');
  await expect(batches.claim(['label'], 3, { task: 'other', timeout: 0 })).rejects.toMatchObject({ code: 'timeout' });
});

it('A put with the meta of a part counts only for its own task', async () => {
  await using batches = await open();
  await batches.open({ attempts: 1 });
  await batches.put({ x: [0, 1] });
  await batches.finish();
  const preview = await batches.claim(['x'], 1, { task: 'preview' });
  for await (const { meta } of batches.stream(['x'], { task: 'add', size: 1 })) {
    if (meta.rows[0] === 1) break;
    await batches.put({ y: [0] }, { rows: BatchMeta.slice(meta) });
  }
  await preview?.ack();
  await (await batches.claim(['y'], 2, { task: 'last' }))?.ack();
  expect(await batches.claim(['y'], 2, { task: 'last', timeout: 0 })).toBeUndefined();
});

it('The rows of a meta or of a stage stay those of their partition', async () => {
  await using batches = await open();
  await batches.put({ x: ['kept'] });
  const scratch = await batches.put({ x: ['old'] }, { partition: 'scratch' });
  await batches.finish('scratch');
  await batches.stage('edit', { reads: ['x'], partition: 'scratch' }, async (_, { rows }) => {
    await batches.put({ x: ['new'] }, { rows });
  });
  expect(await batches.get(scratch)).toEqual({ x: ['new'] });
  await batches.clear(scratch.rows);
  expect(await batches.get(await batches.list())).toEqual({ x: ['kept'] });
});

it('A sampler may return its places as bytes, whatever the numbers of the rows', async () => {
  await using batches = await open();
  await batches.open({ attempts: 2 });
  await batches.put({ x: range(258) });
  await (await batches.claim(['x'], 256, { task: 'eat' }))?.ack();
  let calls = 0;
  const sampler: Sampler = {
    choose: (_, { count }) => ((calls += 1) > 9 ? undefined : { shares: [Uint8Array.from(range(count)) as never] }),
  };
  await (await batches.claim(['x'], 2, { task: 'eat', sampler, timeout: 0 }))?.nack('bad');
  expect([...((await batches.claim(['x'], 2, { task: 'eat', sampler, timeout: 0 })) ?? [])]).toEqual([256]);
});

it.each(['stream', 'stage'])('A row loses no attempt while it waits in a %s whose process dies', async (kind) => {
  const clock = virtualClock();
  const [catalog, storage] = [memoryCatalog({ clock }), connectorBlocks(new MemoryConnector())];
  const batches = await BatchClient.open({ catalog, storage, clock });
  await batches.open({ attempts: 2 });
  await batches.put({ x: ['good', 'bad'] });
  const first = await batches.claim(['x'], 1, { task: 'eat' });
  const never = new Promise<never>(() => undefined);
  let isDead = false;
  const call: typeof catalog.call = (...all) => (isDead ? never : catalog.call(...all));
  const dying = await BatchClient.open({ catalog: { call }, storage, clock });
  if (kind === 'stage') void dying.stage('eat', { reads: ['x'], size: 1, concurrency: 2 }, () => never);
  else void dying.stream(['x'], { task: 'eat', size: 1 })[Symbol.asyncIterator]().next();
  await clock.pass(1_000);
  await first?.nack('once');
  await clock.pass(1_000);
  isDead = true;
  await clock.pass(61_000);
  const again = await batches.claim(['x'], 1, { task: 'eat', timeout: 0 });
  expect([...(again ?? [])]).toEqual([0]);
});

it.each(['stream', 'stage'])('Timers get a turn between the parts of a %s whose work never waits', async (kind) => {
  let [now, turns] = [0, 0];
  const clock = {
    now: () => now,
    after: () => ({ cancel() {} }),
    soon: (run: () => void) => ((turns += 1), systemClock.soon(run)),
  };
  await using batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' }, clock });
  await batches.put({ x: range(3) });
  await batches.finish();
  const seen = new Set<number>();
  const work = (): void => void ((now += 1_000), seen.add(turns));
  if (kind === 'stage') await batches.stage('eat', { reads: ['x'], size: 1 }, work);
  else for await (const _ of batches.stream(['x'], { task: 'eat', size: 1, claimed: 3, prefetch: 0 })) work();
  expect(seen.size).toBe(3);
});

it('Of a row that a put names twice, the last cell counts', async () => {
  await using batches = await open();
  await batches.put({ x: [0] });
  await batches.put({ y: ['old', 'new'] }, { rows: [0, 0] });
  expect(await batches.get(await batches.list(['y']))).toEqual({ y: ['new'] });
});

it('Metas with different columns are not joined, in either order', async () => {
  await using batches = await open();
  const metas = [await batches.put({ x: [1] }), await batches.put({ x: [2], y: [3] })];
  for (const all of [metas, metas.toReversed()]) expect(() => BatchMeta.concat(all)).toThrow('no column "y"');
});

it('Cells that Arrow cannot hold are refused', async () => {
  await expect(toArrow({ text: [['\u{1F600}'.slice(0, 1)]] })).rejects.toThrow('surrogate');
  await expect(toArrow({ map: [new Map([[null, 1]])] })).rejects.toThrow('null as a key');
});

it('A put with the rows of a claim is refused after its lease, also with a part of its meta', async () => {
  const clock = virtualClock();
  await using batches = await BatchClient.open({
    catalog: memoryCatalog({ clock }),
    storage: { kind: 'memory' },
    clock,
  });
  await batches.put({ x: [0] });
  await batches.finish();
  const late = (await batches.claim(['x'], 1, { task: 't', lease: 100 })) as Claim;
  clock.advance(200);
  const parts: BatchMeta[] = [];
  for await (const { meta } of batches.stream(['x'], { task: 't', backoff: 0 })) parts.push(meta);
  await batches.reset('t');
  await batches.put({ y: ['good'] }, { rows: BatchMeta.concat(parts) });
  const { meta } = late;
  for (const rows of [late, meta, BatchMeta.rows(meta), BatchMeta.concat([BatchMeta.slice(meta)])])
    await expect(batches.put({ y: ['late'] }, { rows })).rejects.toMatchObject({ code: 'expired' });
  expect(await batches.get(await batches.list(['y']))).toEqual({ y: ['good'] });
});
