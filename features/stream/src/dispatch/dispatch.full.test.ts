import { PassThrough, Readable } from 'node:stream';
import { pause } from '@muster/base';
import { ClusterError, RowReader } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { isObjectRef, MemoryConnector, Store, StoreError, type ObjectRef } from '@muster/store';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { deadLetterGroup, deadLetterTopic, dispatch, MemoryEvents, StreamConsumer, StreamProducer } from '../index.ts';
import type { Delivery, DispatchProgress, StreamEvent } from '../index.ts';
import { Lab, never } from '../../test/lab.ts';

async function lab(window = 64) {
  const events = new MemoryEvents();
  const connector = new MemoryConnector();
  const store = new Store({ name: 'values', connector });
  const stream = await StreamConsumer.open<number | Buffer>({
    subscriber: events,
    topic: 'frames',
    group: 'a',
    store,
    window,
  });
  return { events, connector, store, stream, producer: new StreamProducer({ publisher: events, store }) };
}

const turn = () => new Promise((resolve) => setTimeout(resolve, 1));

it('dispatch runs an event again that is retried after the end of a broadcast topic', async () => {
  const own = new Lab();
  await own.fill(1);
  let reads = 0;
  const consumer = await own.consumer({}, (real) => ({
    read: async (max: number) => ((reads += 1) === 1 ? real.read(max) : undefined),
    retry: undefined,
    handBack: () => Promise.resolve(),
  }));
  const { clock } = own;
  const running = dispatch(consumer, () => pause(100, { clock }), {
    clock,
    onResult: (_, event) => (event.attempt < 3 ? event.retry({ after: 50 }) : undefined),
  });
  expect(await own.within(1_000, running)).toMatchObject({ done: 1, retried: 2, behind: 0 });
});

describe('dispatch', () => {
  it('shows its further attempts in the event', async () => {
    const own = new Lab();
    await own.fill(1);
    const seen: number[] = [];
    const job = async (attempt: number) => {
      if (seen.push(attempt) < 3) throw new Error('not yet');
    };
    await own.within(4_000, dispatch(await own.consumer(), job, { clock: own.clock, args: ({ attempt }) => attempt }));
    expect(seen).toEqual([1, 2, 3]);
  });

  it.each<[string, (rows: Generator<number>) => unknown]>([
    ['generator', (rows) => rows],
    ['Readable', (rows) => Readable.from(rows)],
    ['ReadableStream', (rows) => ReadableStream.from(rows)],
  ])('reads a %s that nobody takes to its end, and sees its failure', async (_, wrap) => {
    const { stream, producer } = await lab();
    await Promise.all([producer.send('frames', 1), producer.send('frames', 2), producer.close()]);
    function* rows(n: number) {
      yield n;
      if (n === 2) throw new Error('bad');
    }
    const over = dispatch(stream, async (n: number) => wrap(rows(n)), { attempts: 1 });
    expect(await over).toMatchObject({ done: 1, failed: 1 });
  });

  it('leaves a stream alone that its jobs share and return', async () => {
    const { stream, producer } = await lab();
    await Promise.all([producer.send('frames', 1), producer.send('frames', 2), producer.close()]);
    const shared = new PassThrough();
    expect(await dispatch(stream, async (n: number) => (shared.write(String(n)), shared))).toMatchObject({ done: 2 });
    expect((await shared.end().toArray()).join('')).toBe('12');
  });

  it('waits for the end of a streamed job whose rows nobody takes, and sees its failure', async () => {
    const own = new Lab();
    await own.fill(3);
    const job = async (n: number) => {
      const parts = [[1], [2]];
      const pull = async () => parts.shift() ?? (n === 2 ? Promise.reject(new Error('bad')) : undefined);
      const rows = new RowReader({ job: 'rows', pull, end: () => {} });
      if (n === 3) await rows.toArray();
      return rows;
    };
    const over = dispatch(await own.consumer(), job, { clock: own.clock, attempts: 1 });
    expect(await own.within(0, over)).toMatchObject({ done: 2, failed: 1 });
  });

  it('hands back the event of a generator that has ended at its signal', async () => {
    const [own, stop] = [new Lab(), new AbortController()];
    await own.fill(1);
    function* rows(signal: AbortSignal) {
      while (!signal.aborted) yield 1;
    }
    const over = dispatch(await own.consumer(), async (_: number, { signal }) => rows(signal), {
      clock: own.clock,
      signal: stop.signal,
      onResult: (result) => {
        for (const _ of result) stop.abort();
      },
    });
    expect(await own.within(0, over)).toMatchObject({ done: 0, behind: 1 });
  });

  it.each(['stream', 'field'])('hands back the event of a %s whose source has ended at its signal', async (kind) => {
    const { stream, producer } = await lab();
    await producer.send('frames', 1);
    const stop = new AbortController();
    function* source(signal: AbortSignal) {
      while (!signal.aborted) yield 1;
    }
    const job = async (_: unknown, { signal }: { signal: AbortSignal }) =>
      kind === 'stream' ? Readable.from(source(signal)) : { rows: source(signal) };
    const over = dispatch(stream, job, {
      signal: stop.signal,
      onResult: async (result) => {
        for await (const _ of 'rows' in result ? Readable.from(result.rows) : result) stop.abort();
      },
    });
    expect(await over).toMatchObject({ done: 0, behind: 1 });
  });

  it.each([1, 2])('makes one letter of a job that has failed %i times without a group, at close', async (failures) => {
    const own = new Lab();
    const { clock } = own;
    const events = new MemoryEvents({ clock });
    const stream = await StreamConsumer.open({ subscriber: events, topic: 'frames', clock });
    const producer = new StreamProducer({ publisher: events, clock });
    await own.within(0, Promise.all([producer.send('frames', 'bad'), producer.send('frames', 'mended')]));
    const job = async (event: StreamEvent<unknown>) => {
      const isBad = (await event.get()) === 'bad';
      if (event.attempt < (isBad ? failures : 2)) await event.retry({ after: 0 });
      else if (isBad) throw new Error('bad');
    };
    const over = dispatch(stream, job, { clock, backoff: 60_000, args: (event) => event });
    await clock.pass(10);
    await own.within(1_000, Promise.all([stream.close(), over]));
    const topic = deadLetterTopic('frames');
    const letters = await StreamConsumer.open({ subscriber: events, topic, group: deadLetterGroup, clock });
    expect(await letters.behind()).toBe(1);
    expect(await (await letters.receive())?.get()).toBe('bad');
  });

  it('hands references to a job, a few at a time, and removes each object when its job has succeeded', async () => {
    const { connector, stream, producer } = await lab();
    let running = 0;
    let max = 0;
    const sizes: number[] = [];
    const job = async (image: ObjectRef<Buffer>) => {
      running += 1;
      max = Math.max(max, running);
      expect(isObjectRef(image)).toBe(true);
      const { length } = await image.get();
      await turn();
      running -= 1;
      return length;
    };
    for (let n = 0; n < 20; n += 1) await producer.send('frames', Buffer.alloc(20_000 + n));
    await producer.close();
    const progress = await dispatch(stream, job, { concurrency: 3, onResult: (size) => void sizes.push(size) });
    expect(progress).toEqual({ done: 20, failed: 0, retried: 0, running: 0, behind: 0 });
    expect(max).toBe(3);
    expect(sizes.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 20 }, (_, n) => 20_000 + n));
    await stream.close();
    expect(connector.count).toBe(0);
  });

  it('runs the job again after an error, and puts what always fails among the dead letters', async () => {
    const { events, store, stream, producer } = await lab();
    const tries = new Map<number, number>();
    const job = async (n: number) => {
      tries.set(n, (tries.get(n) ?? 0) + 1);
      if (n === 1 && tries.get(n) === 1) throw new Error('not yet');
      if (n === 2) throw new Error('never');
    };
    await Promise.all([1, 2, 3].map((n) => producer.send('frames', n)));
    await producer.close();
    const progress = await dispatch(stream, job, { attempts: 3, backoff: 1 });
    expect(progress).toMatchObject({ done: 2, failed: 1, retried: 3 });
    expect([...tries.values()]).toEqual([2, 3, 1]);
    const dead = { subscriber: events, store, topic: deadLetterTopic('frames'), group: deadLetterGroup };
    const letter = await (await StreamConsumer.open(dead)).receive();
    expect([await letter?.get(), letter?.metadata]).toMatchObject([2, { error: 'never', attempts: 3 }]);
  });

  it('waits while the cluster has no room, and counts no attempt', async () => {
    const { stream, producer } = await lab();
    let left = 4;
    const job = async () => {
      left -= 1;
      if (left > 0) throw new ClusterError('overloaded', 'no room');
    };
    await producer.send('frames', 1);
    await producer.close();
    expect(await dispatch(stream, job, { attempts: 1, backoff: 1 })).toMatchObject({ done: 1, failed: 0, retried: 3 });
  });

  it('keeps the order of events with the same key, also when one has to be tried again', async () => {
    const { stream, producer } = await lab();
    const seen: Record<string, number[]> = { odd: [], even: [] };
    let isFirst = true;
    const job = async (n: number) => {
      await turn();
      if (n === 3 && isFirst) {
        isFirst = false;
        throw new Error('not yet');
      }
      seen[n % 2 === 0 ? 'even' : 'odd']?.push(n);
    };
    for (let n = 0; n < 20; n += 1) void producer.send('frames', n);
    await producer.close();
    await dispatch(stream, job, { concurrency: 8, backoff: 5, key: ({ id }) => `${Number(id.split('.').at(-1)) % 2}` });
    expect(seen['even']).toEqual([0, 2, 4, 6, 8, 10, 12, 14, 16, 18]);
    expect(seen['odd']).toEqual([1, 3, 5, 7, 9, 11, 13, 15, 17, 19]);
  });

  it('tells each second how far it is, and how many events are left', async () => {
    const { stream, producer } = await lab();
    const clock = virtualClock();
    const reports: DispatchProgress[] = [];
    const running: (() => void)[] = [];
    const job = () => new Promise<void>((resolve) => void running.push(resolve));
    for (let n = 0; n < 3; n += 1) await producer.send('frames', n);
    await producer.close();
    const onProgress = (one: DispatchProgress): void => void reports.push(one);
    const over = dispatch(stream, job, { concurrency: 1, clock, onProgress });
    for (const _ of [1, 2, 3]) {
      await clock.pass(1_000);
      running.shift()?.();
    }
    await over;
    expect(reports.map(({ done, running, behind }) => [done, running, behind])).toEqual([
      [0, 1, 3],
      [1, 1, 2],
      [2, 1, 1],
      [3, 0, 0],
    ]);
  });

  it('hands back what it has when it is aborted, and tells how far it came', async () => {
    const { events, stream, producer } = await lab();
    const controller = new AbortController();
    const reports: DispatchProgress[] = [];
    const job = (n: number, { signal }: { signal: AbortSignal }) =>
      n < 2
        ? Promise.resolve()
        : new Promise<void>((_, reject) => {
            signal.addEventListener('abort', () => reject(new Error('killed')));
            if (n === 3) controller.abort();
          });
    for (let n = 0; n < 5; n += 1) await producer.send('frames', n);
    const options = {
      concurrency: 2,
      signal: controller.signal,
      onProgress: (one: DispatchProgress) => void reports.push(one),
    };
    expect(await dispatch(stream, job, options)).toMatchObject({ done: 2, running: 0, behind: 3 });
    expect(reports).toHaveLength(1);
    await stream.close();
    const next = await StreamConsumer.open<number>({ subscriber: events, topic: 'frames', group: 'a' });
    expect(await (await next.receive())?.get()).toBe(2);
  });
});

describe('In virtual time, dispatch', () => {
  let at: Lab;
  beforeEach(() => void (at = new Lab()));
  type Call = { readonly signal: AbortSignal };
  const sleep = (ms: number, signal?: AbortSignal) =>
    pause(ms, { clock: at.clock, signal }).then(() => signal?.throwIfAborted());
  const untried = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, n) => `${first + n}/1`);

  it.each([undefined, () => 'one'])(
    'hands back in order and for free when it is aborted, with the key %o',
    async (key) => {
      await at.fill(20);
      const [stream, stop] = [await at.consumer({ attempts: 1 }), new AbortController()];
      const over = dispatch(stream, (_: number, { signal }) => sleep(1e6, signal), {
        key,
        signal: stop.signal,
        clock: at.clock,
      });
      await at.clock.pass(100);
      stop.abort();
      expect(await at.within(0, over)).toMatchObject({ done: 0, failed: 0, behind: 20 });
      expect([stream.window, await at.rest(stream)]).toEqual([256, untried(1, 20)]);
    },
  );

  it('ends 10 s after its signal although jobs and broker are deaf, and drops late results', async () => {
    await at.fill(3);
    const [stream, stop] = [await at.consumer({}, () => ({ handBack: never, behind: never })), new AbortController()];
    // While it is open, each `consumerGroups()` of the process waits 5 s for its lag.
    onTestFinished(() => at.within(20_000, stream.close()));
    const results: unknown[] = [];
    const onResult = (result: unknown) => void results.push(result);
    const over = dispatch(stream, () => sleep(20_000), { signal: stop.signal, clock: at.clock, onResult });
    await at.clock.settle();
    stop.abort();
    expect(await at.within(10_000, over)).toMatchObject({ done: 0, behind: Number.NaN });
    await at.clock.pass(10_000);
    expect(results).toEqual([]);
  });

  it('gives running jobs 5 s when its consumer closes, and starts no others', async () => {
    await at.fill(10);
    const stream = await at.consumer();
    const started: number[] = [];
    const job = (n: number, { signal }: Call) => (started.push(n), sleep(n === 2 ? 1e6 : 4_000, signal));
    const over = dispatch(stream, job, { concurrency: 3, clock: at.clock });
    await at.clock.settle();
    const [progress] = await at.within(5_000, Promise.all([over, stream.close()]));
    expect([started, progress]).toMatchObject([[1, 2, 3], { done: 2, failed: 0, running: 0 }]);
    expect(await at.rest()).toEqual(['2/1', ...untried(4, 10)]);
  });

  it.each([
    ['cluster', new ClusterError('closed', 'The cluster handle was closed.')],
    ['store', new StoreError('closed')],
  ])('fails and buries nothing if the %s was closed', async (_what, error) => {
    await at.fill(20);
    const job = () => Promise.reject(error);
    const over = dispatch(await at.consumer(), job, { attempts: 1, clock: at.clock });
    await expect(at.within(0, over)).rejects.toMatchObject({ code: 'closed' });
    expect(await at.rest()).toEqual(untried(1, 20));
  });

  it('buries an event that kills its process, and none of those that died with it', async () => {
    await at.fill(6);
    let process = new AbortController();
    const job = async (n: number) => {
      const { signal } = process;
      await sleep(n === 3 ? 10 : 20, signal);
      if (n !== 3) return;
      process.abort(new ClusterError('executor_lost', 'It has died.'));
      process = new AbortController();
      signal.throwIfAborted();
    };
    const over = dispatch(await at.consumer(), job, { attempts: 1, clock: at.clock });
    expect(await at.within(2_000, over)).toMatchObject({ done: 5, failed: 1 });
    expect(await at.letters()).toMatchObject([{ value: 3, attempts: 1 }]);
  });

  it('throws the error of key after the running jobs, and only that event loses an attempt', async () => {
    await at.fill(3);
    const key = ({ position }: StreamEvent<number>) => (position === '2' ? (undefined as never as string).trim() : 'a');
    const over = dispatch(await at.consumer(), (_: number, { signal }) => sleep(60_000, signal), {
      key,
      clock: at.clock,
    });
    await expect(at.within(60_000, over)).rejects.toThrow(TypeError);
    expect(await at.rest()).toEqual(['2/2', '3/1']);
  });

  it('runs the last attempt of a slow suspect alone, and then the other suspects side by side', async () => {
    await at.fill(3);
    const begun: string[] = [];
    const stream = await at.consumer({ attempts: 1 }, (real) => ({
      read: async (max: number) => (await real.read(max))?.map((each) => ({ ...each, isSuspect: true })),
      begin: async ({ position }: Delivery) => void begun.push(position),
    }));
    const starts: number[] = [];
    const job = () => (starts.push(at.clock.now()), sleep(600_000));
    await at.within(1_200_000, dispatch(stream, job, { clock: at.clock }));
    expect([begun, starts]).toEqual([['1'], [0, 600_000, 600_000]]);
  });

  it('obeys a decision of onResult', async () => {
    await at.fill(1);
    const attempts: number[] = [];
    const onResult = async (_: unknown, event: StreamEvent<number>) => {
      attempts.push(event.attempt);
      if (event.attempt === 1) await event.retry();
    };
    await at.within(
      0,
      dispatch(await at.consumer(), async () => {}, { onResult, clock: at.clock }),
    );
    expect(attempts).toEqual([1, 2]);
  });

  /** Sends `count` events of the key `busy`, whose jobs take for ever, and then one of another key. @returns what dispatch has taken */
  async function takenBehind(
    count: number,
    { window, concurrency, size = 0 }: Record<string, number | undefined> = {},
  ) {
    const [producer, value] = [at.producer({ store: undefined, behind: 1e6, room: Infinity }), Buffer.alloc(size)];
    const keys = [...Array<string>(count).fill('busy'), 'other'];
    await Promise.all([...keys.map((metadata) => producer.send('t', value, { metadata })), producer.flush()]);
    const [stop, taken] = [new AbortController(), [] as string[]];
    const key = ({ metadata }: StreamEvent<number>) => (taken.push(String(metadata)), String(metadata));
    const options = { key, concurrency, signal: stop.signal, clock: at.clock };
    const over = dispatch(await at.consumer({ window }), (_: number, { signal }) => sleep(1e6, signal), options);
    await at.clock.pass(100);
    stop.abort();
    await at.within(0, over);
    return taken;
  }

  it('finds another key behind more events of a busy one than its window holds', async () => {
    expect((await takenBehind(1_000)).at(-1)).toBe('other');
  });

  it.each([
    ['10,000 events beyond its window', 10_300, {}, 10_256],
    ['64 MiB beyond its window', 600, { size: 2 ** 18 }, 512],
    ['a window that the user has set', 300, { window: 20 }, 20],
  ])('looks for other keys no further than %s', async (_what, count, options, max) => {
    expect(await takenBehind(count, options)).toHaveLength(max);
  });

  it('does not look beyond its window while as many keys run as may', async () => {
    await at.fill(2_000);
    let [taken, done, max] = [0, 0, 0];
    const key = () => ((max = Math.max(max, (taken += 1) - done)), 'one');
    const job = () => sleep(1).then(() => (done += 1));
    await at.within(3_000, dispatch(await at.consumer(), job, { key, concurrency: 1, clock: at.clock }));
    expect(max).toBeLessThanOrEqual(256);
  });

  it('finds another key while the busy one waits for its next attempt', async () => {
    await at.fill(1_000);
    const [stop, key] = [new AbortController(), ({ position }: StreamEvent<number>) => String(position === '1000')];
    const job = (n: number) => (n === 1_000 ? Promise.resolve() : Promise.reject(new Error('not yet')));
    const options = {
      key,
      concurrency: 1,
      backoff: 60_000,
      signal: stop.signal,
      onResult: () => stop.abort(),
      clock: at.clock,
    };
    expect(await at.within(100, dispatch(await at.consumer(), job, options))).toMatchObject({ done: 1 });
  });

  it('shares slow jobs with another member of its group', async () => {
    await at.fill(40);
    const run = async () => dispatch(await at.consumer(), () => sleep(1_000), { concurrency: 4, clock: at.clock });
    for (const { done } of await at.within(7_000, Promise.all([run(), run()]))) expect(done).toBeGreaterThanOrEqual(16);
  });
});

describe('A dispatch', () => {
  it('counts an event that onResult has retried or rejected as that, and not as done', async () => {
    const at = new Lab();
    await at.fill(3);
    const onResult = (n: unknown, event: StreamEvent<number>) =>
      n === 1 ? event.retry() : n === 2 ? event.reject('no') : event.acknowledge();
    const over = dispatch(await at.consumer(), async (n) => n, { onResult, clock: at.clock });
    expect(await at.within(1_000, over)).toMatchObject({ done: 1, failed: 2, retried: 4 });
    expect(await at.letters()).toHaveLength(2);
  });

  it('runs no job for an event that args has retried or rejected', async () => {
    const at = new Lab();
    await at.fill(3);
    const ran: unknown[] = [];
    const args = async (event: StreamEvent<number>) => {
      const n = await event.get();
      await (n === 1 ? event.retry() : n === 2 ? event.reject('no') : event.acknowledge());
      return n;
    };
    const over = dispatch(await at.consumer(), async (n) => ran.push(n), { args, clock: at.clock });
    expect([await at.within(1_000, over), ran]).toMatchObject([{ done: 1, failed: 2, retried: 4 }, [3]]);
  });

  it.each([
    [undefined, 1_000],
    [300, 2_000],
  ])('runs more than 256 jobs at a time, as far as a window of %s allows', async (window, ms) => {
    const at = new Lab();
    await at.fill(600);
    const [consumer, began] = [await at.consumer({ window }), at.clock.now()];
    let last = 0;
    const job = () => pause(1_000, { clock: at.clock }).then(() => (last = at.clock.now()));
    await at.within(5_000, dispatch(consumer, job, { concurrency: 600, clock: at.clock }));
    expect([last - began, consumer.window]).toEqual([ms, window ?? 256]);
  });

  it('leaves the window of its consumer as it was, also beside another one', async () => {
    const at = new Lab();
    await at.fill(3);
    const consumer = await at.consumer();
    const run = (concurrency: number) => dispatch(consumer, async () => {}, { concurrency, clock: at.clock });
    await at.within(1_000, Promise.all([run(8), run(4), run(2)]));
    expect(consumer.window).toBe(256);
  });
});
