import { rounds } from '@muster/rexi/testing';
import type { JobContext } from '@muster/worker/jobs';
import fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { InProcess } from '../../test/in-process.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import type { ConnectOptions } from '../hub/connect-options.ts';

/** The largest binary that fits into a row, after the overhead of the codec and of the batch. */
const largest = 16_711_680 - 16;

interface Args {
  /** Size of each row in bytes. */
  readonly sizes: readonly number[];
  readonly fails?: boolean;
  /** Delay before each row, in ms. */
  readonly gap?: number;
}

interface Row {
  readonly n: number;
  readonly bytes: Buffer | string;
}

const open: { world: InProcess; cluster: Cluster }[] = [];
afterEach(async () => {
  for (const { world, cluster } of open.splice(0)) await world.run(cluster.close());
});

/** Runs a node with real generators and a coordinator in this process, on virtual time. */
async function up(
  constants: Partial<Record<'windowRows' | 'windowBytes' | 'windowBudget', number>> = {},
  options: Partial<ConnectOptions> = {},
): Promise<{ world: InProcess; cluster: Cluster }> {
  const world = new InProcess({ constants });
  const wait = (ms: number): Promise<void> => new Promise((resolve) => world.clock.after(ms, resolve));
  async function* rows({ sizes, fails = false, gap = 0 }: Args): AsyncGenerator<Row> {
    for (const [n, size] of sizes.entries()) {
      if (gap > 0) await wait(gap);
      yield { n, bytes: n % 2 === 0 ? Buffer.alloc(size) : 'x'.repeat(size) };
    }
    if (fails) throw new Error('the disk is full');
  }
  async function* plain({ sizes }: Args): AsyncGenerator<Buffer> {
    for (const size of sizes) yield Buffer.alloc(size);
  }
  async function fails(_args: unknown, ctx: JobContext): Promise<void> {
    for (let step = 1; step <= 3; step += 1) {
      ctx.progress(step);
      ctx.log(`step ${step}`);
      if (step < 3) await wait(5);
    }
    throw new Error('the disk is full');
  }
  async function give(bytes: unknown): Promise<unknown> {
    return typeof bytes === 'number' ? Buffer.alloc(bytes) : bytes;
  }
  const lanes = { default: { concurrency: 2_000, queue: 2_000 } };
  await world.node('w1', {}, { module: { rows, plain, fails, give }, lanes });
  const cluster = await world.connect(options);
  open.push({ world, cluster });
  return { world, cluster };
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

describe('A waiting reader always gets its next row', () => {
  it.each([
    ['a large row after a small one', [10, 2_000_000, 10]],
    ['the largest row after an empty one', [0, largest, 0, largest]],
    ['rows of every size', [0, 1, 300_000, 10, 800_000, 0, 5_000_000, 10, 10, 3_000_000]],
  ])('%s', async (_what, sizes) => {
    const { world, cluster } = await up();
    const stream = cluster.stream<Buffer>('plain', { sizes });
    const seen: number[] = [];
    const read = async (): Promise<void> => {
      for await (const row of stream) seen.push(row.length);
    };
    await world.run(read(), 5_000);
    expect(seen).toEqual(sizes);
  });

  it.each([
    [100, 90_000],
    [1_000, 10_000],
  ])('of %i streams at once, each with a row of %i bytes after a short one', async (streams, size) => {
    const { world, cluster } = await up();
    const read = numbers(streams).map(() => cluster.stream('rows', { sizes: [5, size, 3] }).toArray());
    const all = await world.run(Promise.all(read), 10_000);
    expect(all.every(({ length }) => length === 3)).toBe(true);
  });

  it.each([{}, { merge: { by: 'n' } as const }])(
    'of many parts, whose rows are needed together (%j)',
    async (order) => {
      const { world, cluster } = await up({}, { shards: numbers(12).map((id) => ({ id, nodes: ['w1'] })) });
      const sizes = [10, 400_000, 0, 3_000, 70_000, 1_100_000];
      const all = cluster.scatter<Row>('rows', { sizes }, order);
      const rows = await world.run(all.toArray(), 20_000);
      expect(rows).toHaveLength(12 * sizes.length);
    },
  );
});

describe('Rows that were yielded before an error are delivered before it', () => {
  it.each([
    ['from 30 large rows', Array<number>(30).fill(100_000), 0],
    ['1,000 rows', Array<number>(1_000).fill(2_000), 0],
    ['from rows of different sizes that are read slowly', [0, 1_500_000, 3, 400_000, 2_000_000, 1], 90],
  ])('%s', async (_what, sizes, pause) => {
    const { world, cluster } = await up();
    const seen: number[] = [];
    const read = async (): Promise<void> => {
      for await (const { n } of cluster.stream<Row>('rows', { sizes, fails: true })) {
        seen.push(n);
        if (pause > 0) await new Promise<void>((resolve) => world.clock.after(pause, resolve));
      }
    };
    expect(await world.failure(read())).toBe('job_failed Error');
    expect(seen).toEqual(numbers(sizes.length));
  });

  it('even if the error is about a row that exceeds the message size', async () => {
    const { world, cluster } = await up();
    const seen: number[] = [];
    const read = async (sizes: readonly number[]): Promise<void> => {
      for await (const row of cluster.stream<Buffer>('plain', { sizes })) seen.push(row.length);
    };
    const sizes = [10, 900_000, 900_000, largest + 20, 10];
    expect(await world.failure(read(sizes))).toMatch(/^not_serializable/);
    expect(seen).toEqual(sizes.slice(0, 3));
  });
});

describe('Progress of a function that fails', () => {
  it('reaches its caller before the error, in order', async () => {
    const { world, cluster } = await up();
    const heard: unknown[] = [];
    const call = cluster.call('fails', undefined, {
      onProgress: (step) => heard.push(step),
      onLog: (line) => heard.push((line as { message: string }).message),
    });
    call.catch(() => heard.push('failed'));
    expect(await world.failure(call)).toBe('job_failed Error');
    expect(heard).toEqual([1, 'step 1', 2, 'step 2', 3, 'step 3', 'failed']);
  });
});

describe('Anything larger than an object fails with `not_serializable`', () => {
  it.each([
    ['a value', 2 ** 28],
    ['an argument', Buffer.alloc(2 ** 28)],
  ])('%s', async (_what, args) => {
    const { world, cluster } = await up();
    expect(await world.failure(cluster.call('give', args))).toMatch(/^not_serializable/);
  });
});

/** Sizes around the limits of windows, batches and frames. */
const size = fc.oneof(
  { weight: 4, arbitrary: fc.nat(60) },
  { weight: 3, arbitrary: fc.nat(3_000) },
  { weight: 1, arbitrary: fc.constantFrom(0, 16_383, 16_384, 65_024, 65_536, 262_144, 1_048_576) },
  { weight: 1, arbitrary: fc.integer({ min: 3_000, max: 400_000 }) },
);

const plan = fc.record({
  windowRows: fc.constantFrom(1, 2, 3, 16, 4_096),
  windowBytes: fc.constantFrom(1, 100, 5_000, 65_536, 1_048_576),
  windowBudget: fc.constantFrom(1_000, 100_000, 67_108_864),
  streams: fc.array(
    fc.record({
      sizes: fc.array(size, { maxLength: 12 }),
      fails: fc.boolean(),
      gap: fc.constantFrom(0, 0, 1, 7),
      pause: fc.constantFrom(0, 0, 3, 40),
      by: fc.constantFrom('row', 'batch', 'ahead'),
      /** The reader leaves after this many rows. */
      leaves: fc.option(fc.nat(12), { nil: Infinity }),
      limit: fc.option(fc.integer({ min: 1, max: 12 }), { nil: undefined }),
    }),
    { minLength: 1, maxLength: 12 },
  ),
});
type Reader = (typeof plan extends fc.Arbitrary<infer P> ? P : never)['streams'][number];

/** Reads as planned. Returns the row numbers and how the stream ended. */
async function readAs(
  { world, cluster }: { world: InProcess; cluster: Cluster },
  reader: Reader,
): Promise<{ rows: number[]; end: string }> {
  const { sizes, fails, gap, pause, by, leaves, limit } = reader;
  const stream = cluster.stream<Row>('rows', { sizes, fails, gap }, limit === undefined ? {} : { limit });
  const rows: number[] = [];
  const rest = async (): Promise<void> => {
    if (pause > 0) await new Promise<void>((resolve) => world.clock.after(pause, resolve));
  };
  try {
    if (by === 'batch') {
      for await (const batch of stream.batches()) {
        rows.push(...batch.map(({ n }) => n));
        if (rows.length >= leaves) return { rows, end: 'left' };
        await rest();
      }
      return { rows, end: 'done' };
    }
    for (;;) {
      if (rows.length >= leaves) return { rows, end: 'left' };
      const next = by === 'ahead' ? [stream.next(), stream.next()] : [stream.next()];
      for (const { done, value } of await Promise.all(next)) {
        if (done === true) return { rows, end: 'done' };
        rows.push(value.n);
      }
      await rest();
    }
  } catch (error) {
    return { rows, end: (error as { code: string }).code };
  } finally {
    await stream.return();
  }
}

describe('Streams of any size, window and reading pattern', () => {
  it('deliver all rows in order, then the end or the error, and leave nothing behind', async () => {
    await fc.assert(
      fc.asyncProperty(plan, async ({ streams, ...constants }) => {
        const bench = await up(constants);
        const all = await bench.world.run(Promise.all(streams.map((reader) => readAs(bench, reader))), 60_000);
        for (const [i, { rows, end }] of all.entries()) {
          const { sizes, fails, leaves, limit = Infinity, by } = streams[i] as Reader;
          expect(rows).toEqual(numbers(rows.length));
          if (end === 'left') expect(rows.length).toBeGreaterThanOrEqual(leaves);
          else if (end === 'done') expect(rows).toHaveLength(Math.min(sizes.length, limit));
          else expect([end, fails]).toEqual(['job_failed', true]);
          // A reader that asks for two rows at once gets the error instead of the first row.
          if (end === 'job_failed') expect(rows.length).toBeGreaterThanOrEqual(sizes.length - (by === 'ahead' ? 1 : 0));
        }
        await bench.world.clock.pass(1_000);
        expect([bench.world.jobs, bench.cluster.load.held, bench.cluster.load.granted]).toEqual([[], 0, 0]);
      }),
      { numRuns: rounds(8) },
    );
  }, 60_000);
});
