import type { JobContext } from '@muster/worker/jobs';
import { ObjectRef } from '@muster/store';
import { expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';

/** The part of `ctx.cluster` that the tests use. The umbrella package adds its type. */
type Inside = JobContext & { readonly cluster: Cluster<Record<string, (...all: unknown[]) => Promise<unknown>>> };
type Numbers = ObjectRef<number[]>;

const at = { node: 'w1' };
const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

const jobs = {
  numbers: async (count: number): Promise<number[]> => numbers(count),
  kept: async (count: number, { store }: JobContext): Promise<unknown> => store.put(numbers(count)),
  async *manyKept(counts: readonly number[], { store }: JobContext): AsyncGenerator<unknown> {
    for (const count of counts) yield { count, ref: await store.put(numbers(count)) };
  },
  length: async (ref: Numbers): Promise<number> => (await ref.get()).length,
  /** Reads an object that a job at the other node keeps, and returns it. */
  reads: async (how: { job: string; result?: unknown }, { cluster }: Inside): Promise<unknown> => {
    const { job, ...rest } = how;
    const ref = (await cluster.call(job, 5_000, { ...at, ...rest } as never)) as Numbers;
    return { ref, length: (await ref.get()).length, there: await cluster.call('length', ref, at) };
  },
  async *readsRows(counts: readonly number[], { cluster }: Inside): AsyncGenerator<unknown> {
    const rows = cluster.stream('manyKept', counts, at) as AsyncIterable<{ count: number; ref: Numbers }>;
    for await (const { count, ref } of rows) yield { count, ref, length: (await ref.get()).length };
  },
};

it.each([
  ['that it put into the store', { job: 'kept' }],
  ["that it returned with `result: 'key'`", { job: 'numbers', result: 'key' }],
  ['that it returned because of its size', { job: 'numbers', result: { inlineUpTo: 1_000 } }],
])('A job reads the object of another job %s, and returns it to its caller', async (_what, how) => {
  const { world, cluster } = await up(['w1', 'w2'], { module: jobs });
  const told = (await world.run(cluster.call('reads', how, { node: 'w2' }))) as { ref: Numbers };
  expect(told).toMatchObject({ length: 5_000, there: 5_000 });
  expect(told.ref).toBeInstanceOf(ObjectRef);
  // The object outlives both jobs until the caller drops it.
  await world.clock.pass(5_000);
  expect(await world.run(told.ref.get())).toEqual(numbers(5_000));
  await world.run(told.ref.drop());
  expect(await world.failure(told.ref.get())).toContain('evicted');
});

it('A job reads objects in the rows of another job, and yields them to its reader', async () => {
  const { world, cluster } = await up(['w1', 'w2'], { module: jobs });
  const counts = [0, 1, 30_000, 3, 5_000];
  const rows = (await world.run(cluster.stream('readsRows', counts, { node: 'w2' }).toArray())) as { ref: Numbers }[];
  expect(rows).toMatchObject(counts.map((count) => ({ count, length: count })));
  const read = await world.run(Promise.all(rows.map(({ ref }) => ref.get())));
  expect(read.map(({ length }) => length)).toEqual(counts);
});
