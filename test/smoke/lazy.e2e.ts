import { isObjectRef, type ObjectRef } from '@muster/store';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Cluster } from 'muster';
import { Lab } from '../harness/lab.ts';

const lab = new Lab({ spares: 0 });
const jobs = fileURLToPath(new URL('../fixtures/jobs/by-reference.mjs', import.meta.url));
let cluster: Cluster;
let rows: ObjectRef;
beforeAll(async () => {
  const nodes = await lab.nodes(['a', 'b'], { jobs });
  cluster = await lab.cluster(nodes.map(({ address }) => address));
  rows = (await cluster.call('make', { rows: 100 }, { node: 'a' })) as ObjectRef;
});
afterAll(() => lab.close());

describe('A job that makes many references', () => {
  it('returns them to values that are there, and leaves none behind that it did not return', async () => {
    const made = await cluster.call('makeMany', { count: 500 }, { node: 'a' });
    const { refs, left } = made as { refs: ObjectRef<{ n: number }>[]; left: string };
    const values = await Promise.all(refs.map((ref) => ref.get()));
    expect(values.map(({ n }) => n)).toEqual(Array.from({ length: 500 }, (_, n) => n));
    expect(await cluster.ref(left).exists()).toBe(false);
  });

  it('gives them away in large and small values, in rows, errors and progress, and they outlive it', async () => {
    interface Parts {
      readonly parts: ReadonlyMap<string, ObjectRef[]>;
    }
    const given: (ObjectRef | undefined)[] = [];
    for (const length of [10, 100_000]) {
      for (const result of ['value', 'auto', 'key'] as const) {
        const reply = await cluster.call('give', { how: 'value', length }, { node: 'a', result });
        const value = (isObjectRef(reply) ? await reply.get() : reply) as Parts;
        // Through another job, at another node.
        const again = (await cluster.call('same', value, { node: 'b', result })) as Parts | ObjectRef<Parts>;
        const { parts } = isObjectRef(again) ? await again.get() : again;
        given.push(...(parts.get('all') ?? []));
      }
    }
    const rows = await cluster.stream<{ parts: ObjectRef[] }>('giveRows', { how: 'rows' }, { node: 'a' }).toArray();
    given.push(...rows.flatMap(({ parts }) => parts));
    const failed = cluster.call('give', { how: 'error' }, { node: 'a' });
    await failed.catch(({ cause }: { cause: { cause: { part: ObjectRef } } }) => given.push(cause.cause.part));
    const onProgress = (value: unknown): void => void given.push((value as { part: ObjectRef }).part);
    await cluster.call('give', { how: 'progress' }, { node: 'a', onProgress });
    const read = await Promise.all(given.map(async (ref) => ref?.get()));
    const expected = [...Array.from({ length: 6 }, () => 'value'), 'rows', 'rows', 'rows', 'error', 'progress'];
    expect(read).toEqual(expected.map((how) => ({ how })));
  });
});

describe('A job that is written for plain values', () => {
  it('takes references to them, which it fetches as it uses them, from its own node and from another', async () => {
    for (const node of ['a', 'b']) {
      expect(await cluster.call('totalOfLazy', { rows }, { node })).toEqual({ total: 4_950, lazy: true });
      expect(await cluster.call('totalOfLazy', { rows: [{ n: 5 }] }, { node })).toEqual({ total: 5, lazy: false });
    }
    const map = await cluster.call('makeMap', undefined, { node: 'a' });
    expect(await cluster.call('dateOf', { map }, { node: 'b' })).toBe(7);
  });

  it('takes references to values that come in many pieces', async () => {
    const many = await cluster.call('make', { rows: 50_000 }, { node: 'a' });
    for (const node of ['a', 'b'])
      expect(await cluster.call('totalOfLazy', { rows: many }, { node })).toEqual({ total: 1_249_975_000, lazy: true });
  });

  it('takes references to values of a store that it has opened itself', async () => {
    const own = await cluster.call('makeInOwnStore', { rows: 100 }, { node: 'a' });
    expect(await cluster.call('totalOfOwnStore', { rows: own }, { node: 'a' })).toEqual({ total: 4_950, lazy: true });
  });

  it('takes them as values that were fetched before it runs', async () => {
    expect(await cluster.call('totalOfValues', { rows }, { node: 'b' })).toEqual({ total: 4_950, lazy: false });
    expect(await cluster.stream('rowsOfValues', { rows }, { node: 'b' }).toArray()).toHaveLength(100);
    expect(await cluster.call('isArray', { rows }, { node: 'b' })).toEqual([false, 'function']);
  });

  it('hears where it shares its executor that a value has to be resolved, and has it then', async () => {
    const said = await cluster.stream('rowsOfLazy', { rows }, { node: 'b' }).toArray();
    expect(said).toEqual([{ code: 'not_resolved', key: rows.key }, 100]);
  });

  it('fetches nothing that it does not use: what it passes on goes as its key', async () => {
    const gone = (await cluster.call('make', { rows: 1 }, { node: 'a' })) as ObjectRef;
    await gone.drop();
    const { again } = (await cluster.call('untouched', { rows: gone }, { node: 'b' })) as { again: unknown };
    expect(isObjectRef(again) && again.key).toBe(gone.key);
    const failed = cluster.call('totalOfLazy', { rows: gone }, { node: 'b' });
    await expect(failed).rejects.toMatchObject({ code: 'job_failed', cause: { code: 'evicted' } });
  });

  it('fails where it takes a primitive for lazy, and is told what to do', async () => {
    const text = await cluster.call('makeText', undefined, { node: 'a' });
    const failed = cluster.call('totalOfLazy', { rows: text }, { node: 'b' });
    await expect(failed).rejects.toMatchObject({ message: expect.stringContaining("args: 'values'") });
  });
});
