import * as base from '@muster/base';
import { closing } from '@muster/rigs/cleanup';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { lacks, startBroker } from '@muster/rigs/servers';
import { dispatch, type StreamConsumer, type StreamEvent, type Subscription } from '../index.ts';
import { jetStream } from '../nats/index.ts';
import { redisStreams } from '../redis/index.ts';
import { batch, Lab, next, numbers } from '../../test/lab.ts';
import { messages, take } from '../testing/messages.ts';

let lab: Lab;
let warnings: string[];
beforeEach(() => {
  [lab, warnings] = [new Lab(), []];
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(String(text)));
});
afterEach(() => void vi.restoreAllMocks());

const sleep = (ms: number) => base.pause(ms, { clock: lab.clock });
const stored = { inlineUpTo: 0 };

describe('At the end of a broadcast topic,', () => {
  const broadcast = (real: Subscription) => {
    let reads = 0;
    const read = async () => ((reads += 1) === 1 ? real.read(100) : undefined);
    return { read, retry: undefined, handBack: undefined, acknowledge: undefined };
  };

  it('an event comes again that is retried while the user asks for the next one', async () => {
    await lab.fill(2);
    const consumer = await lab.consumer({}, broadcast);
    const done: string[] = [];
    const handle = async (event: StreamEvent<number>) => {
      await sleep(event.attempt === 1 ? 900 : 4_000);
      if (event.attempt < 3) return event.retry();
      done.push(`${await event.get()}/3`);
      return event.acknowledge();
    };
    const loop = async () => {
      for (let event = await consumer.receive(); event; event = await consumer.receive()) void handle(event);
      await consumer.close();
    };
    await lab.within(8_900, loop());
    expect([done, await lab.letters(), warnings]).toEqual([['1/3', '2/3'], [], []]);
  });

  it.each([
    ['a text', 'bad'],
    ['an object', { message: 'bad' }],
    ['an AggregateError', new AggregateError([new Error('bad')])],
  ])('close makes a dead letter of a job that has failed with %s and waits for its next attempt', async (_, error) => {
    await lab.fill(1);
    const consumer = await lab.consumer({}, broadcast);
    const running = dispatch(consumer, () => Promise.reject(error), { clock: lab.clock });
    await lab.clock.pass(10);
    await lab.within(100, Promise.all([consumer.close(), running]));
    expect(await lab.letters()).toMatchObject([{ attempts: 1, error: expect.stringMatching(/^bad /) as unknown }]);
  });

  it.each(['events', 'values'])('close makes a dead letter where a loop over the %s was left', async (kind) => {
    await lab.fill(2);
    const consumer = await lab.consumer({}, broadcast);
    const loop = async () => {
      for await (const _ of kind === 'values' ? consumer.values() : consumer) break;
      await consumer.close();
    };
    await lab.within(1_000, loop());
    expect(await lab.letters()).toMatchObject([{ value: 1, attempts: 1, error: expect.stringContaining('was left') }]);
  });

  it('close makes a dead letter of an event for which the filter has thrown', async () => {
    await lab.fill(1);
    const filter = () => {
      throw new Error('bad');
    };
    const consumer = await lab.consumer({ filter }, broadcast);
    await expect(lab.within(0, consumer.receive())).rejects.toThrow('bad');
    await lab.within(1_000, consumer.close());
    expect(await lab.letters()).toMatchObject([{ value: 1, error: expect.stringMatching(/^bad /) as unknown }]);
  });

  it('the loop goes on until a dead letter that has failed is made', async () => {
    await lab.fill(1);
    const consumer = await lab.consumer({}, broadcast);
    vi.spyOn(lab.events, 'publish').mockRejectedValueOnce(new Error('away'));
    const loop = async () => {
      for await (const event of consumer) await event.reject('bad');
      await consumer.close();
    };
    await lab.within(1_000, loop());
    expect(await lab.letters()).toMatchObject([{ error: 'bad' }]);
  });

  it.each([0, 500])('a retry after %i ms that close cuts off makes a dead letter with its value', async (after) => {
    await lab.fill(2, stored);
    const consumer = await lab.consumer({}, broadcast);
    const [first, second] = await batch(consumer, 2);
    expect(await lab.within(1_000, consumer.receive())).toBeUndefined();
    await first?.retry();
    await (await next(consumer)).acknowledge();
    await second?.retry({ after, error: 'busy' });
    await lab.within(0, consumer.close());
    expect(await lab.letters()).toMatchObject([
      { value: 2, attempts: 1, error: expect.stringMatching(/^busy.*closed/) },
    ]);
  });

  it.each(['before', 'during'])('a retry %s close makes it reject if there are no dead letters', async (when) => {
    await lab.fill(1);
    const consumer = await lab.consumer({ deadLetters: undefined }, broadcast);
    const event = await next(consumer);
    if (when === 'during') consumer.close().catch(() => {});
    await event.retry();
    await expect(lab.within(0, consumer.close())).rejects.toMatchObject({ code: 'closed' });
    expect(warnings).toEqual([]);
  });

  it('a retry after close warns', async () => {
    await lab.fill(1);
    const consumer = await lab.consumer({ deadLetters: undefined }, broadcast);
    const event = await next(consumer);
    await lab.within(0, consumer.close());
    await event.retry();
    expect(warnings).toEqual([expect.stringContaining('dropped')]);
  });
});

describe('At the end of a stored topic,', () => {
  async function inBatches(consumer: StreamConsumer<number>, size: number, signal?: AbortSignal): Promise<number[]> {
    for (const sizes: number[] = []; ;) {
      const held: StreamEvent<number>[] = [];
      for (let event; held.length < size && (event = await consumer.receive(signal));) held.push(event);
      await sleep(10);
      for (const event of held) await event.acknowledge();
      if (sizes.push(held.length) && held.length < size) return sizes;
    }
  }

  it('a user who collects batches gets the last one, which is not full', async () => {
    await lab.fill(25);
    expect(await lab.within(5_100, inBatches(await lab.consumer(), 10))).toEqual([10, 10, 5]);
    expect([await lab.rest(), warnings]).toEqual([[], []]);
  });

  it('the last batch also comes with a signal that is never aborted', async () => {
    await lab.fill(25);
    const collecting = inBatches(await lab.consumer(), 10, new AbortController().signal);
    expect(await lab.within(5_100, collecting)).toEqual([10, 10, 5]);
  });

  it('the process lives while a batch waits for its signal', async () => {
    await lab.fill(1);
    const [consumer, stop] = [await lab.consumer(), new AbortController()];
    await next(consumer);
    const held = new Set<object>();
    vi.spyOn(base, 'holdProcess').mockImplementation(() => {
      const release = (): void => void held.delete(release);
      held.add(release);
      return release;
    });
    const waiting = consumer.receive(stop.signal);
    await lab.clock.pass(600_000);
    expect(held.size).toBe(1);
    stop.abort();
    expect([await waiting, held.size]).toEqual([undefined, 0]);
  });

  it('a last batch waits for a minute while another member holds events, which may come back', async () => {
    await lab.fill(26);
    const [other, consumer] = [await lab.consumer({ window: 3 }), await lab.consumer()];
    await batch(other, 3);
    const collecting = inBatches(consumer, 10);
    await expect(lab.within(59_000, collecting)).rejects.toThrow('not over');
    expect(await lab.within(1_100, collecting)).toEqual([10, 10, 3]);
  });

  it('a batch waits for as long as its topic is open', async () => {
    const producer = lab.producer();
    await lab.within(0, Promise.all(numbers(1, 15).map((n) => producer.send('t', n))));
    const collecting = inBatches(await lab.consumer(), 10);
    await expect(lab.within(600_000, collecting)).rejects.toThrow('not over');
    await lab.within(0, producer.close());
    expect([await lab.within(5_100, collecting), warnings]).toEqual([[10, 5], []]);
  });

  it.each([
    [3, {}, 'AbortSignal.timeout'],
    [30, { window: 4 }, 'raise "window"'],
  ])(
    'a first batch that cannot be filled from %i events gives a warning with the way out',
    async (count, options, advice) => {
      await lab.fill(count);
      void inBatches(await lab.consumer(options), 10);
      await lab.clock.pass(600_000);
      expect(warnings).toEqual([expect.stringContaining(advice)]);
    },
  );

  it('a user who handles slow events side by side hears the end only after the last retry', async () => {
    await lab.fill(3);
    const consumer = await lab.consumer();
    const handle = (event: StreamEvent<number>) =>
      sleep(100_000).then(() => (event.attempt === 1 ? event.retry() : event.acknowledge()));
    const loop = async () => {
      for (let event = await consumer.receive(); event; event = await consumer.receive()) void handle(event);
      return consumer.behind();
    };
    expect(await lab.within(200_000, loop())).toBe(0);
  });
});

it.for(['redis-server', 'nats-server'] as const)(
  'A reader that holds events learns whether the producers have ended: %s',
  { timeout: 60_000 },
  async (program, { skip, onTestFinished }) => {
    skip(lacks(program));
    const server = await startBroker[program]();
    onTestFinished(() => server.stop());
    const { url } = server;
    const events = await closing(program === 'redis-server' ? redisStreams({ url }) : jetStream({ servers: [url] }));
    await events.open('t', { groups: ['g'], producer: 'one' });
    await events.publish('t', messages(1, 2), { producer: 'one' });
    const reader = await events.subscribe('t', { group: 'g' });
    await take(reader, 2);
    expect(await reader.hasEnded?.()).toBe(false);
    await events.end('t', 'one');
    expect(await reader.hasEnded?.()).toBe(true);
  },
);
