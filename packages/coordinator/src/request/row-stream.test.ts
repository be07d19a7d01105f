import { collect } from '@muster/rigs/collect';
import { Readable } from 'node:stream';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { up } from '../../test/up.ts';
import type { Request } from './request.ts';
import { RowStream } from './row-stream.ts';

type Numbers = RowStream<number>;

async function loop(stream: AsyncIterable<number>, most = Infinity): Promise<number[]> {
  const rows: number[] = [];
  for await (const row of stream) if (rows.push(row) >= most) break;
  return rows;
}
const batches = async (stream: Numbers): Promise<number[]> => {
  const rows: number[] = [];
  for await (const batch of stream.batches()) rows.push(...batch);
  return rows;
};
const toArray = (stream: Numbers): Promise<number[]> => stream.toArray();
const leave = (stream: Numbers): Promise<unknown> => stream.return();
const exhaust = async (stream: Numbers): Promise<void> => {
  while ((await stream.next()).done !== true);
};

describe('A stream can be read once', () => {
  it.each<[string, string, (stream: Numbers) => Promise<unknown>, (stream: Numbers) => Promise<unknown>]>([
    ['a loop', 'a loop', loop, loop],
    ['a loop that was left', 'a loop', (stream) => loop(stream, 1), loop],
    ['a loop', 'batches', loop, batches],
    ['batches', 'a loop', batches, loop],
    ['batches', 'batches', batches, batches],
    ['toArray', 'toArray', toArray, toArray],
    ['toArray', 'a loop', toArray, loop],
    ['toArray', 'a row', toArray, (stream) => stream.next()],
    ['rows to the end', 'a loop', exhaust, loop],
    ['its end', 'toArray', leave, toArray],
    ['its end', 'a loop', leave, loop],
  ])('%s prevents %s, with an explanation', async (_first, _second, read, again) => {
    const { world, cluster } = await up(['w1']);
    const stream = cluster.stream<number>('count', { count: 7 });
    await world.run(read(stream));
    const refused = await world.run(again(stream).catch((error: unknown) => error));
    expect(refused).toMatchObject({ code: 'bad_options', job: 'count' });
    expect((refused as Error).message).toMatch(/can be read only once.*toArray\(\)/);
  });

  it('also during the first read', async () => {
    const { world, cluster } = await up(['w1']);
    const stream = cluster.stream<number>('slowly', { count: 2 });
    const first = toArray(stream);
    await world.clock.pass(50);
    expect(await world.failure(loop(stream))).toBe('bad_options');
    expect(await world.run(first)).toEqual([0, 1]);
  });

  it('except that a reader may switch from next() to a loop without losing rows', async () => {
    const { world, cluster } = await up(['w1']);
    for (const rest of [loop, batches, toArray]) {
      const stream = cluster.stream<number>('count', { count: 7 });
      expect((await world.run(stream.next())).value).toBe(0);
      expect(await world.run(rest(stream))).toEqual([1, 2, 3, 4, 5, 6]);
    }
  });

  it('and its iterator can take the first row before a loop reads the rest', async () => {
    const { world, cluster } = await up(['w1']);
    const stream = cluster.stream<number>('count', { count: 7 });
    const rows = stream[Symbol.asyncIterator]();
    expect((await world.run(rows.next())).value).toBe(0);
    expect(() => stream[Symbol.asyncIterator]()).toThrow(/can be read only once/);
    expect(() => stream.batches()).toThrow(/can be read only once/);
    expect(await world.run(loop(rows))).toEqual([1, 2, 3, 4, 5, 6]);
    expect(await world.run(rows.next())).toEqual({ done: true, value: undefined });
  });

  it('and ends when the loop over its iterator is left', async () => {
    const { world, cluster } = await up(['w1']);
    const rows = cluster.stream<number>('slowly', { count: 7 })[Symbol.asyncIterator]();
    await world.run(rows.next());
    expect(await world.run(loop(rows, 1))).toEqual([1]);
    await world.clock.pass(1_000);
    expect(world.jobs).toEqual([]);
  });

  it('and keeps reporting its end to later reads', async () => {
    const { world, cluster } = await up(['w1']);
    const stream = cluster.stream<number>('count', { count: 1 });
    await world.run(exhaust(stream));
    expect(await world.run(stream.next())).toEqual({ done: true, value: undefined });
    expect(await world.run(stream.return())).toEqual({ done: true, value: undefined });
  });
});

describe('A reader that leaves ends the job at once', () => {
  const rowsOf = (stream: Numbers): AsyncIterator<unknown> => stream[Symbol.asyncIterator]();
  const batchesOf = (stream: Numbers): AsyncIterator<unknown> => stream.batches();

  it.each<[string, boolean, (stream: Numbers) => AsyncIterator<unknown>]>([
    ['rows', false, rowsOf],
    ['rows', true, rowsOf],
    ['batches', false, batchesOf],
    ['batches', true, batchesOf],
  ])('by return() on its %s; while next() is pending: %s', async (_what, isPending, read) => {
    const { world, cluster } = await up(['w1']);
    const rows = read(cluster.stream<number>('slowly', { count: 3 }));
    const next = isPending ? rows.next() : undefined;
    await world.clock.pass(50);
    const returned = rows.return?.();
    await world.clock.pass(10);
    expect(world.jobs).toEqual([]);
    expect(await Promise.all([returned, next ?? rows.next()])).toMatchObject([{ done: true }, { done: true }]);
  });

  it.each(['rows', 'batches'])('by destroying a Readable made from its %s', async (what) => {
    const { world, cluster } = await up(['w1']);
    const stream = cluster.stream<number>('endless');
    const readable = Readable.from(what === 'rows' ? stream : stream.batches());
    const data = new Promise((resolve) => readable.once('data', resolve));
    await world.run(data);
    await world.clock.pass(50);
    readable.destroy();
    await world.clock.pass(50);
    expect(world.jobs).toEqual([]);
  });
});

/** A request whose batches are already there. */
function streamOf(...batches: number[][]): RowStream<number> {
  const gather = { pull: () => Promise.resolve(batches.shift()), end: () => undefined };
  return new RowStream(gather as unknown as Request<number>);
}

describe('Rows that are read one by one', () => {
  it('arrive in order until the end and afterwards', async () => {
    const stream = streamOf([1, 2], [3]);
    const read = await collect(stream);
    expect([read, await stream.next()]).toEqual([[1, 2, 3], { done: true, value: undefined }]);
  });

  it('arrive in order even if several are requested at once', async () => {
    const stream = streamOf([1, 2], [3]);
    const rows = await Promise.all(Array.from({ length: 5 }, () => stream.next()));
    expect(rows.map(({ value }) => value)).toEqual([1, 2, 3, undefined, undefined]);
  });

  it('take one microtask each, except the first row of a batch', async () => {
    const stream = streamOf([1, 2, 3, 4]);
    await stream.next();
    for (const row of [2, 3, 4]) {
      let got: unknown;
      void stream.next().then(({ value }) => (got = value));
      await Promise.resolve();
      expect(got).toBe(row);
    }
  });

  it('can be requested ahead without an unhandled rejection', async () => {
    const unheard = vi.fn();
    process.on('unhandledRejection', unheard);
    onTestFinished(() => void process.off('unhandledRejection', unheard));
    const { world, cluster } = await up(['w1']);
    const ahead = cluster.stream('nobody').next();
    await world.clock.pass(1_000);
    expect(unheard).not.toHaveBeenCalled();
    await expect(ahead).rejects.toMatchObject({ code: 'unknown_job' });
  });
});
