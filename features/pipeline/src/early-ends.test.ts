import { pause } from '@muster/base';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { loopYielder } from './claim.ts';
import { BatchClient, memoryCatalog } from './index.ts';
import type { StageWork } from './stage.ts';

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

async function lab(rows: number) {
  const clock = virtualClock();
  const batches = await BatchClient.open({ catalog: memoryCatalog({ clock }), storage: { kind: 'memory' }, clock });
  await batches.put({ x: range(rows) });
  const task = async () => (await batches.status()).partitions['main']?.tasks['t'];
  /** One of two ranks does a step. Returns its rows. */
  const step = async (at: number, rank: number): Promise<number[]> => {
    const claim = await batches.claim(['x'], 1, { task: 't', step: at, ranks: 2, rank, lease: 300 });
    await claim?.ack();
    return [...(claim ?? [])];
  };
  return { clock, batches, task, step };
}

it.each<[string, StageWork]>([
  ['returns early', () => undefined],
  ['drops what it has not finished', (_, { drop }) => drop(1)],
  ['returns cells that it has not filled', () => ({ y: new Float64Array(2) })],
])('A stage that is aborted gives its rows back if its function %s', async (_, rest) => {
  const { batches, task } = await lab(2);
  const stop = new AbortController();
  const stage = batches.stage('t', { reads: ['x'], signal: stop.signal }, (...part) => (stop.abort(), rest(...part)));
  await expect(stage).rejects.toMatchObject({ code: 'cancelled' });
  expect([await task(), (await batches.list(['y'])).rows]).toMatchObject([{ ready: 2, done: 0 }, []]);
});

it('A stage refuses an async generator, which would never run', async () => {
  const { batches, task } = await lab(2);
  await batches.finish();
  const work = async function* () {
    yield await Promise.resolve({ y: [1, 2] });
  };
  await expect(batches.stage('t', { reads: ['x'] }, work as never)).rejects.toMatchObject({ code: 'bad_request' });
  expect(await task()).toMatchObject({ ready: 2 });
});

it('A stage that loses its lease reports only the rows that had not ended', async () => {
  const clock = virtualClock();
  const inner = memoryCatalog({ clock });
  const call: typeof inner.call = (handler, ops, bounds) =>
    JSON.stringify(ops).includes('"extend"') ? Promise.resolve([null]) : inner.call(handler, ops, bounds);
  const batches = await BatchClient.open({ catalog: { call }, storage: { kind: 'memory' }, clock });
  await batches.put({ x: range(4) });
  await batches.finish();
  const failed: number[] = [];
  const options = { reads: ['x'], lease: 300, onError: (_: unknown, rows: readonly number[]) => failed.push(...rows) };
  const stage = batches.stage('t', options, async (_, { rows }) => {
    if (rows.length === 4) throw new Error('too many');
    if (rows[0] === 2 && failed.length === 0) await pause(350, { clock });
  });
  await clock.pass(1_000);
  expect([await stage, failed]).toEqual([{ done: 4, dropped: 0, failed: 2 }, [2, 3]]);
});

it('Rows of a step that a rank is past return although it fetches later ones', async () => {
  const { clock, batches, task, step } = await lab(1);
  await step(0, 0);
  await clock.pass(400);
  await step(0, 1);
  for (const at of [1, 2, 3, 4]) {
    await batches.put({ x: [at] });
    for (const rank of [1, 0]) await step(at, rank);
    await clock.pass(200);
  }
  expect(await task()).toMatchObject({ claimed: 0, ready: 1, done: 4 });
});

it('No rank is behind a step whose rows were cleared', async () => {
  const { batches, step } = await lab(1);
  await step(5, 0);
  await batches.clear();
  await batches.put({ x: [1] });
  expect([await step(0, 1), await step(0, 0)]).toEqual([[1], [1]]);
});

it('Timers get a turn between synchronous parts, also if the first began after some input', async () => {
  const order: string[] = [];
  let now = 0;
  const soon = (run: () => void) => void setImmediate(() => (order.push('turn'), run()));
  const yieldToLoop = loopYielder({ now: () => now, after: () => ({ cancel() {} }), soon });
  await yieldToLoop();
  now = 100;
  await yieldToLoop();
  // Only between two of these do timers run for certain.
  expect(order).toEqual(['turn', 'turn']);
});

it('A stage with concurrency does the rows that its onError gives back at the end', async () => {
  const { clock, batches } = await lab(1);
  await batches.open({ attempts: 1 });
  await batches.finish();
  const onError = () => pause(50, { clock }).then(() => batches.retry('t'));
  let calls = 0;
  const stage = batches.stage('t', { reads: ['x'], concurrency: 2, onError }, () => {
    if ((calls += 1) === 1) throw new Error('busy');
  });
  await clock.pass(1_000);
  expect(await stage).toEqual({ done: 1, dropped: 0, failed: 1 });
});

it('A stage aborts its function when its client is closed', async () => {
  const { batches, task } = await lab(2);
  let isAborted = false;
  const stage = batches.stage('t', { reads: ['x'] }, async (_, { signal }) => {
    await batches.close();
    isAborted = signal.aborted;
  });
  await expect(stage).rejects.toMatchObject({ code: 'closed' });
  expect([isAborted, await task()]).toMatchObject([true, { ready: 2 }]);
});

it('A stage does not take an error that is returned for success', async () => {
  const { batches, task } = await lab(2);
  await batches.finish();
  const stage = batches.stage('t', { reads: ['x'] }, () => new Error('down') as never);
  await expect(stage).rejects.toMatchObject({ code: 'bad_request' });
  expect(await task()).toMatchObject({ ready: 2 });
});

it('A drop that comes too late says so', async () => {
  const { batches } = await lab(1);
  await batches.finish();
  let late = (): void => undefined;
  await batches.stage('t', { reads: ['x'] }, (_, { drop }) => void (late = () => drop(0)));
  expect(late).toThrow('after it had returned');
});

it.each([2_000, 12_000])('Small puts do not overtake a large one while a row goes each %i ms', async (ms) => {
  const { clock, batches } = await lab(10);
  await batches.open({ rows: 10, removeAfter: ['t'] });
  const order: number[] = [];
  const put = (rows: number) => batches.put({ x: range(rows) }).then(() => order.push(rows));
  const stage = batches.stage('t', { reads: ['x'], size: 1 }, () => pause(ms, { clock }));
  const puts = [put(8), pause(100, { clock }).then(() => put(1))];
  await clock.pass(10 * ms);
  expect(order).toEqual([8, 1]);
  await batches.finish();
  await clock.pass(10 * ms);
  await Promise.all([stage, ...puts]);
});

it.each([
  ['no row is claimed', false, 6_000],
  ['a claim does not end', true, 66_000],
])('A large put for which no room comes lets others pass if %s', async (_, isClaimed, ms) => {
  const { clock, batches } = await lab(5);
  await batches.open({ rows: 10 });
  if (isClaimed) await batches.claim(['x'], 1, { task: 't', lease: 600_000 });
  const large = batches.put({ x: range(8) }).catch(() => undefined);
  const small = pause(100, { clock }).then(() => batches.put({ x: [1] }));
  await clock.pass(ms);
  expect((await batches.list(['x'])).rows).toEqual([0, 6]);
  await Promise.all([small, large, batches.finish()]);
});

it('Small puts do not overtake a large one while producers take long to fill their rooms', async () => {
  const { clock, batches } = await lab(0);
  await batches.open({ rows: 10, removeAfter: ['t'] });
  const stage = batches.stage('t', { reads: ['x'] }, () => undefined);
  const room = await batches.reserve(5);
  const order: number[] = [];
  const put = (rows: number) => batches.put({ x: range(rows) }).then(() => order.push(rows));
  const puts = [put(8), pause(100, { clock }).then(() => put(1))];
  await clock.pass(20_000);
  await batches.put({ x: range(5) }, { room });
  await Promise.all(puts);
  expect(order).toEqual([8, 1]);
  await Promise.all([stage, batches.finish()]);
});
