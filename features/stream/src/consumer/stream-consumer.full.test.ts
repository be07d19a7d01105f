import { pause } from '@muster/base';
import { StoreError, type ObjectRef } from '@muster/store';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { StreamConsumer, type Delivery, type StreamEvent, type Subscription } from '../index.ts';
import { batch, Lab, never, next, numbers } from '../../test/lab.ts';

let lab: Lab;
let warnings: string[];
beforeEach(() => {
  [lab, warnings] = [new Lab(), []];
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(String(text)));
});
afterEach(() => void vi.restoreAllMocks());

const sleep = (ms: number) => pause(ms, { clock: lab.clock });
const untried = (first: number, last: number) => numbers(first, last).map((n) => `${n}/1`);
const stored = { inlineUpTo: 0 };

describe('An event', () => {
  it('comes again with its value if a loop retries it and goes on', async () => {
    await lab.fill(3, stored);
    const consumer = await lab.consumer();
    const done: number[] = [];
    const loop = async () => {
      for await (const event of consumer) {
        const n = await event.get();
        if (n === 2 && event.attempt === 1) void event.retry({ after: 500 });
        else done.push(n);
      }
      await consumer.close();
    };
    await lab.within(500, loop());
    expect([done, lab.connector.count, warnings]).toEqual([[1, 3, 2], 0, []]);
  });

  const calls = ['acknowledge', 'retry', 'reject'] as const;
  it.each(calls.flatMap((first) => calls.map((second) => [first, second] as const)))(
    'obeys %s, and not a later %s',
    async (first, second) => {
      await lab.fill(1, stored);
      const consumer = await lab.consumer();
      const event = await next(consumer);
      await lab.within(0, Promise.all([event[first]({}), event[second]({})]));
      expect(await lab.rest(consumer)).toEqual(first === 'retry' ? ['1/2'] : []);
      expect((await lab.letters()).map(({ value }) => value)).toEqual(first === 'reject' ? [1] : []);
      expect(warnings).toHaveLength(first === 'reject' || (first === 'acknowledge' && second !== first) ? 1 : 0);
      expect(lab.connector.count).toBe(0);
    },
  );

  it('stays acknowledged if its loop is left afterwards, and the others keep their order', async () => {
    await lab.fill(20);
    const consumer = await lab.consumer();
    for await (const event of consumer)
      if ((await event.get()) === 8) {
        await event.acknowledge();
        break;
      }
    expect([await lab.rest(consumer), warnings]).toEqual([untried(9, 20), []]);
  });

  it('comes first again if its loop is left, also for another member while the consumer stays open', async () => {
    await lab.fill(20, stored);
    const consumer = await lab.consumer({ window: 10 });
    for await (const value of consumer.values()) if (value === 8) break;
    expect(await lab.rest()).toEqual(['8/2', ...untried(9, 20)]);
  });

  it('goes to the dead letters if the filter keeps throwing, and costs its neighbours no attempt', async () => {
    const producer = lab.producer();
    const sent = [1, 2, 3].map((n) => producer.send('t', n, { metadata: n === 1 ? undefined : { is: true } }));
    await Promise.all([...sent, producer.close()]);
    const options = { attempts: 2, filter: (metadata: unknown) => (metadata as { is: boolean }).is };
    for (const _ of [1, 2]) {
      const consumer = await lab.consumer(options);
      await expect(consumer.receive()).rejects.toThrow(TypeError);
      await lab.within(0, consumer.close());
    }
    expect(await lab.rest(await lab.consumer(options))).toEqual(untried(2, 3));
    expect(await lab.letters()).toMatchObject([{ value: 1, attempts: 2 }]);
  });

  it('loses no attempt if values() cannot reach the store', async () => {
    await lab.fill(2, stored);
    const consumer = await lab.consumer({ attempts: 1 });
    lab.storeIs = 'away';
    for (const _ of [1, 2, 3]) await expect(consumer.values().next()).rejects.toMatchObject({ code: 'lost' });
    lab.storeIs = 'up';
    expect(await lab.rest(consumer)).toEqual(untried(1, 2));
  });

  it('loses no attempt if the store of values() was closed', async () => {
    await lab.fill(2, stored);
    const consumer = await lab.consumer({ attempts: 1 });
    const get = vi.spyOn(lab.connector, 'get').mockRejectedValue(new StoreError('closed'));
    await expect(consumer.values().next()).rejects.toMatchObject({ code: 'closed' });
    get.mockRestore();
    expect(await lab.within(10_000, lab.rest(consumer))).toEqual(untried(1, 2));
  });

  it('is retried by its consumer where the event system cannot, also after the end of the topic', async () => {
    await lab.fill(1);
    let reads = 0;
    const consumer = await lab.consumer({}, (real) => ({
      read: async (max: number) => ((reads += 1) === 1 ? real.read(max) : undefined),
      retry: undefined,
      handBack: undefined,
    }));
    await (await next(consumer)).retry({ after: 100 });
    expect(await lab.within(100, lab.rest(consumer))).toEqual(['1/2']);
  });
});

describe('A consumer that closes', () => {
  it('hands back what it holds in order, and counts no attempt', async () => {
    await lab.fill(30);
    const consumer = await lab.consumer({ attempts: 1 });
    const [first] = await batch(consumer, 10);
    void first?.acknowledge();
    await consumer.close();
    expect(await consumer.receive()).toBeUndefined();
    expect(await lab.rest()).toEqual(untried(2, 30));
  });

  it.each(['events', 'values'])('lets a loop over %s finish its event, and gives it no further one', async (kind) => {
    await lab.fill(20, stored);
    const consumer = await lab.consumer({ window: 20 });
    let count = 0;
    const loop = async () => {
      for await (const _ of kind === 'values' ? consumer.values() : consumer) await sleep(100).then(() => (count += 1));
    };
    await lab.within(500, Promise.all([loop(), sleep(450).then(() => consumer.close())]));
    expect([count, await lab.rest()]).toEqual([5, untried(6, 20)]);
  });

  it('ends although its loop waits for that', async () => {
    await lab.fill(3);
    const consumer = await lab.consumer();
    const loop = async () => {
      for await (const _ of consumer) await consumer.close();
    };
    await lab.within(1_000, loop());
    expect(await lab.rest()).toEqual(untried(1, 3));
  });

  it('keeps the value for the next consumer if the event is acknowledged too late, and warns', async () => {
    await lab.fill(1, stored);
    const consumer = await lab.consumer();
    const event = await next(consumer);
    await consumer.close();
    await event.acknowledge();
    expect(warnings).toEqual([expect.stringContaining('has closed and handed it back')]);
    expect(await lab.rest()).toEqual(['1/1']);
  });

  it('ends within 20 s if neither broker nor store answers, and says what is left', async () => {
    await lab.fill(3, stored);
    let isAway = false;
    const consumer = await lab.consumer({}, (real) => ({
      acknowledge: (deliveries: Delivery[]) => (isAway ? never() : real.acknowledge?.(deliveries)),
      close: never,
    }));
    const [first, second, third] = await batch(consumer, 3);
    lab.storeIs = 'silent';
    await first?.acknowledge();
    isAway = true;
    const decided = Promise.allSettled([second?.acknowledge(), third?.reject('bad')]);
    await lab.within(20_000, consumer.close());
    expect((await decided)[0]).toMatchObject({ reason: { code: 'unavailable' } });
    expect(warnings.join()).toMatch(/before all its decisions.*without handing back.*stay in their store/);
    expect(lab.clock.waiting).toBe(0);
  });

  it('fails if the broker does not confirm that the group is removed', async () => {
    const consumer = await lab.consumer({}, () => ({ close: never }));
    await expect(lab.within(20_000, consumer.close({ removeGroup: true }))).rejects.toMatchObject({ code: 'timeout' });
  });

  it('ends a loop that waits for a silent store', async () => {
    await lab.fill(1, stored);
    const consumer = await lab.consumer();
    lab.storeIs = 'silent';
    const step = consumer.values().next();
    await lab.clock.settle();
    await lab.within(0, consumer.close());
    expect(await step).toMatchObject({ done: true });
    lab.storeIs = 'up';
    expect(await lab.rest()).toEqual(['1/1']);
  });
});

it('A signal ends the opening of a consumer whose broker does not answer', async () => {
  const [subscriber, stop] = [{ name: 'away', subscribe: never, close: never }, new AbortController()];
  const opening = StreamConsumer.open({ subscriber, topic: 't', signal: stop.signal, clock: lab.clock });
  stop.abort();
  await expect(lab.within(1_000, opening)).rejects.toMatchObject({ code: 'cancelled' });
});

it('A value is removed when its store is back', async () => {
  await lab.fill(1, stored);
  const consumer = await lab.consumer();
  lab.storeIs = 'away';
  await (await next(consumer)).acknowledge();
  await lab.clock.pass(120_000);
  lab.storeIs = 'up';
  await lab.clock.pass(30_000);
  expect(lab.connector.count).toBe(0);
});

describe('A dead letter', () => {
  it.each(['away', 'silent'] as const)('keeps its event while the store is %s, and lets others pass', async (how) => {
    await lab.fill(2, stored);
    const consumer = await lab.consumer({ window: 1 });
    lab.storeIs = how;
    await lab.within(5_000, (await next(consumer)).reject('bad'));
    lab.storeIs = 'up';
    expect(await (await next(consumer)).get()).toBe(2);
    expect([await consumer.behind(), lab.connector.count]).toEqual([2, 2]);
    await lab.within(20_000, consumer.close());
    expect(await lab.rest()).toEqual(untried(1, 2));
  });

  it('is made with its value when the store is back', async () => {
    await lab.fill(1, stored);
    const consumer = await lab.consumer();
    lab.storeIs = 'away';
    await (await next(consumer)).reject('bad');
    await lab.clock.pass(3_600_000);
    lab.storeIs = 'up';
    expect(await lab.within(30_000, lab.rest(consumer))).toEqual([]);
    expect(await lab.letters()).toMatchObject([{ value: 1, error: 'bad' }]);
    expect([lab.connector.count, warnings.length]).toEqual([0, 2]);
  });

  it('says so if the store knows that the value is gone', async () => {
    await lab.fill(1, stored);
    const event = await next(await lab.consumer());
    await event.ref?.drop();
    await lab.within(0, event.reject('bad'));
    expect(await lab.letters()).toMatchObject([
      { value: undefined, error: expect.stringContaining('not there any more') },
    ]);
  });

  it('is made although more than 10,000 are unread', { timeout: 60_000 }, async () => {
    await lab.fill(10_100, { behind: 20_000 });
    const consumer = await lab.consumer();
    const loop = async () => {
      for await (const event of consumer) void event.reject('bad');
    };
    await lab.within(0, loop());
    expect(await consumer.behind()).toBe(0);
  });

  it('is made of an event that fills a whole message, and of any error', async () => {
    Object.assign(lab.events, { largest: 10_000 });
    const producer = lab.producer({ store: undefined });
    const full = 'x'.repeat(9_930);
    await Promise.all([producer.send('t', full), producer.send('t', 2), producer.send('t', 3), producer.close()]);
    const errors = ['y'.repeat(100), new Error('y'.repeat(1e6)), Object.create(null) as unknown];
    for (const event of await batch(await lab.consumer({ store: undefined }), 3))
      await lab.within(0, event.reject(errors.shift()));
    expect((await lab.letters()).map(({ value }) => value)).toEqual([full, 2, 3]);
  });

  it('goes to a publisher that only broadcasts, if the consumer is given one', async () => {
    await lab.fill(1);
    const publish = vi.fn(async (_topic: string) => []);
    const consumer = await lab.consumer({ deadLetters: { name: 'own', largest: 1e6, publish, close: never } });
    await lab.within(0, (await next(consumer)).reject('bad'));
    expect(publish.mock.calls.map(([topic]) => topic)).toEqual(['t.dead']);
  });

  it.each([
    ['is not made by a consumer without a group that looks at old events', { from: 'oldest' }, 0],
    ['is made by such a consumer if it names a publisher', { from: 'oldest', isNamed: true }, 1],
    ['is not made by a consumer without a group that follows new events beside a group', { from: 'new' }, 0],
  ] as const)('%s', async (_what, how, count) => {
    const { events, store, clock } = lab;
    const deadLetters = 'isNamed' in how ? events : undefined;
    const options = { subscriber: events, topic: 't', from: how.from, deadLetters, store, clock, attempts: 1 };
    if (how.from === 'oldest') await lab.fill(2, stored);
    const consumer = await StreamConsumer.open(options);
    if (how.from === 'new') await lab.fill(2, stored);
    await lab.within(0, (await next(consumer)).retry());
    await lab.within(0, consumer.close());
    expect(await lab.rest()).toEqual(untried(1, 2));
    expect([(await lab.letters()).length, lab.connector.count]).toEqual([count, 0]);
  });

  it('is made by a consumer without a group where no group gets the event', async () => {
    const consumer = await StreamConsumer.open({ subscriber: lab.events, topic: 't', clock: lab.clock });
    await lab.fill(1, { groups: [] });
    await lab.within(0, (await next(consumer)).reject('bad'));
    await lab.within(0, consumer.close());
    expect(await lab.letters()).toMatchObject([{ value: 1, error: 'bad' }]);
  });

  it('is made in parts of a foreign message that is too large for one', async () => {
    Object.assign(lab.events, { largest: 10_000 });
    const bytes = Buffer.from(numbers(1, 12_000));
    await lab.events.open('t', { groups: ['g'] });
    await lab.events.publish('t', [{ bytes, number: 1, hasObject: false }], { producer: 'other' });
    await lab.fill(1);
    expect(await lab.within(0, lab.rest(await lab.consumer({ store: undefined })))).toEqual(['1/1']);
    const letters = await lab.letters();
    expect(Buffer.concat(letters.map(({ value }) => value as Buffer))).toEqual(bytes);
    expect(letters[2]).toMatchObject({ id: '', error: expect.stringMatching(/^Part 3 of 3 .*no StreamProducer/) });
  });

  it.each([{}, stored])('is made in parts of an event that is too large even without additions: %o', async (how) => {
    const [producer, metadata] = [lab.producer(how), 'x'.repeat(12_000)];
    await Promise.all([producer.send('t', 7, { metadata }), producer.close()]);
    Object.assign(lab.events, { largest: 10_000 });
    const consumer = await lab.consumer();
    await lab.within(0, (await next(consumer)).reject('bad'));
    expect(await lab.within(0, lab.rest(consumer))).toEqual([]);
    const parts = await lab.letters();
    expect(parts.filter(({ id, error }) => id !== '' || !error?.endsWith('bad'))).toEqual([]);
    if (how === stored) expect(parts.shift()?.value).toBe(7);
    expect(Buffer.concat(parts.map(({ value }) => value as Buffer)).includes(metadata)).toBe(true);
  });

  it('is missed with one warning if it has nowhere to go', async () => {
    await lab.fill(2);
    for await (const event of await lab.consumer({ deadLetters: undefined })) await event.reject('bad');
    expect(warnings).toEqual([expect.stringContaining('are dropped')]);
  });
});

describe('After a crash,', () => {
  /** The first `count` events are suspects. */
  const crashed = (count: number, log: string[]) => (real: Subscription) => ({
    read: async (max: number) =>
      (await real.read(max))?.map((each) => ({ ...each, isSuspect: Number(each.position) <= count })),
    begin: async ({ position }: Delivery) => void (await sleep(1).then(() => log.push(`begin ${position}`))),
  });

  it('each suspect runs alone once the broker knows of it, and later events run side by side', async () => {
    await lab.fill(4);
    const log: string[] = [];
    const consumer = await lab.consumer({}, crashed(2, log));
    const handle = async (event: StreamEvent<number>) => {
      log.push(`run ${event.position}`);
      await sleep(100);
      log.push(`end ${event.position}`);
      await event.acknowledge();
    };
    const loop = async () => {
      for (let event = await consumer.receive(); event; event = await consumer.receive()) void handle(event);
    };
    await lab.within(400, loop());
    expect(log.join()).toBe('begin 1,run 1,end 1,begin 2,run 2,end 2,run 3,run 4,end 3,end 4');
  });

  it('a user who collects a batch gets it after 5 s, and only one event is on trial', async () => {
    await lab.fill(10);
    const log: string[] = [];
    expect(await lab.within(5_010, batch(await lab.consumer({}, crashed(10, log)), 10))).toHaveLength(10);
    expect(log).toEqual(['begin 1']);
  });

  it.each([
    ['at once', 0, {}],
    ['after 5 s from an event system that counts every delivery', 5_000, { handBack: undefined }],
  ])('a batch that has failed before comes %s', async (_when, ms, change) => {
    await lab.fill(10);
    const first = await lab.consumer();
    for (const event of await batch(first, 10)) void event.retry();
    await first.close();
    expect(await lab.within(ms, batch(await lab.consumer({}, () => change), 10))).toHaveLength(10);
  });
});

describe('Members of a group', () => {
  it('share slow events evenly, also if one comes late', async () => {
    await lab.fill(40);
    const work = async (delay: number) => {
      await sleep(delay);
      let count = 0;
      for await (const _ of await lab.consumer()) await sleep(1_000).then(() => (count += 1));
      return count;
    };
    expect(await lab.within(21_500, Promise.all([work(0), work(1_500)]))).toEqual([21, 19]);
  });

  it('fetch fast events in large batches', async () => {
    await lab.fill(5_000);
    let reads = 0;
    const consumer = await lab.consumer({}, (real) => ({ read: (max: number) => ((reads += 1), real.read(max)) }));
    expect(await lab.rest(consumer)).toHaveLength(5_000);
    expect(reads).toBeLessThan(60);
  });
});

describe('An event that is sent on to another topic', () => {
  it('gives one warning if it is sent as its reference, whose object goes with the event', async () => {
    await lab.fill(2, stored);
    const [consumer, producer] = [await lab.consumer({ subscriber: lab.events }), lab.producer()];
    const events = await batch(consumer, 2);
    const send = (value: unknown) => lab.within(1, producer.send('next', value));
    for (const event of events) await send([await event.get(), await lab.store.put(1)]);
    expect(warnings).toEqual([]);
    for (const event of events) await send({ frame: event.ref });
    expect(warnings).toEqual([expect.stringContaining('await event.get()')]);
  });

  it.each([
    ['a stored topic', true, {}],
    ['a broadcast', false, {}],
    ['a stored topic, into an aggregate', true, { aggregate: ([one]: readonly unknown[]) => one }],
  ])('keeps its value behind a reference from %s', async (_from, isStored, options) => {
    await lab.fill(1, stored);
    const [consumer, producer] = [
      await lab.consumer(isStored ? { subscriber: lab.events } : {}),
      lab.producer(options),
    ];
    const [event, other] = [await next(consumer), await lab.store.put(7)];
    await lab.within(1, producer.send('next', [event.ref, other], { metadata: { frame: event.ref } }));
    await lab.within(0, event.acknowledge());
    expect(await event.ref?.exists()).toBe(false);
    const later = await next(await lab.consumer<[ObjectRef, ObjectRef]>({ topic: 'next' }));
    const [[copy, same], { frame }] = [await later.get(), later.metadata as { frame: ObjectRef }];
    expect([await copy.get(), frame.key, same.key]).toEqual([1, copy.key, other.key]);
  });

  it('fails its send if the value behind its reference is gone already', async () => {
    await lab.fill(1, stored);
    const event = await next(await lab.consumer({ subscriber: lab.events }));
    await lab.within(0, event.acknowledge());
    await expect(lab.within(1, lab.producer().send('next', event.ref))).rejects.toThrow(StoreError);
  });
});
