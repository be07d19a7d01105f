import { systemClock } from '@muster/base';
import { closing } from '@muster/rigs/cleanup';
import { MemoryConnector, Store } from '@muster/store';
import { objectServer, serverConnector, type ObjectServer } from '@muster/store/server';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { MemoryEvents, StreamConsumer, StreamProducer } from '../index.ts';
import { eventsSuite } from '../testing/index.ts';
import { bytesOf, messages, take } from '../testing/messages.ts';
import { serverEvents } from './index.ts';
import { joined } from './parts.ts';

const settings = { server: `events-${process.pid}`, secret: 'the secret of these tests' };

describe('With an object server,', () => {
  let server: ObjectServer;
  beforeAll(async () => {
    server = await objectServer(settings);
  });
  afterAll(() => server.close());

  eventsSuite({ describe, it }, 'serverEvents', {
    isDurable: false,
    async open() {
      const events = await serverEvents(settings);
      return { publisher: events, subscriber: events };
    },
  });

  it('delivers an event that is retried after the end, and makes a dead letter of it if its consumer closes first', async () => {
    const [events, deadLetters] = [await serverEvents(settings), new MemoryEvents()];
    onTestFinished(() => events.close());
    const consumer = await StreamConsumer.open({ subscriber: events, topic: 'late', deadLetters });
    const producer = new StreamProducer({ publisher: events });
    await Promise.all([producer.send('late', 7), producer.close()]);
    const first = await consumer.receive();
    expect(await consumer.receive()).toBeUndefined();
    await first?.retry();
    await (await consumer.receive())?.retry();
    await consumer.close();
    await using dead = await StreamConsumer.open({
      subscriber: deadLetters,
      topic: 'late.dead',
      group: 'dead-letters',
    });
    const letter = await dead.receive(AbortSignal.timeout(1_000));
    expect([await letter?.get(), letter?.metadata]).toMatchObject([7, { attempts: 2 }]);
  });

  it('leaves values in their store for as long as the lease says, since nobody tells who has read them', async () => {
    const events = await serverEvents(settings);
    const connector = new MemoryConnector();
    const store = new Store({ name: 'values', connector });
    const consumer = await StreamConsumer.open<Buffer>({ subscriber: events, topic: 'leased', store });
    const producer = new StreamProducer({ publisher: events, store, lease: 300 });
    await producer.send('leased', Buffer.alloc(20_000));
    const event = await consumer.receive();
    await event?.acknowledge();
    expect((await event?.get())?.length).toBe(20_000);
    await producer.close();
    expect(connector.count).toBe(0);
    await consumer.close();
    await events.close();
  });

  it('delivers the messages of several publishers, each in its order', async () => {
    const [one, two, reading] = await Promise.all([1, 2, 3].map(() => serverEvents(settings)));
    const subscription = await reading?.subscribe('several');
    const publish = async (events = one, first = 0): Promise<void> => {
      for (let n = first; n < first + 50; n += 1) await events?.publish('several', messages(n, n), { producer: 'one' });
    };
    await Promise.all([publish(one, 0), publish(two, 100)]);
    const found = subscription ? (await take(subscription, 100)).map(({ bytes }) => bytes[0] ?? -1) : [];
    expect(found.filter((n) => n < 100)).toEqual(Array.from({ length: 50 }, (_, n) => n));
    expect(found.filter((n) => n >= 100)).toEqual(Array.from({ length: 50 }, (_, n) => 100 + n));
    for (const events of [one, two, reading]) await events?.close();
  });

  /** A topic whose messages expire when the test says so. */
  async function aging(topic: string) {
    const connector = await closing(serverConnector(settings));
    let passed = 0;
    const clock = { ...systemClock, now: () => systemClock.now() + passed };
    return {
      connector,
      async client() {
        const events = await closing(serverEvents({ ...settings, clock }));
        const send = async (first: number, last = first): Promise<void> => {
          for (let n = first; n <= last; n += 1) await events.publish(topic, messages(n, n), { producer: 'one' });
        };
        return { send, subscribe: () => events.subscribe(topic) };
      },
      async expire(count: number) {
        passed += 100_000;
        for (let at = 1; at <= count; at += 1) await connector.evict(connector.keyFor(`${topic}/${at}`));
      },
    };
  }

  it.each([3, 16, 20])(
    'keeps a topic whole for old and new clients when its %i messages have expired',
    async (count) => {
      const { client, expire } = await aging(`quiet-${count}`);
      const [early, busy, late] = await Promise.all([client(), client(), client()]);
      const old = await early.subscribe();
      await early.send(1);
      await busy.send(2, count);
      await take(old, count);
      await expire(count);
      const fresh = await late.subscribe();
      for (const [at, each] of [early, late, busy].entries()) await each.send(101 + at);
      for (const reader of [old, fresh]) expect(bytesOf(await take(reader, 3))).toEqual([101, 102, 103]);
    },
  );

  it('knows the end of a topic after publishers have raced', async () => {
    const { client, expire } = await aging('raced');
    const clients = await Promise.all([1, 2, 3, 4].map(client));
    const reader = await (await client()).subscribe();
    await Promise.all([...clients, ...clients].map(({ send }) => send(1, 5)));
    await take(reader, 40);
    await expire(40);
    await (await client()).send(99);
    expect(bytesOf(await take(reader, 1))).toEqual([99]);
  });

  it('warns a reader whose messages have expired, and goes on with those that are left', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    const { client, connector } = await aging('missed');
    const reader = await (await client()).subscribe();
    await vi.waitFor(async () => expect((await connector.stats()).waiters).toBe(1), { timeout: 10_000 });
    // The reader waits for 1. Meanwhile 2 and 3 have come and gone.
    const set = (at: string, bytes: Uint8Array) => connector.set(connector.keyFor(`missed/${at}`), bytes);
    await set('end', Buffer.from('4'));
    await (await client()).send(4);
    await set('1', joined([Uint8Array.of(1)]));
    expect(bytesOf(await take(reader, 2))).toEqual([1, 4]);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('has missed events'), 'MusterStreamWarning');
  });
});

it('A consumer warns when the object server ends, since the events that it has not fetched go with it', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warnings.mockRestore());
  const own = { ...settings, server: `ending-${process.pid}` };
  const server = await objectServer(own);
  const events = await closing(serverEvents(own));
  await events.subscribe('left');
  await server.close();
  const warned = () => expect(String(warnings.mock.calls)).toContain('"left" may have missed events');
  await vi.waitFor(warned, { timeout: 15_000 });
}, 30_000);
