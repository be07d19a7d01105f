import { ClusterError } from '@muster/rexi';
import { collect } from '@muster/rigs/collect';
import { lazy, MemoryConnector, resolve, Store } from '@muster/store';
import { describe, expect, it } from 'vitest';
import { deadLetterGroup, deadLetterTopic, MemoryEvents, StreamConsumer, StreamProducer } from './index.ts';
import type { StreamConsumerOptions, StreamProducerOptions } from './index.ts';

const large = Buffer.alloc(20_000, 7);

function lab() {
  const events = new MemoryEvents();
  const connector = new MemoryConnector();
  const store = new Store({ name: 'values', connector });
  return {
    events,
    store,
    connector,
    producer: (options: Partial<StreamProducerOptions> = {}) =>
      new StreamProducer({ publisher: events, store, ...options }),
    consumer: <T>(options: Partial<StreamConsumerOptions> = {}) =>
      StreamConsumer.open<T>({ subscriber: events, topic: 'frames', store, backoff: 0, ...options }),
  };
}

describe('A stream', () => {
  it.each([1, 2, 3].flatMap((count) => [0, 1_000].map((inlineUpTo) => ({ count, inlineUpTo }))))(
    'delivers 10 values in order, and then ends: $count at a time, up to $inlineUpTo bytes inline',
    async (options) => {
      const { producer, consumer, connector } = lab();
      const reader = await consumer<number>();
      const sender = producer({ inlineUpTo: options.inlineUpTo, batch: { count: options.count, ms: 60_000 } });
      const sent = Array.from({ length: 10 }, (_, n) => sender.send('frames', n));
      await sender.flush();
      await sender.closeTopic('frames');
      await Promise.all(sent);
      expect(await collect(reader.values())).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
      await sender.closeTopic('frames');
      await sender.flush();
      expect(await reader.receive()).toBeUndefined();
      await expect(sender.send('frames', 11)).rejects.toMatchObject({ code: 'closed' });
      await reader.close();
      expect(connector.count).toBe(0);
    },
  );

  it('sends the key of a large value, and fetches nothing until somebody asks for it', async () => {
    const { producer, consumer, store, connector } = lab();
    const reader = await consumer<Buffer>();
    await using sender = producer();
    await sender.send('frames', large, { metadata: { camera: 3 } });
    expect(connector.count).toBe(1);
    const event = await reader.receive();
    expect(event?.metadata).toEqual({ camera: 3 });
    expect(event?.ref?.key.length).toBeLessThan(150);
    expect(store.metrics().get.count).toBe(0);
    expect(await event?.get()).toEqual(large);
    await event?.acknowledge();
    await reader.close();
    expect(connector.count).toBe(0);
  });

  it('keeps the values of a topic in a store of its own, if the producer has one for it', async () => {
    const { producer, consumer, connector } = lab();
    const others = new MemoryConnector();
    const archive = new Store({ name: 'archive', connector: others });
    const readers = [await consumer(), await consumer({ topic: 'archive', store: archive })];
    const sender = producer({ stores: { archive } });
    await Promise.all([sender.send('frames', large), sender.send('archive', large), sender.send('archive', large)]);
    expect([connector.count, others.count]).toEqual([1, 2]);
    await sender.close();
    for (const [at, reader] of readers.entries()) expect(await collect(reader.values())).toHaveLength(at + 1);
    await Promise.all(readers.map((reader) => reader.close()));
    expect([connector.count, others.count]).toEqual([0, 0]);
  });

  it('sends the value of a lazy one, whether it was used before or not', async () => {
    const { producer, consumer, store } = lab();
    const reader = await consumer();
    const ref = await store.put([1, 2, 3]);
    const lazies = [lazy(ref, { shape: 'array' }), lazy(ref, { shape: 'array' })];
    await resolve(lazies[1]);
    for (const inlineUpTo of [0, 1_000]) {
      const sender = producer({ inlineUpTo });
      await Promise.all(lazies.map((list) => sender.send('frames', { list })));
      for (const _ of lazies) expect(await (await reader.receive())?.get()).toEqual({ list: [1, 2, 3] });
      await sender.close({ end: false });
    }
  });

  it('delivers a null and an undefined as what they are', async () => {
    const { producer, consumer } = lab();
    const reader = await consumer();
    await using sender = producer({ inlineUpTo: 0 });
    await Promise.all([sender.send('frames', null), sender.send('frames', undefined)]);
    await sender.closeTopic('frames');
    expect(await collect(reader.values())).toEqual([null, undefined]);
  });

  it('closes a producer without losing what it has accepted', async () => {
    const { producer, consumer } = lab();
    const reader = await consumer<number>();
    const sender = producer({ batch: { count: 1_000, ms: 60_000 } });
    const sent = [1, 2, 3].map((n) => sender.send('frames', n));
    await sender.close();
    await Promise.all(sent);
    expect(await collect(reader.values())).toEqual([1, 2, 3]);
  });

  it('sends only what the filter lets pass, and stores nothing of the rest', async () => {
    const { producer, consumer, connector } = lab();
    const reader = await consumer<number>({ filter: (metadata) => (metadata as { n: number }).n > 2 });
    const sender = producer({ inlineUpTo: 0, filter: (value) => value !== 5 });
    await Promise.all([1, 2, 3, 4, 5].map((n) => sender.send('frames', n, { metadata: { n } })));
    await sender.close();
    expect(await collect(reader.values())).toEqual([3, 4]);
    await reader.close();
    expect(connector.count).toBe(0);
  });

  it('makes one event of the values of a batch, with their metadata, and loses none at the end', async () => {
    const { producer, consumer } = lab();
    const reader = await consumer<number>();
    const sum = (values: readonly unknown[]): number => values.reduce<number>((all, n) => all + Number(n), 0);
    const sender = producer({ aggregate: sum, batch: { count: 3, ms: 60_000 } });
    const sent = [1, 2, 3, 4, 5].map((n) => sender.send('frames', n, { metadata: { [`n${n}`]: true, last: n } }));
    await sender.close();
    await Promise.all(sent);
    const events = await collect(reader);
    expect(await Promise.all(events.map((event) => event.get()))).toEqual([6, 9]);
    expect(events[1]?.metadata).toEqual({ n4: true, n5: true, last: 5 });
  });

  it('gives an aggregated event the id of its only value, or one that the ids of all its values decide', async () => {
    const { producer, consumer } = lab();
    const reader = await consumer();
    const sender = producer({ aggregate: (values) => values });
    for (const ids of [['a'], ['a', 'b'], ['a', 'b'], ['c', 'b'], ['a', undefined], ['a', undefined]])
      await Promise.all(ids.map((id) => sender.send('frames', 1, { id })));
    await expect(sender.send('frames', 1, { id: '' })).rejects.toMatchObject({ code: 'bad_options' });
    await sender.close();
    const ids = (await collect(reader)).map(({ id }) => id);
    expect(ids[0]).toBe('a');
    expect(ids.map((id) => ids.indexOf(id))).toEqual([0, 1, 1, 3, 4, 5]);
  });

  it.each([['cam-1'], [[7, 8]], [new Date(5)], [new Map([[1, 2]])]])(
    'keeps the last metadata of aggregated values whole if it has no fields to merge: %o',
    async (metadata) => {
      const { producer, consumer } = lab();
      const reader = await consumer();
      const sender = producer({ aggregate: (values) => values });
      const sent = ['first', metadata, undefined].map((each) => sender.send('frames', 1, { metadata: each }));
      await Promise.all([...sent, sender.close()]);
      expect((await collect(reader)).map((event) => event.metadata)).toEqual([metadata]);
    },
  );

  it('aggregates the state that an object had at each send, also if it cannot travel itself', async () => {
    const { producer, consumer } = lab();
    const reader = await consumer();
    const row: Record<string, unknown> = { at: { n: 0 }, method: () => 1 };
    row['self'] = row['same'] = row;
    const sender = producer({ aggregate: (rows) => rows.map((each) => (each as typeof row)['at']) });
    const sent = [1, 2, 3].map((n) => {
      Object.assign(row['at'] as object, { n });
      return sender.send('frames', row);
    });
    await Promise.all([...sent, sender.close()]);
    expect(await collect(reader.values())).toEqual([[{ n: 1 }, { n: 2 }, { n: 3 }]]);
  });

  it.each([
    [{ bytes: 2_500_000 }, [2, 2, 1]],
    [{}, [5]],
  ])('aggregates values of 1 MB with the batch %j as %j', async (batch, counts) => {
    const { producer, consumer } = lab();
    const reader = await consumer();
    const sender = producer({ aggregate: ({ length }) => length, batch });
    const sent = Array.from({ length: 5 }, () => sender.send('frames', 'x'.repeat(1e6)));
    await Promise.all([...sent, sender.close()]);
    expect(await collect(reader.values())).toEqual(counts);
  });

  it('sends the next event under a new number if the answer for one was lost', async () => {
    const { events, producer, consumer } = lab();
    const reader = await consumer<number>({ group: 'a' });
    const publish = events.publish.bind(events);
    let isAway = true;
    events.publish = async (...args) => {
      const unread = await publish(...args);
      if (isAway) throw new ClusterError('unavailable', 'The answer was lost.');
      return unread;
    };
    await using sender = producer({ patience: 0 });
    await expect(sender.send('frames', 1)).rejects.toMatchObject({ code: 'unavailable' });
    isAway = false;
    await sender.send('frames', 2);
    await sender.closeTopic('frames');
    expect(await collect(reader.values())).toEqual([1, 2]);
  });

  it('rejects each value of a batch that cannot be aggregated', async () => {
    const { producer, consumer } = lab();
    await consumer();
    const fail = (): never => {
      throw new Error('no sum');
    };
    const sender = producer({ aggregate: fail, batch: { count: 2 } });
    const sent = await Promise.allSettled([sender.send('frames', 1), sender.send('frames', 2)]);
    expect(sent).toMatchObject([{ reason: { message: 'no sum' } }, { reason: { message: 'no sum' } }]);
    await sender.close();
  });

  it('ends when every registered producer has ended it, for every consumer', async () => {
    const { producer, consumer } = lab();
    const readers = await Promise.all([
      consumer<number>(),
      consumer<number>({ group: 'a' }),
      consumer<number>({ group: 'a' }),
    ]);
    const [one, two] = [producer(), producer()];
    await two.open('frames');
    await one.send('frames', 1);
    await one.close();
    const read = readers.map((reader) => collect(reader.values()));
    await two.send('frames', 2);
    await two.close();
    const [alone, ...group] = await Promise.all(read);
    expect(alone).toEqual([1, 2]);
    expect(group.flat().toSorted((a, b) => a - b)).toEqual([1, 2]);
  });
});

describe('A consumer whose signal is aborted', () => {
  it.each(['while it waits', 'before it asks', 'before it is opened'])(
    'ends with `cancelled` %s, and its group goes on where it was',
    async (when) => {
      const { producer, consumer } = lab();
      const leaving = new AbortController();
      await using sender = producer({ groups: ['a'] });
      await sender.send('frames', 1);
      if (when === 'before it is opened') leaving.abort();
      const reader = await consumer<number>({ group: 'a', signal: leaving.signal });
      if (when === 'while it waits') {
        expect(await (await reader.receive())?.get()).toBe(1);
        const next = reader.receive();
        leaving.abort();
        await expect(next).rejects.toMatchObject({ code: 'cancelled' });
      }
      leaving.abort();
      await expect(collect(reader)).rejects.toMatchObject({ code: 'cancelled' });
      await reader.close();
      const other = await consumer<number>({ group: 'a' });
      expect(await (await other.receive())?.get()).toBe(1);
    },
  );
});

describe('An object of a stream', () => {
  it('is removed when the last group that existed has acknowledged it, and not before', async () => {
    const { producer, consumer, connector } = lab();
    const [first, second] = await Promise.all([consumer({ group: 'a' }), consumer({ group: 'b' })]);
    await using sender = producer();
    await sender.send('frames', large);
    const late = await consumer({ group: 'late', from: 'oldest' });
    const [one, two, three] = await Promise.all([first.receive(), second.receive(), late.receive()]);
    await one?.acknowledge();
    await three?.acknowledge();
    expect(connector.count).toBe(1);
    expect(await two?.get()).toEqual(large);
    await two?.acknowledge();
    await second.close();
    expect(connector.count).toBe(0);
  });

  it('stays while its event waits for the first group', async () => {
    const { producer, connector } = lab();
    const sender = producer();
    await sender.send('frames', large);
    await sender.close();
    expect(connector.count).toBe(1);
  });

  it('is removed when its only reader leaves without having read it', async () => {
    const { producer, consumer, connector } = lab();
    const reader = await consumer();
    await using sender = producer();
    await sender.send('frames', large);
    expect(connector.count).toBe(1);
    await reader.close();
    expect(connector.count).toBe(0);
  });
});

describe('A group', () => {
  it('gets an event again when its consumer has left the loop', async () => {
    const { producer, consumer } = lab();
    const first = await consumer<number>({ group: 'a' });
    await using sender = producer({ groups: ['a'] });
    await Promise.all([1, 2, 3].map((n) => sender.send('frames', n)));
    for await (const event of first) if ((await event.get()) === 2) break;
    await first.close();
    const second = await consumer<number>({ group: 'a' });
    const again = await second.receive();
    expect([await again?.get(), again?.attempt]).toEqual([2, 2]);
    await again?.acknowledge();
    expect(await (await second.receive())?.get()).toBe(3);
  });

  it('gets a value again when the loop over the values was left, and those that were fetched ahead', async () => {
    const { producer, consumer, connector } = lab();
    const reader = await consumer<number>({ group: 'a' });
    const sender = producer({ inlineUpTo: 0 });
    await Promise.all([1, 2, 3, 4, 5, 6].map((n) => sender.send('frames', n)));
    await sender.close();
    for await (const value of reader.values()) if (value === 2) break;
    expect((await collect(reader.values())).toSorted((a, b) => a - b)).toEqual([2, 3, 4, 5, 6]);
    await reader.close();
    expect(connector.count).toBe(0);
  });

  it('keeps events for a consumer that comes later, if the producer names the group', async () => {
    const { producer, consumer } = lab();
    const sender = producer({ groups: ['thumbnails'] });
    await sender.send('frames', large);
    await sender.close();
    expect(await collect((await consumer({ group: 'thumbnails' })).values())).toEqual([large]);
  });

  it('puts an event among the dead letters after its last attempt, with its value and the error', async () => {
    const { producer, consumer, connector } = lab();
    const reader = await consumer({ group: 'a', attempts: 2 });
    const sender = producer();
    await sender.send('frames', large, { metadata: { camera: 1 }, id: 'frame-1' });
    await (await reader.receive())?.retry();
    const last = await reader.receive();
    expect(last).toMatchObject({ attempt: 2, id: 'frame-1' });
    await last?.retry({ error: new Error('no such format') });
    await sender.close();
    expect(await reader.receive()).toBeUndefined();
    const dead = await consumer({ topic: deadLetterTopic('frames'), group: deadLetterGroup });
    const letter = await dead.receive();
    expect(await letter?.get()).toEqual(large);
    expect(letter?.metadata).toEqual({
      id: 'frame-1',
      metadata: { camera: 1 },
      group: 'a',
      attempts: 2,
      error: 'no such format',
    });
    await letter?.acknowledge();
    await Promise.all([reader.close(), dead.close()]);
    expect(connector.count).toBe(0);
  });

  it('puts an event among the dead letters that was delivered more often than it may be', async () => {
    const { producer, consumer } = lab();
    const [patient, strict] = [await consumer({ group: 'a' }), await consumer({ group: 'a', attempts: 1 })];
    await using sender = producer();
    await sender.send('frames', 'ends its consumer');
    const first = await patient.receive();
    const next = strict.receive();
    await first?.retry();
    await patient.close();
    await sender.send('frames', 'fine');
    expect(await (await next)?.get()).toBe('fine');
    const dead = await consumer({ topic: deadLetterTopic('frames'), group: deadLetterGroup });
    const letter = await dead.receive();
    expect(await letter?.get()).toBe('ends its consumer');
    expect(letter?.metadata).toMatchObject({ attempts: 2, error: expect.stringContaining('have ended') });
  });

  it('puts a message among the dead letters that is no event, and continues', async () => {
    const { events, producer, consumer } = lab();
    const reader = await consumer<number>({ group: 'a' });
    const bytes = Buffer.from('from another program');
    await events.publish('frames', [{ bytes, number: 1, hasObject: false }], { producer: 'another' });
    await using sender = producer();
    await sender.send('frames', 1);
    expect(await (await reader.receive())?.get()).toBe(1);
    const dead = await consumer({ topic: deadLetterTopic('frames'), group: deadLetterGroup });
    const letter = await dead.receive();
    expect(await letter?.get()).toEqual(bytes);
    expect(letter?.metadata).toMatchObject({ error: expect.stringContaining('no StreamProducer has sent it') });
  });

  it('makes producers wait while it is too far behind', async () => {
    const { producer, consumer } = lab();
    const reader = await consumer<number>({ group: 'a', window: 1 });
    await using sender = producer({ behind: 3 });
    let sent = 0;
    const sending = (async () => {
      for (let n = 0; n < 10; n += 1) {
        await sender.send('frames', n);
        sent += 1;
      }
      await sender.closeTopic('frames');
    })();
    let max = 0;
    let read = 0;
    for await (const event of reader) {
      expect(await event.get()).toBe(read);
      read += 1;
      max = Math.max(max, sent - read);
    }
    await sending;
    expect(read).toBe(10);
    expect(max).toBeLessThanOrEqual(3);
  });
});

describe('A wrong option', () => {
  it.each<[Partial<StreamConsumerOptions>, string]>([
    [{ from: 'latest' as 'new' }, "from must be 'new', 'oldest', { position } or { time } with a Date"],
    [{ window: 0 }, 'window must be a positive integer'],
    [{ grup: 'a' } as object, 'did you mean "group"?'],
  ])('of a consumer is named: %o', async (options, sentence) => {
    await expect(lab().consumer(options)).rejects.toMatchObject({
      code: 'bad_options',
      message: expect.stringContaining(sentence),
    });
  });

  it('of a producer is named, and an id that is too long', async () => {
    const { producer } = lab();
    expect(() => producer({ batch: { count: 0 } })).toThrow('batch.count must be a positive integer');
    await expect(producer().send('frames', 1, { id: 'x'.repeat(256) })).rejects.toMatchObject({ code: 'bad_options' });
  });
});
