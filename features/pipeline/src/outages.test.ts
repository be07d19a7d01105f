import { ClusterError, pause } from '@muster/base';
import { virtualClock } from '@muster/rexi/testing';
import { StoreError } from '@muster/store';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Partition } from './catalog/partition.ts';
import { defaultKept, isAtDefaultLimit } from './catalog/tokens.ts';
import { BatchClient, memoryCatalog, type BlockStore } from './index.ts';
import { openStorage } from './storage/open-storage.ts';
import { SpreadBlocks } from './storage/spread-blocks.ts';

async function lab(rows: number) {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warnings.mockRestore());
  const clock = virtualClock();
  const batches = await BatchClient.open({ catalog: memoryCatalog({ clock }), storage: { kind: 'memory' }, clock });
  await batches.put({ x: new Int8Array(rows) });
  await batches.finish();
  const start = clock.now();
  const seconds = () => Math.floor((clock.now() - start) / 1_000);
  return { clock, batches, seconds, said: () => warnings.mock.calls.map(([text]) => text) };
}

const quiet = { reads: ['x'], size: 1, ordered: true, onError: () => undefined };

it.each(['stage', 'stream'])('A %s waits for a service that is away, and keeps the order', async (kind) => {
  const { clock, batches, seconds } = await lab(2);
  const calls: string[] = [];
  const ask = ([row]: readonly number[]): void => {
    calls.push(`${row} at ${seconds()}`);
    if (seconds() < 4) throw new Error('refused');
  };
  const loop = async (): Promise<void> => {
    for await (const { meta } of batches.stream(['x'], { task: 't', size: 1 })) ask(meta.rows);
  };
  const loops = (): Promise<void> => loop().catch(loops);
  const working = kind === 'stage' ? batches.stage('t', quiet, (_, { rows }) => ask(rows)) : loops();
  await Promise.all([working, clock.pass(8_000)]);
  expect(calls).toEqual(['0 at 0', '0 at 1', '0 at 3', '0 at 7', '1 at 7']);
});

it('A stage that restarts during an outage keeps the order', async () => {
  const { clock, batches, seconds } = await lab(2);
  await (await batches.claim(['x'], 1, { task: 't' }))?.nack('refused');
  const calls: number[] = [];
  const stage = batches.stage('t', quiet, (_, { rows }) => {
    calls.push(...rows);
    if (seconds() < 1) throw new Error('refused');
  });
  await Promise.all([stage, clock.pass(4_000)]);
  expect(calls).toEqual([0, 0, 1]);
});

it('No later claim passes a bad row during its backoff, and it is set aside with a warning', async () => {
  const { clock, batches, said } = await lab(12);
  const stage = batches.stage('t', { ...quiet, size: 4 }, (_, { rows }) => void (rows.includes(1) && JSON.parse('{')));
  await clock.pass(500);
  expect((await batches.status()).partitions['main']?.tasks['t']).toMatchObject({ done: 3, setAside: [] });
  await clock.pass(15_000);
  expect([(await stage).failed, said()]).toEqual([5, [expect.stringMatching(/"t" has set aside .* Row 1 /)]]);
});

it('The catalog warns of a row that the end of a lease sets aside', async () => {
  const { clock, batches, said } = await lab(1);
  await batches.open({ attempts: 1 });
  await batches.claim(['x'], 1, { task: 't', lease: 10 });
  await clock.pass(20);
  await batches.status();
  expect(said()).toEqual([expect.stringContaining('its lease ended')]);
});

it.each(['maintenance', 'down', 'unknown_job'] as const)('A stage counts no attempt for %s', async (code) => {
  const { clock, batches, seconds } = await lab(1);
  await batches.open({ attempts: 1 });
  const stage = batches.stage('t', quiet, () => {
    if (seconds() < 2) throw new ClusterError(code, 'Not now.', { detail: 'deployment' });
  });
  await clock.pass(4_000);
  expect(await stage).toEqual({ done: 1, dropped: 0, failed: 0 });
});

it('The other rows of a claim are done while the cluster keeps interrupting one', async () => {
  const { clock, batches, seconds } = await lab(8);
  await batches.open({ attempts: 1 });
  const stage = batches.stage('t', { ...quiet, size: 8 }, (_, { rows }) => {
    if (rows.includes(2) && seconds() < 60) throw new ClusterError('down', 'Its node is away.');
  });
  await clock.pass(4_000);
  expect((await batches.status()).partitions['main']?.tasks['t']).toMatchObject({ done: 7, setAside: [] });
  await clock.pass(60_000);
  expect(await stage).toEqual({ done: 8, dropped: 0, failed: 0 });
});

it('A stage names the option that lets rows pass, unless it is set', async () => {
  const { clock, batches, said } = await lab(1);
  await Promise.all([batches.stage('t', { ...quiet, ordered: undefined }, () => JSON.parse('{')), clock.pass(16_000)]);
  expect(said()).toEqual([expect.stringContaining('`ordered: false`'), expect.stringContaining('set aside')]);
});

it.each([1, 32])('Without order, bad rows wait side by side, and claims of %i pass them', async (size) => {
  const { clock, batches } = await lab(300);
  const stage = batches.stage('t', { ...quiet, size, ordered: false }, (_, { rows }) => {
    if (rows.some((row) => row % 50 === 49)) throw new Error('bad');
  });
  const task = async () => (await batches.status()).partitions['main']?.tasks['t'];
  await clock.pass(900);
  expect((await task())?.done).toBe(294);
  await clock.pass(15_000);
  expect((await task())?.setAside).toHaveLength(6);
  expect(await stage).toEqual({ done: 294, dropped: 0, failed: 30 });
});

it.each([0, 10])('Without order, an outage from row %i on stops the claims, and sets nothing aside', async (first) => {
  const { clock, batches, seconds } = await lab(100);
  const refused = new Set<number>();
  const stage = batches.stage('t', { ...quiet, ordered: false }, (_, { rows: [row = 0] }) => {
    if (row < first || seconds() >= 14) return;
    refused.add(row);
    throw new Error('refused');
  });
  await clock.pass(30_000);
  expect((await stage).done).toBe(100);
  expect([...refused]).toEqual(first === 0 ? [0] : [10, 11]);
});

it('A put and a read wait for the node of a unit that restarts, but not for ever', async () => {
  const clock = virtualClock();
  const [catalog, unit] = [memoryCatalog({ clock }), await openStorage({ kind: 'memory' })];
  let backAt = 0;
  const error = new StoreError('lost', { cause: new ClusterError('maintenance', 'The node is draining.') });
  const refuse = (blocks: readonly unknown[]) => Promise.resolve(blocks.map(() => ({ ok: false as const, error })));
  const restarting: BlockStore = {
    putMany: (blocks) => (clock.now() < backAt ? refuse(blocks) : unit.putMany(blocks)),
    getMany: (blocks) => (clock.now() < backAt ? refuse(blocks) : unit.getMany(blocks)),
    deleteMany: (blocks) => unit.deleteMany(blocks),
    close: () => unit.close(),
  };
  const [writer, reader] = [0, 1].map(() => BatchClient.open({ catalog, storage: restarting, clock }));
  await Promise.all([writer, reader]);
  backAt = clock.now() + 10_000;
  const [meta] = await Promise.all([(await writer!).put({ x: [7] }), clock.pass(11_000)]);
  backAt = clock.now() + 10_000;
  const [cells] = await Promise.all([(await reader!).get(meta), clock.pass(11_000)]);
  expect([...cells['x']!]).toEqual([7]);
  backAt = Infinity;
  await Promise.all([
    expect((await writer!).put({ x: [8] })).rejects.toMatchObject({ code: 'storage' }),
    clock.pass(31_000),
  ]);
});

it('The failure of a spread put keeps the absence of a node as its cause, also while the unit is left out', async () => {
  const down = new ClusterError('down', 'The node restarts.');
  const away = { putMany: () => Promise.reject(down) } as unknown as BlockStore;
  const spread = new SpreadBlocks({ units: { a: await openStorage({ kind: 'memory' }), b: away }, copies: 2 });
  for (const name of ['first', 'second'])
    expect(await spread.putMany([{ name, bytes: Buffer.of(1) }])).toMatchObject([{ error: { cause: down } }]);
});

it('A loader that runs again stores nothing, although a task has removed its 1,200 puts', async () => {
  await using batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  await batches.open({ removeAfter: ['t'] });
  await Promise.all(Array.from({ length: 1_200 }, (_, n) => batches.put({ x: [n] }, { token: `${n}` })));
  await (await batches.claim(['x'], 1_200, { task: 't' }))?.ack();
  await batches.put({ x: [0] }, { token: '0' });
  expect((await batches.status()).partitions['main']?.rows).toBe(0);
});

it('Only a limit of tokens that nobody has chosen is worth a warning', () => {
  const full = Object.assign(new Partition('main'), { tokens: { size: defaultKept }, next: defaultKept + 1 });
  expect(isAtDefaultLimit(full)).toBe(true);
  full.options = { tokens: defaultKept };
  expect(isAtDefaultLimit(full)).toBe(false);
});

it.each([
  ['maintenance', 6],
  ['down', 30],
] as const)('A stage keeps its order and its whole claims through a long outage with %s', async (code, most) => {
  const { clock, batches, seconds } = await lab(64);
  const done: (readonly number[])[] = [];
  let calls = 0;
  const stage = batches.stage('t', { ...quiet, size: 32 }, async (_, { rows }) => {
    calls += 1;
    await pause(100, { clock });
    if (seconds() < 6) throw new ClusterError(code, 'Not now.');
    done.push(rows);
  });
  await Promise.all([stage, clock.pass(20_000)]);
  expect([done.length, done.flat()]).toEqual([2, [...Array(64).keys()]]);
  expect(calls).toBeLessThan(most);
});

it.each([
  [4, 1],
  [1, 0],
])('Without order, claims of %i pass the row %i that is always interrupted, one call at a time', async (size, bad) => {
  const { clock, batches, seconds } = await lab(40);
  let [running, most] = [0, 0];
  const stage = batches.stage('t', { ...quiet, size, ordered: false }, async (_, { rows }) => {
    most = Math.max(most, (running += 1));
    await pause(500, { clock });
    running -= 1;
    if (rows.includes(bad) && seconds() < 60) throw new ClusterError('unavailable', 'Its shard is away.');
  });
  await clock.pass(40_000);
  expect((await batches.status()).partitions['main']?.tasks['t']?.done).toBe(39);
  await clock.pass(90_000);
  expect([await stage, most]).toEqual([{ done: 40, dropped: 0, failed: 0 }, 1]);
});

it('A stage splits a claim that is too much for a node', async () => {
  const { clock, batches } = await lab(32);
  const stage = batches.stage('t', { ...quiet, size: 32 }, (_, { rows }) => {
    if (rows.length > 16) throw new ClusterError('overloaded', 'Too many jobs wait.');
  });
  await clock.pass(10_000);
  expect((await stage).done).toBe(32);
});

it('Without order, the other rows pass several interrupted ones at the head of a claim', async () => {
  const { clock, batches, seconds } = await lab(64);
  const stage = batches.stage('t', { ...quiet, size: 32, ordered: false }, (_, { rows }) => {
    if (rows.some((row) => row < 8) && seconds() < 30) throw new ClusterError('unavailable', 'Its shard is away.');
  });
  await clock.pass(10_000);
  expect((await batches.status()).partitions['main']?.tasks['t']?.done).toBe(56);
  await Promise.all([stage, clock.pass(90_000)]);
});

it('Without order, a stage claims nothing new while the cluster interrupts all rows', async () => {
  const { clock, batches, seconds } = await lab(40);
  const refused = new Set<number>();
  const stage = batches.stage('t', { ...quiet, size: 4, ordered: false }, (_, { rows }) => {
    if (seconds() >= 60) return;
    for (const row of rows) refused.add(row);
    throw new ClusterError('down', 'Not now.');
  });
  await clock.pass(70_000);
  expect([(await stage).done, refused.size]).toEqual([40, 4]);
});

/** A loop over single rows that begins again after each error. */
async function looping(batches: BatchClient, ordered: boolean | undefined, work: (row: number) => void): Promise<void> {
  try {
    for await (const { meta } of batches.stream(['x'], { task: 't', size: 1, ordered })) work(meta.rows[0]!);
  } catch {
    await looping(batches, ordered, work);
  }
}

it('A stream names the option that lets rows pass', async () => {
  const { clock, batches, said } = await lab(1);
  await Promise.all([looping(batches, undefined, () => JSON.parse('{')), clock.pass(16_000)]);
  expect(said()).toEqual([expect.stringContaining('`ordered: false`'), expect.stringContaining('set aside')]);
});

it('Without order, the later parts of a stream pass bad ones, which keep their backoff', async () => {
  const { clock, batches, seconds } = await lab(30);
  const [done, tries] = [[] as number[], [] as number[]];
  const working = looping(batches, false, (row) => {
    if (row === 10) tries.push(seconds());
    if (row % 10 === 0) throw new Error('bad');
    done.push(row);
  });
  await clock.pass(900);
  expect(done).toHaveLength(27);
  await Promise.all([working, clock.pass(16_000)]);
  expect(tries).toEqual([0, 1, 3, 7, 15]);
});

it('Without order, an outage stops the claims of a stream, and sets nothing aside', async () => {
  const { clock, batches, seconds } = await lab(30);
  const [done, refused] = [new Set<number>(), new Set<number>()];
  const working = looping(batches, false, (row) => {
    if (row < 10 || seconds() >= 14) return void done.add(row);
    refused.add(row);
    throw new Error('refused');
  });
  await Promise.all([working, clock.pass(40_000)]);
  expect([done.size, [...refused]]).toEqual([30, [10, 11]]);
});
