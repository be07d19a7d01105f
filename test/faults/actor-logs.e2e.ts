import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Cluster } from 'muster';
import { Engine } from '@muster/workflow';
import { lacks, startRedis } from '@muster/rigs/servers';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { actors as runActors } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/durable.mjs', import.meta.url));
const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

/** The exit code of `muster actors`, and what it has printed. */
function actors(words: readonly string[], node?: Worker): Promise<string> {
  const reach = node === undefined ? [] : ['--nodes', node.address, '--secret', lab.secretFile];
  return runActors(...words, ...reach);
}

async function kill(node: Worker): Promise<void> {
  node.signal('SIGKILL');
  await node.ended;
}

const add = (cluster: Cluster) => cluster.actor('quietAccount', 'ada').call('add', {});

it(
  'A node brings its logs to a new store, or an operator moves them, and the old store is refused from then on',
  { tags: 'long' },
  async () => {
    const [old, next] = [join(lab.dir, 'data-m/logs'), join(lab.dir, 'elsewhere')];
    const start = async (logs?: string) => {
      const node = await lab.node('m', { jobs, args: logs === undefined ? [] : ['--logs', logs] });
      return { node, cluster: await lab.cluster([node.address]) };
    };
    const first = await start();
    expect(await add(first.cluster)).toBe(1);
    expect(await actors(['move', old, next])).toMatch(/^2 .*Stop it first/);
    await kill(first.node);

    expect(await actors(['move', old, next])).toMatch(/^0 Moved the logs of 1 actor\./);
    const moved = await start(next);
    expect(await add(moved.cluster)).toBe(2);
    await kill(moved.node);
    const brought = await start(join(lab.dir, 'third'));
    expect(await add(brought.cluster)).toBe(3);
    expect(await actors(['rebalance'], brought.node)).toMatch(/^0 Moved the logs of 0 actors/);
    await kill(brought.node);

    const back = await start();
    expect(await failureOf(add(back.cluster))).toMatchObject({
      message: expect.stringContaining(`were moved to ${next}`) as string,
    });
    expect(await actors(['accept', 'm'], back.node)).toMatch(/^0 m goes on/);
    expect(await add(back.cluster)).toBe(2);
  },
);

it(
  'An operator gives up a lost node, whose actors a new service has refused until then',
  { tags: 'long' },
  async () => {
    const [a, b] = (await lab.nodes(['a', 'b'], { jobs })) as [Worker, Worker];
    const both = await lab.cluster([a.address, b.address]);
    const keys = ['1', '2', '3', '4', '5', '6'];
    const homes = await Promise.all(
      keys.map(async (key) => {
        await both.actor('quietAccount', key).call('add', {});
        return ((await both.actor('quietAccount', key).call('read')) as { node: string }).node;
      }),
    );
    await kill(b);
    const nodes = (async function* () {
      yield [a.address];
    })();
    const lost = (await lab.cluster([a.address], { nodes })).actor('quietAccount', keys[homes.indexOf('b')] as string);
    expect(await failureOf(lost.call('add', {}))).toMatchObject({
      message: expect.stringContaining('muster actors give-up b') as string,
    });
    expect(await actors(['nodes'], a)).toMatch(/^0 NODE.*\na +present +quietAccount\nb +missing +quietAccount\n$/);
    expect(await actors(['give-up', 'b'], a)).toMatch(/^0 /);
    expect(await lost.call('add', {})).toBe(1);
  },
);

it('A local cluster with dataDir waits for a running message and a slow last snapshot when it closes, and warns of one that fails', async () => {
  const slow = new URL('../fixtures/jobs/slow-snapshots.mjs', import.meta.url);
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message);
  process.on('warning', note);
  onTestFinished(() => void process.off('warning', note));
  for (const count of [1, 2]) {
    await using cluster = await Cluster.local({ jobs: slow, dataDir: join(lab.dir, 'slow'), nodes: 1, spares: 0 });
    const counter = cluster.actor('counter', 'a');
    expect(await counter.call('add')).toBe(count);
    if (count === 1)
      await new Promise((onProgress) => void counter.call('dawdle', undefined, { onProgress }).catch(onProgress));
  }
  expect(warnings).toContainEqual(expect.stringMatching(/counter\/a .*the snapshot failed.*not again/));
});

it('A local cluster with dataDir keeps its actors for the next one, which needs all nodes that hold logs', async () => {
  const dataDir = join(lab.dir, 'local');
  const keys = ['1', '2', '3', '4', '5', '6'];
  const addAll = async (nodes: number) => {
    await using cluster = await Cluster.local({ jobs, dataDir, nodes, spares: 0 });
    return new Set(await Promise.all(keys.map((key) => cluster.actor('quietAccount', key).call('add', {}))));
  };
  expect(await addAll(2)).toEqual(new Set([1]));
  expect(await failureOf(addAll(1))).toMatchObject({
    code: 'bad_options',
    message: expect.stringContaining('at least 2') as string,
  });
  expect(await actors(['move', join(dataDir, 'n2/logs'), join(dataDir, 'n1/logs')])).toMatch(/^0 /);
  rmSync(join(dataDir, 'n2'), { recursive: true });
  expect(await addAll(2)).toEqual(new Set([2]));
  expect(readdirSync(dataDir)).toEqual(['n1', 'n2', 'snapshots']);
});

it('A local cluster begins new runs after the logs of a node were moved to another', { tags: 'long' }, async () => {
  const dataDir = join(lab.dir, 'local-runs');
  const steps = new URL('../fixtures/jobs/engine.mjs', import.meta.url);
  const file = join(lab.dir, 'announced');
  const execute = async (nodes: number, runs: string): Promise<void> => {
    await using cluster = await Cluster.local({ jobs: steps, dataDir, nodes, spares: 0 });
    for (const run of runs)
      await new Engine(cluster, { run }).register('announce', { args: { file, text: run } }).execute().done;
  };
  await execute(2, 'abcdef');
  expect(await actors(['move', join(dataDir, 'n2/logs'), join(dataDir, 'n1/logs')])).toMatch(/^0 /);
  rmSync(join(dataDir, 'n2'), { recursive: true });
  await execute(1, 'abcdefg');
  expect(readFileSync(file, 'utf8').replaceAll('\n', '')).toBe('abcdefg');
});

it.skipIf(lacks('redis-server'))(
  'No node starts on a Redis without an append-only file, but its logs can move away',
  { tags: 'long' },
  async () => {
    const redis = await startRedis(['--appendonly', 'no']);
    onTestFinished(() => redis.stop());
    const stock = { kind: 'redis', url: redis.url };
    const addOn = async (logs: { kind: string; [option: string]: unknown }, name: string): Promise<unknown> => {
      await using cluster = await Cluster.local({ jobs, logs, dataDir: join(lab.dir, name), nodes: 1, spares: 0 });
      return await add(cluster);
    };
    expect(await addOn({ ...stock, trustServer: true }, 'trusting')).toBe(1);
    await expect(addOn(stock, 'trusting')).rejects.toThrow(/did not start.*appendonly yes.*trustServer/);
    const [file, directory] = [join(lab.dir, 'stock.json'), join(lab.dir, 'from-stock')];
    writeFileSync(file, JSON.stringify(stock), { mode: 0o600 });
    expect(await actors(['move', file, directory])).toMatch(/^0 Moved the logs of 1 actor\./);
    expect(await addOn({ kind: 'lmdb', directory }, 'trusting')).toBe(2);
  },
);
