import { Engine } from '@muster/workflow';
import { dispatch, MemoryEvents, StreamConsumer, StreamProducer } from '@muster/stream';
import { Cluster, ObjectRef } from 'muster';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { patient } from '../harness/lab.ts';

describe('On a local cluster of two nodes,', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    const jobs = new URL('../fixtures/jobs/features.mjs', import.meta.url);
    cluster = await Cluster.local({ jobs, spares: 0, constants: patient, temporary: true });
  });
  afterAll(() => cluster.close());

  it('a call returns the value of its job', async () => {
    expect(await cluster.call('sum', [1, 2])).toBe(3);
  });

  it('a scatter merges the rows of its parts in order', async () => {
    const rows = cluster.scatter('everyThird', { below: 1_000 }, { parts: [0, 1, 2], merge: { by: 'n' } });
    expect(await rows.toArray()).toEqual(Array.from({ length: 1_000 }, (_, n) => ({ n })));
  });

  it('a map returns a result for each item, in their order', async () => {
    expect(await cluster.map('sum', [[1], [2, 3], []]).toArray()).toEqual([1, 5, 0]);
  });

  it('a result by key stays on its node, where another node and the service can read it', async () => {
    const ref = await cluster.call('range', 100, { node: 'n1', result: 'key' });
    expect(ref).toBeInstanceOf(ObjectRef);
    expect(await cluster.call('sumOf', ref, { node: 'n2' })).toBe(4_950);
    expect(await (ref as ObjectRef).get()).toHaveLength(100);
  });

  it('a durable actor has its state after its process has crashed', async () => {
    const account = cluster.actor('account', 'ada');
    expect(await account.call('deposit', 100)).toBe(100);
    await expect(account.call('crash')).rejects.toMatchObject({ code: 'executor_lost' });
    expect(await account.call('deposit', 20)).toBe(120);
  });

  it('a queued job that fails is tried again', async () => {
    const mails = cluster.queue('mails');
    const { id } = await mails.add('send', { to: 'ada' }, { attempts: 2 });
    expect(await mails.result(id)).toBe('sent to ada');
    expect((await mails.get(id))?.attempts[0]?.error?.message).toContain('the server is busy');
  });

  it('a run that was paused continues with its next step', async () => {
    const engine = new Engine(cluster, { run: 'release' });
    for (const machine of ['one', 'two']) engine.register(machine, { job: 'install', args: { machine } });
    expect((await engine.execute({ pauseBefore: 'two' }).done).status).toBe('paused');
    expect(await engine.document.values('/machines/*.machine')).toEqual(['one']);
    expect((await engine.execute().done).status).toBe('completed');
    expect(await engine.document.values('/machines/*.machine')).toEqual(['one', 'two']);
  });

  it('each event of a stream gets its job', async () => {
    const events = new MemoryEvents();
    const producer = new StreamProducer({ publisher: events, groups: ['sums'] });
    for (const n of [1, 2, 3]) await producer.send('pairs', [n, n]);
    await producer.close();
    await using stream = await StreamConsumer.open({ subscriber: events, topic: 'pairs', group: 'sums' });
    const sums: unknown[] = [];
    await dispatch(stream, (args, options) => cluster.call('sum', args, options), {
      concurrency: 1,
      onResult: (sum) => void sums.push(sum),
    });
    expect(sums).toEqual([2, 4, 6]);
  });
});
