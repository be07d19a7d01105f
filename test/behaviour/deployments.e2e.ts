import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster } from 'muster';
import { startRedis } from '@muster/rigs/servers';
import type { ObjectRef } from '@muster/store';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { muster } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/deployments.mjs', import.meta.url));
const keys = [...'abcdefgh'.split(''), 'large'];
let lab: Lab;
beforeEach(() => void (lab = new Lab({ spares: 0, timeouts: 'real' })));
afterEach(() => lab.close());

async function add(cluster: Cluster, by: number, prefix = ''): Promise<unknown[]> {
  return [...new Set(await Promise.all(keys.map((key) => cluster.actor('counter', prefix + key).call('add', by))))];
}

async function stop(node: Worker, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  process.kill(node.pid, signal);
  await node.ended;
}

const whenUp = (cluster: Cluster, count: number) =>
  until(`${count} nodes are up`, () => cluster.nodes().filter(({ state }) => state === 'up').length === count);
const again = ({ id, address }: Worker, ...args: string[]) =>
  lab.node(id, { jobs, args: ['--listen', address, ...args] });

async function pair(...args: string[]) {
  const [a, b] = (await lab.nodes(['a', 'b'], { jobs, args })) as [Worker, Worker];
  return { a, b, cluster: await lab.cluster([a.address, b.address]) };
}

it(
  'Snapshots follow their actors through a restart under the load of two services, and wait for a lost node until it is given up',
  { tags: 'long' },
  async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    onTestFinished(() => warn.mockRestore());
    const warnings = () => warn.mock.calls.filter(([text]) => String(text).includes('snapshots'));
    const { a, b, cluster } = await pair();
    const services = [cluster, await lab.cluster([a.address, b.address])];
    await Promise.all([add(cluster, 100), add(cluster, 5, 'removed ')]);
    const load = { isOver: false, rounds: 0 };
    const loops = services.map(async (service) => {
      for (; !load.isOver; load.rounds += 1) await add(service, 1, 'busy ');
    });
    await stop(a);
    expect(await add(cluster, 10)).toEqual([110]);
    await add(cluster, -5, 'removed ');
    const back = await again(a);
    await Promise.all(services.map((service) => whenUp(service, 2)));
    load.isOver = true;
    await Promise.all(loops);
    expect(await add(cluster, 0, 'busy ')).toEqual([load.rounds]);
    expect(await add(cluster, 1)).toEqual([111]);
    expect(await add(cluster, 1, 'removed ')).toEqual([1]);
    expect(warnings()).toEqual([]);

    await stop(back, 'SIGKILL');
    await until('a is lost', () => cluster.nodes().some(({ state }) => state === 'dialling'));
    const refusal = { code: 'unavailable', message: expect.stringContaining('muster actors give-up a') as unknown };
    await expect(add(cluster, 0)).rejects.toMatchObject(refusal);
    const nodes = cluster.nodes().map(({ address }) => address);
    const command = await muster('actors', 'give-up', 'a', '--nodes', nodes.join(), '--secret', lab.secretFile);
    expect([command.errors, command.ending]).toEqual(['', { code: 0 }]);
    expect(new Set(await add(cluster, 0))).toEqual(new Set([110, 111]));
    expect(warnings()).toEqual([]);
  },
);

it('Snapshots wait for a lost node that a later service does not list, also after a restart, until it is given up', async () => {
  const { a, b, cluster } = await pair();
  await add(cluster, 100);
  await stop(b, 'SIGKILL');
  await cluster.close();
  await stop(a);
  const back = await again(a);
  const later = await lab.cluster([a.address]);
  const refusal = { code: 'unavailable', message: expect.stringContaining('muster actors give-up b') as unknown };
  await expect(add(later, 0)).rejects.toMatchObject(refusal);
  const command = await muster('actors', 'give-up', 'b', '--nodes', a.address, '--secret', lab.secretFile);
  expect([command.errors, command.ending]).toEqual(['', { code: 0 }]);
  await stop(back);
  await again(a);
  expect(new Set(await add(await lab.cluster([a.address]), 1, 'new '))).toEqual(new Set([1]));
}, 120_000);

it(
  'Snapshots go to a shared log store as its nodes restart with it, and a node with an empty disk finds them there',
  { tags: 'long' },
  async () => {
    const redis = await startRedis();
    onTestFinished(() => redis.stop());
    const logs = join(lab.dir, 'logs.json');
    writeFileSync(logs, JSON.stringify({ kind: 'redis', url: redis.url }), { mode: 0o600 });
    const { a, b, cluster } = await pair();
    await add(cluster, 100);
    await stop(a);
    const back = await again(a, '--logs', logs);
    await whenUp(cluster, 2);
    expect(await add(cluster, 1)).toEqual([101]);
    await stop(b);
    await stop(back);
    const c = await lab.node('c', { jobs, args: ['--logs', logs, '--snapshots-in-logs'] });
    expect(await add(await lab.cluster([c.address]), 1)).toEqual([102]);
    await stop(c);
    const unasked = await lab.node('d', { jobs, args: ['--logs', logs] });
    const last = await lab.cluster([unasked.address]);
    expect(await add(last, 1)).toEqual([103]);
    await expect(last.actor('counter', 'a', { node: 'd' }).call('add', 1)).rejects.toMatchObject({
      code: 'bad_options',
    });
  },
);

it('A name that is pinned to several nodes has its own snapshot on each, also after a drain', async () => {
  const { a, cluster } = await pair();
  const at = (node: string, key: string, by: number) => cluster.actor('counter', key, { node }).call('add', by);
  expect([await at('b', 'both', 20), await at('a', 'both', 10), await at('a', 'one', 10)]).toEqual([20, 10, 10]);
  await stop(a);
  expect([await at('b', 'both', 1), await at('b', 'one', 1)]).toEqual([21, 1]);
  await again(a);
  await whenUp(cluster, 2);
  expect([await at('a', 'both', 1), await at('a', 'one', 1)]).toEqual([11, 11]);
}, 120_000);

it('A name that is pinned to several nodes has its own snapshot for each in an object store too', async () => {
  const store = join(lab.dir, 'snapshots.json');
  writeFileSync(store, JSON.stringify({ kind: 'file', directory: join(lab.dir, 'objects') }), { mode: 0o600 });
  const { a, b, cluster } = await pair('--snapshots', store);
  const at = (node: string, by: number) => cluster.actor('counter', 'both', { node }).call('add', by);
  expect([await at('a', 10), await at('b', 20)]).toEqual([10, 20]);
  for (const node of [a, b]) await stop(node);
  await Promise.all([a, b].map((node) => again(node, '--snapshots', store)));
  await whenUp(cluster, 2);
  expect([await at('a', 1), await at('b', 1)]).toEqual([11, 21]);
}, 120_000);

it('An actor with a snapshot in a shared store refuses to be called both with and without its node', async () => {
  const a = await lab.node('a', { jobs, args: ['--snapshots', join(lab.dir, 'shared')] });
  const cluster = await lab.cluster([a.address]);
  const plain = (key: string) => cluster.actor('counter', key).call('add', 1);
  const pinned = (key: string) => cluster.actor('counter', key, { node: 'a' }).call('add', 1);
  const refusal = { code: 'bad_options', detail: 'node' };
  expect([await plain('one'), await pinned('two')]).toEqual([1, 1]);
  await expect(pinned('one')).rejects.toMatchObject(refusal);
  await expect(plain('two')).rejects.toMatchObject(refusal);
  expect([await plain('one'), await pinned('two')]).toEqual([2, 2]);
}, 120_000);

it('A node that knows its peers hands its snapshots over while no service is connected', async () => {
  const b = await lab.node('b', { jobs });
  const a = await lab.node('a', { jobs, args: ['--peers', b.address] });
  const cluster = await lab.cluster([a.address]);
  await add(cluster, 100);
  await until(
    'the runner has reached both',
    () => [a, b].flatMap((node) => node.lines('session-opened')).length >= 3,
    60_000,
  );
  await cluster.close();
  await stop(a);
  expect(await add(await lab.cluster([b.address]), 1)).toEqual([101]);
}, 120_000);

it('A node that returns with an older copy of its snapshots gets the newer ones', { tags: 'long' }, async () => {
  const [own, backup] = [join(lab.dir, 'data-a', 'snapshots'), join(lab.dir, 'backup')];
  const [a, b] = (await lab.nodes(['a', 'b'], { jobs })) as [Worker, Worker];
  const alone = await lab.cluster([a.address]);
  await add(alone, 100);
  await stop(a);
  cpSync(own, backup, { recursive: true });
  const back = await again(a);
  const cluster = await lab.cluster([a.address, b.address]);
  expect(await add(cluster, 10)).toEqual([110]);
  await stop(back);
  cpSync(backup, own, { recursive: true });
  await again(a);
  await whenUp(cluster, 2);
  expect(await add(cluster, 1)).toEqual([111]);
});

it('A drain waits for a result by key, and the node takes its share of the waiting calls when it is back', async () => {
  const { a, cluster } = await pair('--executors', '1');
  const ref = (await cluster.call('make', null, { node: 'a', result: 'key' })) as ObjectRef;
  const stopped = stop(a);
  await whenUp(cluster, 1);
  expect(await cluster.call('size', { ref })).toBe(300_000);
  await ref.drop();
  await stopped;

  const args = { on: 'b', file: join(lab.dir, 'open') };
  const free = Array.from({ length: 5 }, () => cluster.call('held', args));
  const named = cluster.call('held', args, { node: 'b' });
  await again(a, '--executors', '1');
  await Promise.all(free.slice(2));
  writeFileSync(args.file, '');
  expect(await Promise.all([...free, named])).toEqual('bbaaab'.split(''));
}, 120_000);

it('Simultaneous messages to more actors than executors wait for their turn', async () => {
  const node = await lab.node('a', { jobs, args: ['--executors', '1'] });
  const cluster = await lab.cluster([node.address]);
  expect(await Promise.all('abcd'.split('').map((key) => cluster.actor('loner', key).call('add', 1)))).toEqual([
    1, 1, 1, 1,
  ]);
}, 120_000);
