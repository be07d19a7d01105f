import { collect } from '@muster/rigs/collect';
import { MemoryConnector, Store, type ObjectRef } from '@muster/store';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Inbox } from './inbox.ts';
import {
  consumerGroups,
  deadLetterGroup,
  deadLetterTopic,
  dispatch,
  MemoryEvents,
  StreamConsumer,
  StreamProducer,
} from './index.ts';
import type { Message, StreamConsumerOptions, StreamProducerOptions } from './index.ts';

const large = (n: number): Buffer => Buffer.alloc(20_000, n);
const refused = { code: 'bad_options' };
/** What a program without types may pass. */
const wrong = (value: unknown): never => value as never;

function lab(codec?: ConstructorParameters<typeof Store>[0]['codec']) {
  const [events, connector] = [new MemoryEvents(), new MemoryConnector()];
  const store = new Store({ name: 'values', connector, ...(codec && { codec }) });
  const producer = (options: Partial<StreamProducerOptions> = {}) =>
    new StreamProducer({ publisher: events, store, groups: ['g'], ...options });
  const consumer = <T>(options: Partial<StreamConsumerOptions> = {}) =>
    StreamConsumer.open<T>({ subscriber: events, topic: 't', group: 'g', store, ...options });
  async function rest<T>(): Promise<T[]> {
    const found = await collect((await consumer<T>()).values());
    return found;
  }
  async function fill(...values: unknown[]): Promise<void> {
    await using sender = producer();
    for (const value of values) await sender.send('t', value);
  }
  return { events, connector, store, producer, consumer, rest, fill };
}

describe('A wrong argument', () => {
  it.each([undefined, 42, '', { a: 1 }])('is refused as a topic: %j', async (topic) => {
    const { producer, consumer } = lab();
    await expect(producer().send(wrong(topic), 1)).rejects.toMatchObject(refused);
    await expect(producer().open(wrong(topic))).rejects.toMatchObject(refused);
    await expect(producer().closeTopic(wrong(topic))).rejects.toMatchObject(refused);
    await expect(consumer({ topic: wrong(topic) })).rejects.toMatchObject(refused);
    expect(() => deadLetterTopic(wrong(topic))).toThrow(/topic must be/);
  });

  it.each([
    { publisher: undefined },
    { publisher: Promise.resolve() },
    { store: Promise.resolve() },
    { stores: { t: 'values' } },
    { lease: new Date() },
    { patience: true },
    { room: '' },
    { batch: { ms: new Date() } },
  ])('is refused when a producer is made: %j', (options) => {
    expect(() => lab().producer(wrong(options))).toThrow(/must be/);
  });

  it.each([{ subscriber: undefined }, { store: {} }, { deadLetters: {} }, { signal: new AbortController() }])(
    'is refused when a consumer is opened: %j',
    (options) => expect(lab().consumer(wrong(options))).rejects.toMatchObject(refused),
  );

  it('of dispatch, receive or close costs no event', async () => {
    const { consumer, producer, fill, rest } = lab();
    await fill(1);
    const reader = await consumer();
    await expect(dispatch(reader, wrong(undefined), { backoff: 1 })).rejects.toMatchObject(refused);
    await expect(dispatch(reader, async () => {}, { backoff: wrong(new Date()) })).rejects.toMatchObject(refused);
    await expect(reader.receive(wrong(1_000))).rejects.toMatchObject(refused);
    await expect(reader.close({ removeGroup: wrong('false') })).rejects.toMatchObject(refused);
    await expect(producer().close({ end: wrong('false') })).rejects.toMatchObject(refused);
    await reader.close();
    expect(await rest()).toEqual([1]);
  });

  it.each([new Date(), Number.NaN, Infinity, 'soon'])(
    'of retry fails, and the event comes again: %s',
    async (after) => {
      const { consumer, fill } = lab();
      await fill(1);
      const seen: unknown[] = [];
      for await (const event of await consumer())
        seen.push(
          event.attempt === 1 ? await event.retry({ after: wrong(after) }).catch((error: unknown) => error) : 2,
        );
      expect(seen).toMatchObject([refused, 2]);
    },
  );

  it('that is unknown is refused, with the nearest known one', async () => {
    const sending = lab()
      .producer()
      .send('t', 1, wrong({ metdata: 1 }));
    await expect(sending).rejects.toThrow('Unknown option "metdata" for send(); did you mean "metadata"?');
  });
});

describe('A late call', () => {
  it('of abort leaves the value of a send that has succeeded', async () => {
    const { producer, rest } = lab();
    const [sender, stop] = [producer({ batch: { ms: 20 } }), new AbortController()];
    const [first, second] = [sender.send('t', large(1)), sender.send('t', large(2), { signal: stop.signal })];
    await first;
    stop.abort();
    await second;
    await sender.close();
    expect(await rest()).toEqual([large(1), large(2)]);
  });

  it('of close removes the group, with its values', async () => {
    const { events, connector, consumer, fill } = lab();
    await fill(large(1));
    const reader = await consumer({ signal: AbortSignal.abort() });
    await reader.close();
    await reader.close({ removeGroup: true });
    expect([(await events.describe('t')).groups, connector.count]).toEqual([[], 0]);
    await consumer();
    await reader.close({ removeGroup: true });
    expect((await events.describe('t')).groups).toEqual(['g']);
  });
});

describe('The caller may change', () => {
  it.each([10, 20_000])('a buffer of %i bytes as soon as send has returned', async (size) => {
    const { producer, consumer } = lab();
    const [sender, buffer] = [producer(), Buffer.alloc(size)];
    await Promise.all([1, 2].map((n) => sender.send('t', buffer.fill(n), { metadata: buffer.subarray(0, 1) })));
    const event = await (await consumer<Buffer>()).receive();
    expect([await event?.get(), event?.metadata]).toEqual([Buffer.alloc(size, 1), Buffer.of(1)]);
  });

  it('a typed array that waits to be aggregated', async () => {
    const { producer, rest } = lab();
    const [sender, array] = [producer({ aggregate: (values) => values }), new Float64Array(1)];
    await Promise.all([...[1, 2].map((n) => sender.send('t', { array: array.fill(n) })), sender.close()]);
    expect(await rest()).toEqual([[{ array: Float64Array.of(1) }, { array: Float64Array.of(2) }]]);
  });

  it('the options of producers and consumers', async () => {
    const { events, producer } = lab();
    const groups = ['g'];
    const sender = producer({ groups });
    groups.pop();
    await sender.send('t', 1);
    const options = { subscriber: events, topic: 't', group: 'g' };
    const opening = StreamConsumer.open(options);
    options.topic = 'other';
    expect((await (await opening).receive(AbortSignal.timeout(2_000)))?.topic).toBe('t');
  });
});

it('A job that returns when its signal is aborted has not finished its event', async () => {
  const { consumer, fill } = lab();
  await fill(1);
  const stop = new AbortController();
  const progress = await dispatch(await consumer(), async () => stop.abort(), { signal: stop.signal });
  expect(progress).toMatchObject({ done: 0, behind: 1 });
});

it('A store with a codec of its own gives back the values of events', async () => {
  const { fill, rest } = lab(() => ({
    encode: (value) => Buffer.from(JSON.stringify(value)),
    decode: (bytes): unknown => JSON.parse(Buffer.from(bytes).toString()),
  }));
  await fill('x'.repeat(20_000));
  expect(await rest()).toEqual(['x'.repeat(20_000)]);
});

it.each([
  ['refuses', (): never => JSON.parse('{') as never],
  ['turns into something that cannot be sent', (): unknown => new AbortController()],
])('A dead letter keeps a value that the codec of its store %s', async (_, decode) => {
  const { fill, consumer, store } = lab(() => ({ encode: (value) => Buffer.from(String(value)), decode }));
  await fill('x'.repeat(20_000));
  await using reader = await consumer();
  await using letters = await consumer({ topic: deadLetterTopic('t'), group: deadLetterGroup });
  const event = await reader.receive();
  await event?.reject('wrong');
  expect(await letters.behind()).toBe(1);
  const letter = await letters.receive();
  expect(Buffer.from(await store.bytes(letter?.ref?.key ?? '')).toString()).toBe('x'.repeat(20_000));
});

it('The reference of an event is sent on as a copy, also after it has been through a job', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warnings.mockRestore());
  const { fill, consumer, producer, store } = lab();
  await fill(large(1));
  const [reader, sender] = [await consumer(), producer()];
  await dispatch(reader, async (key: string) => store.ref(key), {
    args: ({ ref }) => ref?.key ?? '',
    onResult: (ref) => sender.send('next', ref),
  });
  await Promise.all([reader.close(), sender.close()]);
  await using next = await consumer<ObjectRef<Buffer>>({ topic: 'next' });
  const ref = await (await next.receive())?.get();
  expect(large(1).equals((await ref?.get()) ?? Buffer.alloc(0))).toBe(true);
});

it('consumerGroups() does not hide the lag of a group behind its namesake in another event system', async () => {
  const [idle, busy] = [lab(), lab()];
  await using _ = await idle.consumer({ group: 'twice' });
  await using __ = await busy.consumer({ group: 'twice' });
  await busy.fill(1, 2);
  expect(await consumerGroups()).toContainEqual({ topic: 't', group: 'twice', consumers: 2, behind: 2 });
});

it('behind() counts broadcast events that the consumer has not asked for yet', async () => {
  const inbox = new Inbox(async () => {});
  const events = {
    name: 'broadcast',
    largest: 1_000,
    subscribe: async () => inbox,
    publish: async (_: string, messages: readonly Message[]) => (messages.forEach(({ bytes }) => inbox.add(bytes)), []),
    close: async () => {},
  };
  await using reader = await StreamConsumer.open({ subscriber: events, topic: 't' });
  await using sender = new StreamProducer({ publisher: events });
  await Promise.all([1, 2, 3].map((n) => sender.send('t', n)));
  expect(await reader.behind()).toBe(3);
});

it('A dead letter does not put a value through a codec that the event has not used', async () => {
  const json = { encode: (value: unknown) => Buffer.from(JSON.stringify(value)), decode: () => 'changed' };
  const { producer, consumer } = lab(() => json);
  const value = { at: new Date(1), text: 'x'.repeat(20_000) };
  await using sender = producer({ inlineUpTo: 100_000 });
  await sender.send('t', value);
  await using reader = await consumer();
  await using letters = await consumer({ topic: deadLetterTopic('t'), group: deadLetterGroup });
  await (await reader.receive())?.reject('wrong');
  expect(await (await letters.receive())?.get()).toEqual(value);
});

it('dispatch warns of a job that fails after its event was acknowledged', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warnings.mockRestore());
  const { fill, consumer } = lab();
  await fill(1);
  await using reader = await consumer();
  await dispatch(reader, () => Promise.reject(new Error('no disk')), { args: (event) => event.acknowledge() });
  expect(String(warnings.mock.calls)).toContain('not tried again: no disk');
});
