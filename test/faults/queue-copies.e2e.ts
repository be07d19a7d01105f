import { fileURLToPath } from 'node:url';
import { lacksPgBouncer, newDatabase, sql, startPgBouncer } from '@muster/rigs/postgres';
import { freePort, lacks, startRedis } from '@muster/rigs/servers';
import { Cluster } from 'muster';
import { expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';

const patience = { timeout: 60_000 };

async function startCopy(kind: string, url: string, module = 'copies') {
  const jobs = new URL(`../fixtures/jobs/${module}.mjs`, import.meta.url);
  const said: unknown[] = [];
  const say = (...line: unknown[]): void => void said.push(line);
  const logger = { info: () => undefined, warn: say, error: say };
  const cluster = await Cluster.local({ jobs, nodes: 1, spares: 0, logs: { kind, url }, logger });
  onTestFinished(() => cluster.close());
  return { cluster, said, mails: cluster.queue('mails', patience), counter: cluster.actor('counter', 'a') };
}

it.skipIf(lacksPgBouncer())(
  'Two copies that share only PostgreSQL behind PgBouncer have one queue and the same actors, and one continues without the other',
  async () => {
    const bouncer = await startPgBouncer(await lazyServer());
    onTestFinished(() => bouncer.stop());
    const owner = await startCopy('postgres', bouncer.url);
    const first = await owner.mails.add('echo', 1);
    const other = await startCopy('postgres', bouncer.url, 'copies-next');
    expect(await (await other.mails.add('newer', 0)).result()).toBe('newer');
    expect(await other.mails.result(first.id)).toBe(1);
    const large = 'x'.repeat(1_000_000);
    expect(await (await other.mails.add('echo', large)).result()).toBe(large);

    // Each copy has one place.
    const staying = [await other.mails.add('stay', 1), await other.mails.add('stay', 2)];
    for (const { id } of staying)
      await expect.poll(async () => (await other.mails.get(id))?.progress, patience).toBeTypeOf('number');
    for (const { id } of staying) await other.mails.cancel(id);
    expect(await owner.mails.stats()).toMatchObject({ completed: 3, cancelled: 2, running: 0 });
    expect([...owner.said, ...other.said]).toEqual([]);

    expect(await owner.counter.call('add', 1)).toBe(1);
    expect(await other.counter.call('add', 1)).toBe(2);
    expect(await owner.counter.call('read')).toBe(2);
    expect(await other.counter.call('add', 1)).toBe(3);

    await other.mails.pause();
    const result = (await other.mails.add('echo', 2)).result();
    await owner.cluster.close();
    const releases = `select from muster.records where log = '/owner/mails' and position('null' in record) > 0`;
    expect(await sql(bouncer, releases)).toHaveLength(1);
    await other.mails.resume();
    expect(await result).toBe(2);
  },
);

it.skipIf(lacksPgBouncer())(
  'A node with a list of peers shares the queue of a copy, and takes it over',
  { tags: 'long' },
  async () => {
    const url = await newDatabase(await lazyServer());
    const owner = await startCopy('postgres', url, 'copies-queue');
    const { id } = await owner.mails.add('echo', 1);
    const lab = new Lab({ spares: 0, timeouts: 'real' });
    onTestFinished(() => lab.close());
    const address = `ws://127.0.0.1:${await freePort()}`;
    const jobs = fileURLToPath(new URL('../fixtures/jobs/copies-queue.mjs', import.meta.url));
    await lab.node('n1', { jobs, args: ['--logs', url, '--listen', address, '--peers', address] });
    const mails = (await lab.cluster([address])).queue('mails', patience);
    await expect.poll(async () => (await mails.stats()).nodes, patience).toHaveLength(2);
    await owner.cluster.close();
    expect(await mails.result(id)).toBe(1);
  },
);

it.skipIf(lacks('redis-server'))(
  'On Redis, a second copy is told why it has no queue until the first has ended',
  async () => {
    const redis = await startRedis();
    onTestFinished(() => redis.stop());
    const owner = await startCopy('redis', redis.url, 'copies-queue');
    const { id } = await owner.mails.add('echo', 1);
    const other = await startCopy('redis', redis.url, 'copies-queue');
    const refusal = (): Promise<unknown> => other.cluster.queue('mails', { timeout: 500 }).add('echo', 2).catch(String);
    await expect.poll(refusal, patience).toMatch(/Another copy of the service owns the queue "mails".*PostgreSQL/);
    expect(await owner.mails.result(id)).toBe(1);
    await owner.cluster.close();
    expect(await other.mails.stats()).toMatchObject({ completed: 1, waiting: 0 });
  },
);

it.skipIf(lacks('redis-server'))(
  'On Redis, a second copy with actors starts only when the first has ended',
  { tags: 'long' },
  async () => {
    const redis = await startRedis();
    onTestFinished(() => redis.stop());
    const first = await startCopy('redis', redis.url);
    expect(await first.counter.call('add', 1)).toBe(1);
    await expect(startCopy('redis', redis.url)).rejects.toThrow(/Another copy of this service runs actors.*PostgreSQL/);
    await first.cluster.close();
    const next = await startCopy('redis', redis.url);
    expect(await next.counter.call('add', 1)).toBe(2);
  },
);
