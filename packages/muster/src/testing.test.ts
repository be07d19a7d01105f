import { checkpoint } from '@muster/workflow/jobs';
import { Document } from '@muster/workflow';
import { Readable } from 'node:stream';
import { describe, expect, expectTypeOf, it } from 'vitest';
import type { JobContext } from './jobs.ts';
import { actor, job } from './jobs.ts';
import { testContext } from './testing.ts';

describe('The context of a unit test', () => {
  it('gives a job its part, and keeps copies of what it reports', async () => {
    const shout = job({
      async run({ end }: { end: string }, ctx: JobContext<unknown, { part: string; progress: { done: number } }>) {
        const progress = { done: 0 };
        for (; progress.done < 2; progress.done += 1) ctx.progress(progress);
        ctx.log('shouted', { end });
        return ctx.part.toUpperCase() + end;
      },
    });
    const ctx = testContext({ part: 'hey' });
    expect(await shout.run({ end: '!' }, ctx)).toBe('HEY!');
    expect(ctx.seen.progress).toEqual([{ done: 0 }, { done: 1 }]);
    expect(ctx.seen.logs).toEqual([{ message: 'shouted', fields: { end: '!' } }]);
    // @ts-expect-error -- the part is a string
    await expect(shout.run({ end: '!' }, testContext({ part: 1 }))).rejects.toThrow(TypeError);
    // @ts-expect-error -- so is the argument
    expect(await shout.run({ end: 1 }, ctx)).toBe('HEY1');
  });

  it('passes streams, files and bytes to a child job and back, and refuses a stream in an event', async () => {
    const ctx = testContext({ jobs: { echo: async (value: unknown) => value } });
    const given = { stream: Readable.from(['a']), file: new File(['b'], 'b.txt'), bytes: Uint8Array.of(1) };
    const { stream, file, bytes } = (await ctx.cluster.call('echo', given)) as typeof given;
    expect([await stream.toArray(), file.name, bytes.constructor]).toEqual([[Buffer.from('a')], 'b.txt', Uint8Array]);
    expect(() => ctx.record(Readable.from([]))).toThrow('read it into a Buffer');
    await expect(ctx.cluster.call('echo', stream)).rejects.toThrow('read already');
  });

  it('refuses what could not travel, and an option that it does not know', () => {
    expect(() => testContext().progress(() => 1)).toThrow(expect.objectContaining({ code: 'not_serializable' }));
    expect(() => testContext({ parts: [] } as never)).toThrow(/parts/);
  });

  it('keeps objects and loaded values', async () => {
    const ctx = testContext({ jobs: { read: ({ ref }: { ref: { get(): unknown } }) => ref.get() } });
    expect(await ctx.cluster.jobs.read({ ref: await ctx.store.put([1]) })).toEqual([1]);
    expect([await ctx.local('a', () => 1), await ctx.local('a', () => 2)]).toEqual([1, 1]);
  });

  it('calls and streams the jobs that it was given, and says what needs a cluster', async () => {
    const jobs = {
      double: async (n: number) => 2 * n,
      async *both(n: number, { cluster }: JobContext) {
        yield* [n, (await cluster.jobs.double(n)) as number];
      },
    };
    const { cluster } = testContext({ jobs });
    expect(await cluster.jobs.both.stream(2).toArray()).toEqual([2, 4]);
    await expect(cluster.call('other')).rejects.toMatchObject({ code: 'unknown_job' });
    expect(() => cluster.scatter('both')).toThrow(/use Cluster\.local/);
  });

  it('gives the error of another job as a cluster does: as the cause of job_failed', async () => {
    const error = Object.assign(new RangeError('Sold out.'), { code: 'E_STOCK' });
    const jobs = {
      reserve: async () => Promise.reject(error),
      async *list() {
        yield await Promise.reject(error);
      },
    };
    const { cluster } = testContext({ jobs });
    const told = { name: 'JobError', code: 'job_failed', cause: { name: 'RangeError', code: 'E_STOCK' } };
    await expect(cluster.call('reserve')).rejects.toMatchObject({ ...told, job: 'reserve' });
    await expect(cluster.stream('list').toArray()).rejects.toMatchObject({ ...told, job: 'list' });
  });

  it('streams only jobs that give rows, up to the limit, and calls only the others', async () => {
    async function* rows(): AsyncGenerator<number> {
      yield* [1, 2, 3];
    }
    const { cluster } = testContext({ jobs: { rows, wrapped: () => rows(), list: async () => [1] } });
    expect(await cluster.stream('wrapped', {}, { limit: 2 }).toArray()).toEqual([1, 2]);
    await expect(cluster.stream('list').toArray()).rejects.toThrow(/called, not streamed/);
    await expect(cluster.call('rows')).rejects.toThrow(/streamed, not called/);
  });

  it('gives the rows of another job also in batches, and only once', async () => {
    async function* letters(): AsyncGenerator<string> {
      yield* ['a', 'b'];
    }
    const rows = testContext({ jobs: { letters } }).cluster.stream('letters', {});
    const all: unknown[] = [];
    for await (const batch of rows.batches()) all.push(...batch);
    expect(all).toEqual(['a', 'b']);
    await expect(rows.toArray()).rejects.toThrow('only once');
  });

  it('names the job that it refuses', async () => {
    await expect(testContext().cluster.call('none', {})).rejects.toMatchObject({ code: 'unknown_job', job: 'none' });
  });

  it('has the default for an option that is undefined', () => {
    expect(testContext({ attempt: undefined } as object).attempt).toBe(1);
  });

  it('shares its node and its directory with the jobs that it asks for', async () => {
    const jobs = { where: async (_: unknown, { node, dataDir }: JobContext) => [node, dataDir] };
    expect(await testContext({ jobs, node: 'a', dataDir: 'files' }).cluster.call('where')).toEqual(['a', 'files']);
  });

  it('applies the events of an actor, and lists its reminders and timers', async () => {
    const { options } = actor({
      durable: true,
      init: (_key, ctx) => (ctx.after(5, () => 1), { sum: 0 }),
      apply: (state, event: { by: number }) => void (state.sum += event.by),
      snapshot: (state) => state.sum,
      restore: (_key, sum: number) => ({ sum }),
      handlers: {
        async add(state, by: number, ctx) {
          ctx.record({ by });
          ctx.remind('reset', 1_000);
          return state.sum;
        },
      },
    });
    const ctx = testContext({ apply: (event: { by: number }) => options.apply?.(state, event) });
    const state: { sum: number } = await options.init('a', ctx);
    expect(await options.handlers.add(state, 3, ctx)).toBe(3);
    expect(ctx.seen).toMatchObject({ events: [{ by: 3 }], timers: [{ ms: 5 }] });
    expect([...ctx.seen.reminders.keys()]).toEqual(['reset']);
    expect(await options.restore?.('a', 7, ctx)).toEqual({ sum: 7 });
  });

  it('gives a checkpoint a document', async () => {
    const migrate = checkpoint(async ({ to }: { to: number }, { document, attempt }) => {
      document.set(await document.one('/'), { version: to });
      return attempt;
    });
    const document = new Document();
    const attempt = await document.update((change) => migrate.run({ to: 2 }, testContext({ document: change })));
    expectTypeOf(attempt).toEqualTypeOf<number>();
    expect([attempt, (await document.one('/')).fields]).toEqual([1, { version: 2 }]);
  });
});

it('A test context lists what is published, and recurring reminders', () => {
  const ctx = testContext();
  ctx.publish({ line: 1 });
  ctx.remind('tick', { every: 5 }, 'now');
  expect([ctx.seen.published, ...ctx.seen.reminders]).toEqual([
    [{ line: 1 }],
    ['tick', { when: 5, every: 5, message: 'now' }],
  ]);
});
