import { closing } from '@muster/rigs/cleanup';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ConsumerConfig } from '@nats-io/jetstream';
import { describe, expect, it } from 'vitest';
import { manage, natsServer } from '@muster/rigs/nats-servers';
import { lacks } from '@muster/rigs/servers';
import { StreamConsumer, StreamProducer } from '../../features/stream/src/index.ts';
import { checkedGroup } from '../../features/stream/src/nats/checked-group.ts';
import { jetStream } from '../../features/stream/src/nats/index.ts';

async function open(url: string) {
  const said: string[] = [];
  const events = await closing(jetStream({ servers: [url], report: (text) => void said.push(text) }));
  return { events, said };
}

describe.skipIf(lacks('nats-server'))('A JetStream event system', { timeout: 60_000 }, () => {
  it('gives new events to a group that a power cut has left beyond the end of its topic', async () => {
    const server = await natsServer();
    const [messages, copy] = [join(server.data, 'jetstream/$G/streams/muster-events-t/msgs'), `${server.data}-copy`];
    const { events, said } = await open(server.url);
    const producer = new StreamProducer({ publisher: events, groups: ['g'] });
    await producer.send('t', 'kept');
    await server.kill('SIGTERM');
    cpSync(messages, copy, { recursive: true });
    await server.revive();
    for (const value of ['lost', 'lost too']) await producer.send('t', value);
    const reader = await events.subscribe('t', { group: 'g' });
    for (let count = 0; count < 3; count += 1) {
      const found = (await reader.read(1)) ?? [];
      // The last one is still in work.
      if (count < 2) await reader.acknowledge?.(found);
    }
    await reader.close();
    // This group has got nothing yet, and starts behind the last event that the other has got.
    await producer.send('t', 'lost unread');
    await (await events.subscribe('t', { group: 'idle', from: { position: '5' } })).close();
    await server.kill('SIGTERM');
    rmSync(messages, { recursive: true });
    cpSync(copy, messages, { recursive: true });
    await server.revive();
    const later = await open(server.url);
    const read = async (consumer: AsyncIterable<{ get(): Promise<unknown> }>): Promise<unknown[]> => {
      const got: unknown[] = [];
      for await (const event of consumer) got.push(await event.get());
      return got;
    };
    // The last group is not beyond the end, so it meets the fillers.
    const consumers = ['g', 'idle', 'new'].map((group) =>
      StreamConsumer.open({ subscriber: later.events, topic: 't', group }),
    );
    const reading = Promise.all((await Promise.all(consumers)).map(read));
    for (const value of ['a', 'b', 'c']) await producer.send('t', value);
    await producer.close();
    expect((await reading).map(String)).toEqual(['a,b,c', 'a,b,c', 'a,b,c']);
    expect(await manage([server], ({ streams }) => streams.info('muster-events-t=2edead')).catch(() => 'none')).toBe(
      'none',
    );
    expect(said.join()).toContain('lost the newest events of "t"');
  });

  it('refuses a group whose consumer would miss events, and warns of one that expires', async () => {
    const server = await natsServer();
    const { events, said } = await open(server.url);
    await events.open('t', {});
    const subscribe = async (group: string, config: Partial<ConsumerConfig>): Promise<unknown> => {
      const whole = { durable_name: group, ack_policy: 'explicit', ...config } as const;
      await manage([server], ({ consumers }) => consumers.add('muster-events-t', whole));
      return events.subscribe('t', { group });
    };
    await expect(subscribe('a', { ack_policy: 'all' })).rejects.toThrow('ack_policy "all"');
    await expect(subscribe('b', { max_deliver: 5 })).rejects.toThrow('max_deliver of 5');
    await expect(subscribe('c', { headers_only: true })).rejects.toThrow('headers_only');
    await expect(subscribe('d', { filter_subject: 'muster.events.t.value' })).rejects.toThrow('the filter');
    await expect(subscribe('m', { mem_storage: true })).rejects.toThrow('mem_storage');
    await subscribe('e', { filter_subject: 'muster.events.t.*', inactive_threshold: 3_600e9 });
    expect(said).toEqual([expect.stringContaining('inactive_threshold')]);
  });

  it('names deny_delete when it keeps events from being deleted', async () => {
    const server = await natsServer();
    const config = { name: 'muster-events-t', subjects: ['muster.events.t.*'], deny_delete: true };
    await manage([server], ({ streams }) => streams.add(config));
    const { events, said } = await open(server.url);
    const producer = new StreamProducer({ publisher: events });
    await producer.send('t', 'unread');
    await producer.close();
    // Its last pass deletes what no group needs.
    await (await events.subscribe('t', { group: 'g', from: 'new' })).close();
    await expect.poll(() => said, { timeout: 30_000 }).toEqual([expect.stringContaining('deny_delete')]);
  });

  it('refuses a group whose consumer has fewer replicas than are asked for', () => {
    const nats = { failure: (_: string, detail: string) => new Error(detail) } as never;
    const check = (replicas: number) => () =>
      checkedGroup(nats, 'g', { config: { ack_policy: 'explicit', num_replicas: replicas } } as never, { replicas: 3 });
    expect(check(1)).toThrow('1 of the 3 replicas');
    for (const enough of [0, 3]) expect(check(enough)).not.toThrow();
  });

  it('refuses several addresses in one text, without showing their logins', async () => {
    const opening = jetStream({ servers: ['nats://ann:secret@127.0.0.1:0,nats://ann:secret@127.0.0.1:0'] });
    await expect(opening).rejects.toThrow('a list of addresses');
    await expect(opening).rejects.not.toThrow('secret');
  });

  it('publishes nothing while the stream for its producers forgets the ends of topics', async () => {
    const server = await natsServer();
    const config = { name: 'muster-producers', subjects: ['muster.producers.>'], max_age: 3_600e9 };
    await manage([server], ({ streams }) => streams.add(config));
    const producer = new StreamProducer({ publisher: (await open(server.url)).events, groups: ['g'] });
    const sent = producer.send('t', 1).finally(() => producer.close());
    await expect(sent).rejects.toThrow(/muster-producers has the limit max_age/);
  });

  it('shows no token in the query of an address', async () => {
    const server = await natsServer();
    await server.kill();
    await expect(jetStream({ servers: [`${server.url}?token=secret`] })).rejects.toThrow(`:${server.port} has failed`);
  });
});
