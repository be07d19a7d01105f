import { shared } from '@muster/metrics';
import { MemoryConnector, openStore } from '@muster/store';
import { MemoryEvents, StreamConsumer, StreamProducer } from '@muster/stream';
import { describe, expect, it } from 'vitest';
import type { Source } from '../source.ts';
import type { ServiceCluster } from './cluster.ts';
import { objectServers } from './object-servers.ts';
import { pipelinesOf } from './pipelines.ts';
import { topicsOf } from './topics.ts';

const cluster = { metrics: () => ({ families: shared.collect() }) } as unknown as ServiceCluster;

describe('The events of a service', () => {
  it('are counted by topic, with what each group has not read, until its consumers are closed', async () => {
    const subscriber = new MemoryEvents();
    const open = (group?: string): Promise<StreamConsumer> =>
      StreamConsumer.open({ subscriber, topic: 'orders', ...(group !== undefined && { group }) });
    const [one, other, alone] = [await open('billing'), await open('billing'), await open()];
    await using producer = new StreamProducer({ publisher: subscriber });
    await Promise.all([1, 2, 3].map((n) => producer.send('orders', n)));
    await (await one.receive())?.acknowledge();
    const [topic] = (await topicsOf(cluster)).filter((found) => found.topic === 'orders');
    expect(topic).toMatchObject({ sent: 3, acknowledged: 1, retried: 0, dead: 0 });
    expect(topic?.groups).toEqual([
      { group: 'billing', consumers: 2, behind: 2 },
      { group: undefined, consumers: 1, behind: 3 },
    ]);
    await Promise.all([one, other, alone].map((consumer) => consumer.close()));
    expect((await topicsOf(cluster)).find((found) => found.topic === 'orders')?.groups).toEqual([]);
  });
});

describe('The object servers of a service', () => {
  it('are those behind its open stores, with their figures if they answer', async () => {
    const stats = { objects: 3, owned: 2, borrows: 1, leases: 0, pending: 0, waiters: 0, used: 900, budget: 1_000 };
    const serving = (answer: () => Promise<unknown>): MemoryConnector =>
      Object.assign(new MemoryConnector(), { stats: answer });
    await using _plain = await openStore({ name: 'plain', connector: new MemoryConnector() });
    await using _served = await openStore({ name: 'served', connector: serving(async () => stats) });
    await using _gone = await openStore({ name: 'gone', connector: serving(async () => Promise.reject(new Error())) });
    expect(await objectServers()).toEqual([
      { store: 'served', stats },
      { store: 'gone', stats: undefined },
    ]);
  });
});

describe('A view says how many it leaves out', () => {
  const names = Array.from({ length: 23 }, (_, index) => `name-${index}`);
  const call = (): Promise<unknown> => Promise.reject(new Error('away'));
  const service = { actor: () => ({ call }) } as unknown as ServiceCluster;

  it('of the pipelines, also of those that a node has not named', async () => {
    const answer = (keys: string[], more: number): object => ({
      value: { actors: keys.map((key) => ({ key })), more },
    });
    const answers = [answer(names.slice(0, 20), 5), answer(names.slice(20), 0)];
    const source = { actors: async () => ({ answers }) } as unknown as Source;
    expect((await pipelinesOf(source, service, String)).more).toBe(8);
  });
});
