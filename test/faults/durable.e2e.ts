import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster } from 'muster';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lacks, startNats, startRedis, type TestServer } from '@muster/rigs/servers';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/durable.mjs', import.meta.url));

interface Account {
  readonly sum: number;
  readonly ids: readonly string[];
  readonly node: string;
  readonly pid: number;
}

function accountIn(cluster: Cluster, key: string, kind = 'account') {
  const actor = cluster.actor(kind, key);
  return {
    add: (by?: number, id?: string) => actor.call('add', { by, id }),
    read: async () => (await actor.call('read')) as Account,
    call: (handler: string) => actor.call(handler),
  };
}

describe('A durable actor with its log in LMDB on its node', () => {
  const lab = new Lab({ timeouts: 'real' });
  let cluster: Cluster;
  beforeAll(async () => {
    const { address } = await lab.node('a', { jobs });
    cluster = await lab.cluster([address]);
  });
  afterAll(() => lab.close());

  it('has every change that was acknowledged when its process was killed', async () => {
    const account = accountIn(cluster, 'killed');
    const sums = await Promise.all(Array.from({ length: 50 }, () => account.add()));
    expect(sums).toEqual(Array.from({ length: 50 }, (_, n) => n + 1));
    const { pid } = await account.read();
    process.kill(pid, 'SIGKILL');
    await until('it lives again', async () => (await account.read().catch(() => undefined))?.pid !== pid);
    expect(await account.read()).toMatchObject({ sum: 50 });
    expect(await account.add()).toBe(51);
  });

  it('keeps what a handler has recorded before it throws or ends its process', async () => {
    const account = accountIn(cluster, 'fails');
    expect(await failureOf(account.call('throws'))).toMatchObject({ code: 'job_failed' });
    expect(await account.read()).toMatchObject({ sum: 1 });
    expect(await failureOf(account.call('dies'))).toMatchObject({ code: 'executor_lost' });
    expect([1, 101]).toContain((await account.read()).sum);
  });

  it('has them when its node was killed, and begins from a snapshot that was written while it worked', async () => {
    const account = accountIn(cluster, 'restarted');
    for (let n = 0; n < 30; n += 1) {
      await account.add(1, `${n}`);
      await new Promise((resolve) => setTimeout(resolve, 20)); // over several snapshots
    }
    const [worker] = lab.workers;
    worker?.signal('SIGKILL');
    await worker?.ended;
    const { address } = await lab.node('a', { jobs });
    const later = await lab.cluster([address]);
    const ids = Array.from({ length: 30 }, (_, n) => `${n}`);
    expect(await accountIn(later, 'restarted').read()).toMatchObject({ sum: 30, ids });
  });
});

it('A durable actor with its log on its node lives only there: while that is away, messages end in `unavailable`', async () => {
  const lab = new Lab({ timeouts: 'real' });
  const nodes = await lab.nodes(['a', 'b'], { jobs });
  const cluster = await lab.cluster(nodes.map(({ address }) => address));
  const account = accountIn(cluster, 'resident');
  expect(await account.add()).toBe(1);
  const { node: home } = await account.read();
  const worker = lab.workers.find(({ id }) => id === home);
  const port = worker?.port ?? 0;
  worker?.signal('SIGKILL');
  await worker?.ended;
  expect(await failureOf(account.add())).toMatchObject({ code: expect.stringMatching(/unavailable|down/) as string });
  expect(await failureOf(account.add())).toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining(`it may be on ${home}`) as string,
  });
  await lab.node(home, { jobs, args: ['--listen', `ws://127.0.0.1:${port}`] });
  await until('its node is back', async () => (await account.read().catch(() => undefined))?.sum === 1);
  expect(await account.add()).toBe(2);
  await lab.close();
});

it('A node that drains hands the logs of its durable actors over, also of those that nobody asks for', async () => {
  const lab = new Lab({ timeouts: 'real' });
  const nodes = await lab.nodes(['a', 'b'], { jobs });
  const cluster = await lab.cluster(nodes.map(({ address }) => address));
  const accounts = Array.from({ length: 6 }, (_, n) => accountIn(cluster, `moves-${n}`));
  for (const [n, account] of accounts.entries()) await account.add(n + 1);
  const homes = await Promise.all(accounts.map(async (account) => (await account.read()).node));
  const [home] = homes;
  const leaving = lab.workers.find(({ id }) => id === home);
  leaving?.signal('SIGTERM');
  await leaving?.ended;
  const found = await Promise.all(accounts.map((account) => account.read()));
  const other = home === 'a' ? 'b' : 'a';
  expect(found.map(({ sum, node }) => [sum, node])).toEqual(accounts.map((_, n) => [n + 1, other]));
  await lab.close();
});

describe.each([
  ['Redis Streams', 'redis-server', startRedis, (url: string) => ({ kind: 'redis', url })],
  ['NATS JetStream', 'nats-server', startNats, (url: string) => ({ kind: 'nats', servers: [url] })],
])('A durable actor with its log in %s', (_, command, start, store) => {
  const skips = lacks(command);
  const lab = new Lab({ timeouts: 'real' });
  let server: TestServer;
  let args: string[];
  beforeAll(async () => {
    if (skips) return;
    server = await start();
    const file = join(lab.dir, 'logs.json');
    writeFileSync(file, JSON.stringify(store(server.url)), { mode: 0o600 });
    args = ['--logs', file];
  });
  afterAll(async () => {
    await lab.close();
    await server?.stop();
  });

  it.skipIf(skips)('goes on at another node with every change when its node is lost', async () => {
    const nodes = await lab.nodes(['a', 'b'], { jobs, args });
    const cluster = await lab.cluster(nodes.map(({ address }) => address));
    const account = accountIn(cluster, 'lost');
    await Promise.all(Array.from({ length: 20 }, () => account.add()));
    const { node } = await account.read();
    lab.workers.find(({ id }) => id === node)?.signal('SIGKILL');
    await until('it lives elsewhere', async () => (await account.read().catch(() => undefined))?.node !== node);
    expect(await account.add()).toBe(21);
  });

  it.skipIf(skips)('is stopped when another copy has begun, and its callers reach that one', async () => {
    const nodes = await lab.nodes(['c', 'd'], { jobs, args });
    // A snapshot would show the first copy too early that it has lost the log.
    const accountAt = async (seen: typeof nodes) =>
      accountIn(await lab.cluster(seen.map(({ address }) => address)), 'two', 'quietAccount');
    const anywhere = await accountAt(nodes);
    const { node: home } = await anywhere.read();
    // As in a partition: each of these coordinators sees a node of its own.
    const here = await accountAt(nodes.filter(({ id }) => id === home));
    const there = await accountAt(nodes.filter(({ id }) => id !== home));
    expect(await here.add()).toBe(1);
    expect(await there.add()).toBe(2);
    // The first copy still believes that it is the actor, until it writes.
    const last = await Promise.all([anywhere.add(), anywhere.add()]);
    expect(last.toSorted()).toEqual([3, 4]);
    expect(await there.add()).toBe(5);
    expect(await here.add()).toBe(6);
  });

  it.skipIf(skips)(
    'never gives an answer twice, or keeps a refused change, while two copies take its log from each other',
    async () => {
      const nodes = await lab.nodes(['e', 'f'], { jobs, args });
      const sides = await Promise.all(nodes.map(({ address }) => lab.cluster([address])));
      // A copy that has lost its log refuses its messages.
      const refused = (error: { code: string }) =>
        ['maintenance', 'unavailable'].includes(error.code) ? [] : Promise.reject(error);
      const duel = async (key: string): Promise<void> => {
        const sums: unknown[] = [];
        const addMany = async (cluster: Cluster): Promise<void> => {
          const account = accountIn(cluster, key);
          for (let n = 0; n < 40; n += 1) sums.push(await account.add().catch(refused));
        };
        await Promise.all([...sides, ...sides].map(addMany));
        const given = (sums.flat() as number[]).toSorted((x, y) => x - y);
        expect(given.length).toBeGreaterThan(0);
        expect(given).toEqual(given.map((_, n) => n + 1));
      };
      await Promise.all(Array.from({ length: 12 }, (_, n) => duel(`duel-${n}`)));
    },
  );
});
