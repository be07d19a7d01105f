import type { ErrorCode } from '@muster/base';
import { ClusterError, onAbort } from '@muster/base';
import fc from 'fast-check';
import { getEventListeners } from 'node:events';
import { createInterface } from 'node:readline';
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { virtualClock } from '@muster/base/testing';
import { MapStream } from './map-stream.ts';
import type { MappingOptions, Settled } from './mapping.ts';

/** How the job treats an item. */
interface Item {
  readonly n: number;
  readonly ms?: number;
  /** It throws in so many runs. */
  readonly fails?: number;
  /** It ends its whole call with this code. */
  readonly ends?: ErrorCode;
}

/** A map over a scripted cluster whose job doubles `n`. A batch runs at most `longest` items. */
function mapOf(items: unknown, options: MappingOptions = {}, longest = Infinity) {
  const clock = virtualClock();
  const seen = {
    calls: [] as number[][],
    runs: new Map<number, number>(),
    holds: new Set<object>(),
    running: 0,
    most: 0,
    released: [] as unknown[],
  };
  const runOne = ({ n, fails = 0, ends }: Item): Settled => {
    seen.runs.set(n, (seen.runs.get(n) ?? 0) + 1);
    if (ends !== undefined) throw new ClusterError(ends, 'It has ended.');
    return (seen.runs.get(n) ?? 0) > fails ? { value: 2 * n } : { error: new ClusterError('job_failed', 'It threw.') };
  };
  const run = async (all: readonly Item[], signal: AbortSignal): Promise<Settled[]> => {
    seen.calls.push(all.map(({ n }) => n));
    seen.most = Math.max(seen.most, (seen.running += 1));
    await new Promise<void>((resolve) => {
      clock.after(Math.max(...all.map(({ ms = 1 }) => ms)), resolve);
      onAbort(signal, resolve);
    });
    seen.running -= 1;
    if (signal.aborted) throw new ClusterError('cancelled', 'The caller cancelled.');
    return all.slice(0, longest).map(runOne);
  };
  const unpack = (packed: Uint8Array): Item => JSON.parse(String(packed)) as Item;
  const results = new MapStream<unknown>('double', items, options, {
    clock,
    concurrency: () => 2,
    async call(item, _, signal) {
      const [outcome = { value: undefined }] = await run([item as Item], signal);
      if (outcome.error === undefined) return outcome.value;
      throw outcome.error;
    },
    batch: (all, _, signal) => run(all.map(unpack), signal),
    mayRepeat: () => true,
    pack: (item) => Buffer.from(JSON.stringify(item)),
    unpack,
    hold() {
      const hold = {};
      seen.holds.add(hold);
      return () => void seen.holds.delete(hold);
    },
    release: (rows) => void seen.released.push(...rows),
  });
  const got: unknown[] = [];
  /** Reads for so many ms. Returns `end`, the error, or `open`. */
  const read = async (ms = 1_000): Promise<unknown> => {
    let end: unknown = 'open';
    void (async () => {
      for await (const result of results) got.push(result);
    })().then(
      () => (end = 'end'),
      (error: unknown) => (end = error),
    );
    await clock.pass(ms);
    return end;
  };
  return { results, clock, seen, got, read };
}

/** An endless source that says whether it is open. */
function endless(itemOf: (n: number) => Item = (n) => ({ n })) {
  const state = { isOpen: false };
  function* items(): Generator<Item> {
    state.isOpen = true;
    try {
      for (let n = 0; ; n += 1) yield itemOf(n);
    } finally {
      state.isOpen = false;
    }
  }
  return { state, items: items() };
}

const upTo = (length: number): Item[] => Array.from({ length }, (_, n) => ({ n }));

describe('a map', () => {
  it('gives each item one outcome within its limits, and runs none more often than its retries allow', async () => {
    const item = fc.record({ ms: fc.nat(30), fails: fc.constantFrom(0, 0, 0, 1, 2) });
    const manner = fc.record({
      concurrency: fc.integer({ min: 1, max: 4 }),
      batch: fc.integer({ min: 1, max: 5 }),
      buffer: fc.nat(4),
      ordered: fc.boolean(),
    });
    const longest = fc.integer({ min: 1, max: 5 });
    await fc.assert(
      fc.asyncProperty(fc.array(item, { maxLength: 25 }), manner, longest, async (some, options, max) => {
        const items = some.map((one, n) => ({ ...one, n }));
        const { got, read, seen } = mapOf(items, { ...options, partial: true, retry: { job_failed: 1 } }, max);
        expect(await read(10_000)).toBe('end');
        const outcomes = got as { index: number; item: Item; value?: number; error?: ClusterError }[];
        if (!options.ordered) outcomes.sort((a, b) => a.index - b.index);
        expect(outcomes.map((one) => [one.item, one.value, one.error?.index])).toEqual(
          items.map((one) => (one.fails > 1 ? [one, undefined, one.n] : [one, 2 * one.n, undefined])),
        );
        expect(items.map(({ n }) => seen.runs.get(n))).toEqual(items.map(({ fails }) => Math.min(2, fails + 1)));
        expect(seen.most).toBeLessThanOrEqual(options.concurrency);
      }),
      { numRuns: 40 },
    );
  });

  it('takes no item before it is read, and no more than it has room for while its reader rests', async () => {
    const { results, clock } = mapOf(endless().items, { buffer: 3 });
    await clock.pass(10);
    expect(results.stats.taken).toBe(0);
    void results.next();
    await clock.pass(100);
    expect(results.stats).toEqual({ taken: 5, done: 5, failed: 0, repeated: 0 });
  });

  it('stops taking items behind a slow one if it is ordered, and goes on if not', async () => {
    const slowFirst = (): Iterable<Item> => endless((n) => ({ n, ms: n === 0 ? 500 : 1 })).items;
    const [ordered, unordered] = [mapOf(slowFirst()), mapOf(slowFirst(), { ordered: false })];
    await Promise.all([ordered.read(30), unordered.read(30)]);
    expect([ordered.results.stats.taken, ordered.got.length, unordered.got.length]).toEqual([8, 0, 30]);
  });

  it.each([
    { early: 'a\nb\n', late: 'c\n' },
    { early: 'a\nb\nc\n', late: undefined },
  ])('has the lines that readline gave before the results were read: $early', async ({ early, late }) => {
    const input = new PassThrough();
    const { got, read } = mapOf(createInterface({ input }));
    input.write(early);
    if (late === undefined) input.end();
    await setImmediate();
    const reading = read();
    if (late !== undefined) input.end(late);
    expect([await reading, got.length]).toEqual(['end', 3]);
  });

  it('has the items of a stream that flows to another listener before the results are read', async () => {
    const heard: unknown[] = [];
    const source = new PassThrough({ objectMode: true }).on('data', (item) => heard.push(item));
    const { got, read } = mapOf(source);
    for (const item of upTo(3)) source.write(item);
    source.end();
    await setImmediate();
    expect([await read(), got, heard]).toEqual(['end', [0, 2, 4], upTo(3)]);
  });

  it.each(['destroy', 'emit'])('throws the error that a stream had before the results were read: %s', async (how) => {
    const [source, error] = [new PassThrough(), new Error('The file is missing.')];
    const { read } = mapOf(source);
    if (how === 'destroy') source.destroy(error);
    else source.emit('error', error);
    await setImmediate();
    expect(await read()).toBe(error);
  });

  it('awaits promises in a list', async () => {
    const { got, read } = mapOf([Promise.resolve({ n: 1 }), { n: 2 }]);
    expect([await read(), got]).toEqual(['end', [2, 4]]);
  });

  it.each([undefined, 7, 'text', {}, Promise.resolve([])])('refuses %s as its items', (items) => {
    expect(() => mapOf(items)).toThrow('The items of map must be');
  });
});

describe('a map that fails', () => {
  it('delivers all results before the first failed item, also if a later one fails sooner', async () => {
    const { state, items } = endless((n) => ({ n, ms: [50, 20][n] ?? 1, fails: n === 0 ? 0 : 1 }));
    const { got, read, seen } = mapOf(items, { concurrency: 3 });
    expect(await read()).toMatchObject({ name: 'JobError', message: 'Item 1: It threw.', index: 1, item: { n: 1 } });
    expect([got, state.isOpen, seen.calls]).toEqual([[0], false, [[0], [1], [2]]]);
  });

  it('retries an item as it was, and keeps the process alive only during the pause', async () => {
    const reused = { n: 0, fails: 1 };
    const { items } = endless((n) => Object.assign(reused, { n }));
    const { results, read, got, seen, clock } = mapOf(items, { retry: { job_failed: 1 }, buffer: 0 });
    await read(50);
    expect([got, seen.running, seen.holds.size]).toEqual([[], 0, 2]);
    await clock.pass(10);
    await results.return();
    expect([got, seen.holds.size]).toEqual([[0, 2], 0]);
  });

  it('ends at once without an order, and leaves nothing running', async () => {
    const { read, seen } = mapOf(
      [
        { n: 0, ms: 500 },
        { n: 1, fails: 1 },
      ],
      { ordered: false },
    );
    expect([await read(5), seen.running]).toMatchObject([{ index: 1 }, 0]);
  });

  it("throws the source's error after the results of its items", async () => {
    const error = new Error('broken');
    async function* items(): AsyncGenerator<Item> {
      yield* upTo(3);
      throw error;
    }
    const { got, read } = mapOf(items(), { batch: 2 });
    expect([await read(), got]).toEqual([error, [0, 2, 4]]);
  });

  it.each([1, 3])('ends despite partial if no item can succeed, in batches of %i', async (batch) => {
    const { read, got } = mapOf(endless((n) => ({ n, ends: 'unknown_job' })).items, { partial: true, batch });
    expect([await read(), got]).toMatchObject([{ code: 'unknown_job' }, []]);
  });
});

describe('a map whose calls fail at once', () => {
  it('lets the event loop have turns, so that a time limit can end it', async () => {
    const clock = virtualClock();
    const controller = new AbortController();
    clock.soon(() => controller.abort());
    const results = new MapStream(
      'double',
      upTo(100),
      { partial: true, signal: controller.signal },
      {
        clock,
        concurrency: () => 2,
        call: () => Promise.reject(new ClusterError('not_serializable', 'It cannot be sent.')),
        pack: () => undefined,
        unpack: () => undefined,
      },
    );
    const end = results.toArray().catch((error: unknown) => error);
    await setImmediate();
    await clock.settle();
    expect(await end).toMatchObject({ code: 'cancelled' });
  });
});

describe('a map that waits for its source', () => {
  it('ends with closed when the cluster handle is closed, and closes the source', async () => {
    const closer = new AbortController();
    const source = new PassThrough({ objectMode: true });
    const results = new MapStream(
      'double',
      source,
      {},
      {
        clock: virtualClock(),
        closed: closer.signal,
        concurrency: () => 2,
        call: async (item) => item,
        pack: () => undefined,
        unpack: () => undefined,
      },
    );
    source.write(1);
    expect(await results.next()).toMatchObject({ value: 1 });
    const next = results.next();
    closer.abort();
    expect(source.destroyed).toBe(true);
    await expect(next).rejects.toMatchObject({ code: 'closed' });
    expect(getEventListeners(closer.signal, 'abort')).toEqual([]);
  });
});

describe('a batch', () => {
  it('does not wait for a slow source for longer than batchWait', async () => {
    const source = new PassThrough({ objectMode: true });
    const { got, read, clock } = mapOf(source, { batch: 100, batchWait: 20 });
    for (const item of upTo(2)) source.write(item);
    await read(19);
    expect(got).toEqual([]);
    await clock.pass(2);
    expect(got).toEqual([0, 2]);
  });

  it('has items as they were when the source gave them', async () => {
    const reused = { n: 0 };
    const { results, clock } = mapOf(endless((n) => Object.assign(reused, { n })).items, { batch: 3 });
    const first = Promise.all([results.next(), results.next()]);
    await clock.pass(5);
    expect((await first).map(({ value }) => value)).toEqual([0, 2]);
  });

  it('is full at 1 MiB', async () => {
    const { read, seen } = mapOf(
      upTo(4).map((item) => ({ ...item, text: 'x'.repeat(400_000) })),
      { batch: 10 },
    );
    await read();
    expect(seen.calls).toEqual([
      [0, 1],
      [2, 3],
    ]);
  });

  const crashing = [{ n: 0 }, { n: 1, ends: 'executor_lost' }, { n: 2 }];

  it('that fails as a whole runs again item by item, and says so', async () => {
    const { got, read, results } = mapOf(crashing, { batch: 3, partial: true });
    await read();
    expect(got).toMatchObject([{ value: 0 }, { error: { code: 'executor_lost', index: 1 } }, { value: 4 }]);
    expect(results.stats).toEqual({ taken: 3, done: 2, failed: 1, repeated: 3 });
  });

  it('is not repeated if retry forbids that', async () => {
    const { read, results, seen } = mapOf(crashing, { batch: 3, partial: true, retry: { executor_lost: 0 } });
    await read();
    expect([results.stats.failed, seen.calls.length]).toEqual([3, 1]);
  });
});

describe('a map that is left', () => {
  it('closes its source, cancels its calls, and releases results that nobody has read', async () => {
    const { state, items } = endless((n) => ({ n, ms: n === 1 ? 500 : 1 }));
    const { results, clock, seen } = mapOf(items, { buffer: 2 });
    void results.next();
    await clock.pass(10);
    await results[Symbol.asyncDispose]();
    expect(state.isOpen).toBe(false);
    await clock.settle();
    expect([seen.running, seen.released]).toEqual([0, [4, 6]]);
  });

  it('ends streams that are silent, also before it was read', async () => {
    let isCancelled = false;
    const [silent, unread] = [new PassThrough(), new PassThrough()];
    for (const source of [silent, new ReadableStream({ cancel: () => void (isCancelled = true) })]) {
      const { results, read } = mapOf(source);
      await read();
      await results.return();
    }
    await mapOf(unread).results.return();
    expect([silent.destroyed, unread.destroyed, isCancelled]).toEqual([true, true, true]);
  });

  it.each([true, false])('closes readline, and its input only if that is a file to close: %s', async (autoClose) => {
    const input = Object.assign(new PassThrough(), { autoClose });
    await mapOf(createInterface({ input })).results.return();
    expect([input.isPaused(), input.destroyed]).toEqual([true, autoClose]);
  });

  it('throws cancelled at an abort, also if the source itself aborts', async () => {
    const controller = new AbortController();
    const { state, items } = endless((n) => (n === 5 && controller.abort('enough'), { n }));
    const { read, seen } = mapOf(items, { signal: controller.signal, partial: true });
    expect(await read()).toMatchObject({ code: 'cancelled', cause: 'enough' });
    expect([state.isOpen, seen.running]).toEqual([false, 0]);
  });

  it('hears an abort while only its reader is behind', async () => {
    const controller = new AbortController();
    const { results, clock } = mapOf(upTo(6), { signal: controller.signal });
    void results.next();
    await clock.pass(100);
    controller.abort();
    await expect(results.toArray()).rejects.toMatchObject({ code: 'cancelled' });
  });

  it('leaves no listener on its signal', async () => {
    const { signal } = new AbortController();
    await mapOf(upTo(3), { signal }).read();
    await mapOf([{ n: 0, fails: 1 }], { signal }).read();
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });
});

it('A map that is awaited runs its jobs once, and gives their results', async () => {
  const { results, clock, seen } = mapOf([{ n: 1 }, { n: 2 }]);
  const twice = Promise.all([results, results]);
  await clock.pass(3_000);
  expect(await twice).toEqual([
    [2, 4],
    [2, 4],
  ]);
  expect(seen.calls).toHaveLength(2);
});
