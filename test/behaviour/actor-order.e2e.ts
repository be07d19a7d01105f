// docs/guarantees/actors.md, "The order of messages".
import { lacksPostgres, newDatabase } from '@muster/rigs/postgres';
import { Cluster } from 'muster';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { patient } from '../harness/lab.ts';
import { lazyServer } from '../harness/postgres-subjects.ts';
import { until } from '../harness/wait.ts';

const jobs = new URL('../fixtures/jobs/actor-order.mjs', import.meta.url);
const common = { spares: 0, constants: patient, logger: { info: () => {}, warn: () => {}, error: () => {} } };
/** Large arguments, and small ones behind them that could overtake. */
const sizes = [20_000_000, 1, 2, 1_000_000, 3, 100_000, 4, ...Array.from({ length: 100 }, () => 5)];
const inOrder = sizes.map((_, n) => n);

async function burst(cluster: Cluster, kind: string, key: string): Promise<unknown> {
  const receiver = cluster.actor(kind, key);
  await Promise.all(sizes.map((size, n) => receiver.call('note', { n, load: new Uint8Array(size) })));
  return receiver.call('seen');
}

describe.each([
  ['Cluster.start', () => Cluster.start(jobs, { ...common, temporary: true })],
  ['Cluster.local', () => Cluster.local({ jobs, constants: patient, logger: common.logger, logs: { kind: 'memory' } })],
])('With %s, the messages of one caller', (_, start) => {
  let cluster: Cluster;
  beforeAll(async () => void (cluster = await start()), 60_000);
  afterAll(() => cluster.close());

  it.each(['plain', 'durable'])('reach a %s actor in order, whatever their size, while it starts', async (kind) => {
    expect(await burst(cluster, kind, 'service')).toEqual(inOrder);
  });

  it('may exceed 16 MB if that caller is a job', async () => {
    expect(await cluster.call('burst', { kind: 'plain', key: 'large', sizes: [20_000_000] })).toEqual([0]);
  });

  it('are in order if that caller is a job', async () => {
    const below16MB = sizes.map((size) => Math.min(size, 15_000_000));
    expect(await cluster.call('burst', { kind: 'plain', key: 'job', sizes: below16MB })).toEqual(inOrder);
  });

  it('keep their order in the mailbox of an actor that crashes', async () => {
    const fragile = cluster.actor('fragile', 'a');
    const calls = ['count', 'count', 'crash', 'count', 'count', 'count'].map((handler) => fragile.call(handler));
    expect(await Promise.all(calls.map((call) => call.catch(() => 'failed')))).toEqual([1, 2, 'failed', 1, 2, 3]);
  });

  it('are overtaken by one for a concurrent handler', async () => {
    const gate = cluster.actor('gate', 'a');
    await Promise.all([gate.call('wait'), gate.call('note', { n: 1 }), gate.call('open')]);
    expect(await gate.call('seen')).toEqual(['open', 1]);
  });
});

it.skipIf(lacksPostgres())('The messages of one caller reach an actor in another copy in order', async () => {
  const database = await newDatabase(await lazyServer());
  await using worker = await Cluster.start(jobs, { ...common, database });
  await using web = await Cluster.start(jobs, { ...common, database, work: false });
  expect(await burst(web, 'durable', 'a')).toEqual(inOrder);
  expect(await worker.actor('durable', 'a').call('seen')).toEqual(inOrder);
});

it.skipIf(lacksPostgres())(
  'The messages of one caller stay in order while a copy comes and goes',
  { tags: 'long' },
  async () => {
    const database = await newDatabase(await lazyServer());
    await using first = await Cluster.start(jobs, { ...common, database });
    const actors = Array.from({ length: 12 }, (_, key) => first.actor('durable', String(key)));
    const hosts = async (): Promise<unknown[]> => Promise.all(actors.map((actor) => actor.call('host')));
    const before = await hosts();
    const calls: Promise<unknown>[] = [];
    let n = 0;
    const sending = setInterval(() => {
      for (const actor of actors) calls.push(actor.call('note', { n }));
      n += 1;
    }, 20);
    onTestFinished(() => clearInterval(sending));
    await using second = await Cluster.start(jobs, { ...common, database });
    await until('an actor has moved', async () => (await hosts()).some((host, at) => host !== before[at]), 60_000);
    await second.close();
    await hosts();
    clearInterval(sending);
    await Promise.all(calls);
    for (const actor of actors) expect(await actor.call('seen')).toEqual(Array.from({ length: n }, (_, at) => at));
  },
);
