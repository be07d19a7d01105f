import { ClusterError, pause } from '@muster/base';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { Publisher, StreamProducerOptions } from '../index.ts';
import { Lab, never } from '../../test/lab.ts';

let lab: Lab;
beforeEach(() => void (lab = new Lab()));

const stored = { inlineUpTo: 0 };
const cancelled = (text: string) => ({ code: 'cancelled', message: expect.stringContaining(text) });
const broadcasting: Publisher = { name: 'own', largest: 1e6, publish: async () => [], close: async () => {} };

it('A send that has long waited for room still has its patience when the broker restarts', async () => {
  vi.spyOn(lab.events, 'publish').mockImplementationOnce(async () => {
    await pause(100_000, { clock: lab.clock });
    throw new ClusterError('unavailable', 'The connection is broken.');
  });
  await expect(lab.within(101_000, lab.producer().send('t', 1))).resolves.toBeUndefined();
});

it.each(['onFull', 'onProgress'] as const)('A send has its whole patience in an outage after %s', async (word) => {
  const away = new ClusterError('unavailable', 'The connection is broken.');
  vi.spyOn(lab.events, 'publish')
    .mockRejectedValue(away)
    .mockRejectedValueOnce(away)
    .mockImplementationOnce(async (_topic, _messages, options) => {
      options[word]?.();
      await pause(100_000, { clock: lab.clock });
      throw away;
    });
  const failed = vi.fn<(error: unknown) => void>();
  lab.producer().send('t', 1).catch(failed);
  await lab.clock.pass(159_000);
  expect(failed).not.toHaveBeenCalled();
  await lab.clock.pass(4_000);
  expect(failed).toHaveBeenCalledWith(away);
});

it('A batch that enters a full topic in parts waits no longer for its last part than for its first', async () => {
  const publish = vi.spyOn(lab.events, 'publish');
  for (let part = 0; part < 20; part += 1)
    publish.mockImplementationOnce(async (_topic, _messages, { onProgress }) => {
      onProgress?.();
      throw new ClusterError('overloaded', 'The topic is full.');
    });
  await expect(lab.within(2_000, lab.producer().send('t', 1))).resolves.toBeUndefined();
});

it('A producer renews its drafts each hour while a stored value waits for room, so no consumer removes that value', async () => {
  const [producer, draft] = [lab.producer({ ...stored, behind: 1, patience: Infinity }), vi.spyOn(lab.events, 'draft')];
  await lab.within(0, producer.send('t', 1));
  const sent = producer.send('t', 2);
  await lab.clock.settle();
  for (const _ of [1, 2]) {
    draft.mockClear();
    await lab.clock.pass(3_599_000);
    expect(draft).toHaveBeenCalled();
  }
  const [values] = await lab.within(0, Promise.all([lab.rest(), sent.then(() => producer.close())]));
  expect(values).toEqual(['1/1', '2/1']);
});

it('A topic that a producer has ended stays ended, and is not opened again', async () => {
  const [producer, open] = [lab.producer(), vi.spyOn(lab.events, 'open')];
  await lab.within(0, producer.closeTopic('t'));
  await expect(producer.send('t', 1)).rejects.toMatchObject({ code: 'closed' });
  await lab.within(0, Promise.all([producer.open('t'), producer.close(), producer.closeTopic('t')]));
  expect(open).toHaveBeenCalledTimes(1);
});

it('The events of a producer have different ids in different topics', async () => {
  const producer = lab.producer();
  await lab.within(0, Promise.all([producer.send('t', 1), producer.send('t', 2), producer.send('u', 3)]));
  const [t, u] = [await lab.consumer(), await lab.consumer({ topic: 'u' })];
  const events = [await t.receive(), await t.receive(), await u.receive()];
  expect(new Set(events.map((event) => event?.id)).size).toBe(3);
});

it('Values to aggregate leave as soon as they have batch.bytes', async () => {
  const producer = lab.producer({ aggregate: (values) => values, batch: { bytes: 100, ms: Infinity } });
  await expect(lab.within(0, producer.send('t', Buffer.alloc(200)))).resolves.toBeUndefined();
});

describe('A send with a signal', () => {
  it.each<[string, Partial<StreamProducerOptions>]>([
    ['its batch', {}],
    ['its batch, with its value in the store', stored],
    ['other values to aggregate', { aggregate: (values) => values.join('+') }],
  ])('is withdrawn while it waits for %s', async (_what, options) => {
    const [producer, stop] = [lab.producer({ batch: { ms: 1_000 }, ...options }), new AbortController()];
    const [first, second] = [producer.send('t', 1, { signal: stop.signal }), producer.send('t', 2)];
    await lab.clock.settle();
    stop.abort();
    await expect(first).rejects.toMatchObject(cancelled('not published'));
    await expect(producer.send('t', 3, { signal: stop.signal })).rejects.toMatchObject(cancelled('not published'));
    await lab.within(0, Promise.all([second, producer.close()]));
    expect([await lab.rest(), lab.connector.count]).toEqual([['2/1'], 0]);
  });

  it('ends while the topic is full, later sends go on, and its value is removed', async () => {
    const [producer, stop] = [lab.producer({ behind: 1, ...stored }), new AbortController()];
    await lab.within(0, producer.send('t', 1));
    const second = producer.send('t', 2, { signal: stop.signal });
    await lab.clock.settle();
    stop.abort();
    await expect(second).rejects.toMatchObject(cancelled('may still arrive'));
    await lab.clock.settle();
    expect(lab.connector.count).toBe(1);
    const [rest] = await lab.within(0, Promise.all([lab.rest(), producer.send('t', 3), producer.close()]));
    expect([rest, lab.connector.count]).toEqual([['1/1', '3/1'], 0]);
  });

  it('keeps its value if the topic is full after a publish whose answer was lost', async () => {
    const publish = lab.events.publish.bind(lab.events);
    vi.spyOn(lab.events, 'publish').mockImplementationOnce(async (...args) => {
      await publish(...args);
      throw new ClusterError('unavailable', 'The answer was lost.');
    });
    const [producer, stop] = [lab.producer({ behind: 1, ...stored }), new AbortController()];
    const sent = producer.send('t', 1, { signal: stop.signal });
    await lab.clock.pass(1_000);
    stop.abort();
    await expect(sent).rejects.toMatchObject(cancelled('may still arrive'));
    await lab.within(0, producer.close());
    expect(await lab.rest()).toEqual(['1/1']);
  });

  it('ends although the broker is deaf to it, and removes its value if the topic was never opened', async () => {
    Object.assign(lab.events, { open: never, draft: undefined });
    const [producer, stop] = [lab.producer(stored), new AbortController()];
    const sent = producer.send('t', 1, { signal: stop.signal });
    await lab.clock.settle();
    expect(lab.connector.count).toBe(1);
    stop.abort();
    await expect(lab.within(0, sent)).rejects.toMatchObject({ code: 'cancelled' });
    expect(lab.connector.count).toBe(0);
  });

  it.each(['the end', 'the end by a successor', 'the next event'])(
    'is not overtaken by %s if it still arrives',
    async (what) => {
      const publish = lab.events.publish.bind(lab.events);
      vi.spyOn(lab.events, 'publish').mockImplementationOnce(async (...args) => {
        await pause(1_000, { clock: lab.clock });
        return publish(...args);
      });
      const [producer, stop] = [lab.producer(), new AbortController()];
      const sent = producer.send('t', 1, { signal: stop.signal });
      await lab.clock.settle();
      stop.abort();
      await expect(sent).rejects.toMatchObject(cancelled('may still arrive'));
      const next = what === 'the next event' && producer.send('t', 2);
      const ending = what.endsWith('successor')
        ? producer.close({ end: false }).then(() => lab.producer().closeTopic('t'))
        : producer.close();
      const [rest] = await lab.within(1_000, Promise.all([lab.rest(), next, ending]));
      expect(rest).toEqual(next ? ['1/1', '2/1'] : ['1/1']);
    },
  );

  it('is refused if that is no signal', async () => {
    const signal = new AbortController() as never;
    await expect(lab.producer().send('t', 1, { signal })).rejects.toMatchObject({ code: 'bad_options' });
    await expect(lab.producer().close({ signal })).rejects.toMatchObject({ code: 'bad_options' });
  });
});

describe('A send that is refused', () => {
  it('for want of room leaves no value', async () => {
    const producer = lab.producer({ ...stored, room: 2_500 });
    const sent = Promise.allSettled([1, 2, 3, 4].map(() => producer.send('t', Buffer.alloc(1_000))));
    await producer.close();
    expect((await sent).map(({ status }) => status).join()).toBe('fulfilled,fulfilled,rejected,rejected');
    expect(lab.connector.count).toBe(2);
  });

  it('for its metadata leaves no value, and its neighbours are sent', async () => {
    Object.assign(lab.events, { largest: 1_000 });
    const producer = lab.producer(stored);
    const sent = Promise.allSettled([producer.send('t', 1, { metadata: 'x'.repeat(1_000) }), producer.send('t', 2)]);
    await producer.close();
    expect(await sent).toMatchObject([{ reason: { code: 'not_serializable' } }, { status: 'fulfilled' }]);
    expect([await lab.rest(), lab.connector.count]).toEqual([['2/1'], 0]);
  });
});

describe('A producer that closes', () => {
  it.each(['open', 'publish', 'end'])('gives up after its patience if the broker does not answer %s', async (call) => {
    Object.assign(lab.events, { [call]: never });
    const producer = lab.producer({ patience: 10_000 });
    const sent = Promise.allSettled([producer.send('t', 1)]);
    await expect(lab.within(10_000, producer.close())).rejects.toMatchObject({ code: 'timeout' });
    expect(await sent).toMatchObject([{ status: call === 'end' ? 'fulfilled' : 'rejected' }]);
    expect(lab.clock.waiting).toBe(0);
  });

  it('gives up if the store does not answer', async () => {
    Object.assign(lab.store, { putEncoded: never });
    const producer = lab.producer(stored);
    const over = Promise.allSettled([producer.send('t', 1), producer.close()]);
    expect(await lab.within(60_000, over)).toMatchObject([
      { reason: { code: 'timeout' } },
      { reason: { code: 'timeout' } },
    ]);
  });

  it('waits for as long as a slow consumer makes room', async () => {
    const slowly = async () => {
      let count = 0;
      for await (const _ of await lab.consumer()) await pause(50_000, { clock: lab.clock }).then(() => (count += 1));
      return count;
    };
    expect(await lab.within(500_000, Promise.all([slowly(), lab.fill(10, { behind: 2 })]))).toEqual([10, undefined]);
  });

  it('ends at once with its signal, and a successor can end the topic', async () => {
    const [producer, stop] = [lab.producer({ behind: 1 }), new AbortController()];
    await lab.within(0, producer.send('t', 7));
    const over = Promise.allSettled([producer.send('t', 8), producer.close({ signal: stop.signal })]);
    await lab.clock.settle();
    stop.abort();
    expect(await lab.within(0, over)).toMatchObject([
      { reason: { code: 'cancelled' } },
      { reason: { code: 'cancelled' } },
    ]);
    expect((await lab.within(0, Promise.all([lab.rest(), lab.fill(1)])))[0]).toEqual(['7/1', '1/1']);
  });

  it('leaves the topic to its successor with end: false, also when it is disposed of', async () => {
    const end = vi.spyOn(lab.events, 'end');
    {
      await using producer = lab.producer();
      await Promise.all([producer.send('t', 7), producer.close({ end: false })]);
      await expect(producer.send('t', 8)).rejects.toMatchObject({ code: 'closed' });
    }
    expect(end).not.toHaveBeenCalled();
    await lab.fill(1);
    expect(await lab.rest()).toEqual(['7/1', '1/1']);
  });

  it('ends the topic for a dead producer of its name', async () => {
    await lab.within(0, lab.producer({ name: 'camera' }).send('t', 7));
    await lab.fill(1, { name: 'camera' });
    expect(await lab.within(0, lab.rest())).toEqual(['7/1', '1/1']);
  });

  it('leaves values to their store if the lease has no end', async () => {
    await lab.within(0, lab.fill(1, { ...stored, publisher: broadcasting, lease: Infinity }));
    expect([lab.connector.count, lab.clock.waiting]).toEqual([1, 0]);
  });
});

describe('A producer', () => {
  it('has acknowledged events and their values kept for as long as it says', async () => {
    await lab.fill(2, { ...stored, keep: { ms: 1_000 } });
    await lab.rest();
    expect(await lab.rest(await lab.consumer({ group: 'again', from: 'oldest' }))).toEqual(['1/1', '2/1']);
    await lab.consumer();
    await lab.clock.pass(1_000);
    expect(lab.connector.count).toBe(0);
  });

  it.each([{}, { ms: -1 }, { ms: '5' }, { bytes: Number.NaN }, { days: 1 }, 5])('refuses keep: %o', (keep) => {
    expect(() => lab.producer({ keep: keep as never })).toThrow(expect.objectContaining({ code: 'bad_options' }));
  });

  it('finds its store for a topic that is called constructor', async () => {
    await lab.within(0, lab.producer({ ...stored, stores: {} }).send('constructor', 1));
    expect(lab.connector.count).toBe(1);
  });
});

describe('A send', () => {
  it('fails with all behind it when its topic was full and without readers for a minute, and leaves no values', async () => {
    const producer = lab.producer({ ...stored, groups: [], behind: 1, batch: { count: 1 } });
    await lab.within(0, producer.send('t', 1));
    const sends = Promise.allSettled([producer.send('t', 2), producer.send('t', 3)]);
    expect(await lab.within(60_000, sends)).toMatchObject([2, 3].map(() => ({ reason: { code: 'timeout' } })));
    await lab.within(0, producer.close());
    expect(lab.connector.count).toBe(1);
  });

  it('waits without a limit once a consumer has come to its full topic', async () => {
    const producer = lab.producer({ groups: [], behind: 1 });
    await lab.within(0, producer.send('t', 1));
    const sending = producer.send('t', 2).then(() => producer.close());
    await lab.clock.pass(59_000);
    const consumer = await lab.consumer();
    await lab.clock.pass(600_000);
    expect((await lab.within(0, Promise.all([lab.rest(consumer), sending])))[0]).toEqual(['1/1', '2/1']);
  });

  it('outlasts a restart of the consumer of its full topic, and fails when that stays away for its patience', async () => {
    const [producer, failed] = [lab.producer({ behind: 1 }), vi.fn<(error: unknown) => void>()];
    await lab.within(0, producer.send('t', 1));
    producer.send('t', 2).catch(failed);
    await lab.clock.pass(45_000);
    const restarted = await lab.events.subscribe('t', { group: 'g' });
    await lab.clock.pass(45_000);
    await restarted.close();
    await lab.clock.pass(59_000);
    expect(failed).not.toHaveBeenCalled();
    await lab.clock.pass(2_000);
    expect(failed).toHaveBeenCalledWith(expect.objectContaining({ code: 'timeout' }));
  });

  it.each([5, null, Buffer.from('a')])('is refused for the id %o, and the rest of its batch leaves', async (id) => {
    const producer = lab.producer();
    const [first, second] = [producer.send('t', 1), producer.send('t', 2, { id: id as never })];
    await expect(second).rejects.toMatchObject({ code: 'bad_options', message: expect.stringContaining('a string') });
    await lab.within(0, Promise.all([first, producer.close()]));
    expect(await lab.rest()).toEqual(['1/1']);
  });
});
