import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Cluster } from 'muster';
import type { ObjectRef } from '@muster/store';
import { isObjectRef } from '@muster/store';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';

type Ref = ObjectRef<Buffer>;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;
const jobs = fileURLToPath(new URL('../fixtures/jobs/by-key.mjs', import.meta.url));
const lab = new Lab({ spares: 0 });
let cluster: Cluster;
beforeAll(async () => void (cluster = await lab.cluster([(await lab.node('a', { jobs })).address])));
afterAll(() => lab.close());

async function objects(): Promise<number> {
  return ((await cluster.request('a', 'stats')) as { objects: { objects: number } }).objects.objects;
}

async function collectedTo(count: number): Promise<void> {
  await expect.poll(() => (collect(), objects()), { timeout: 20_000, interval: 100 }).toBe(count);
}

describe('A value that is larger than 16 MiB', () => {
  const large = randomBytes(17_000_000);

  it.each<[string, () => Promise<unknown>]>([
    ['a call', () => cluster.call('echo', large)],
    ['all', async () => (await cluster.all('echo', large))[0]?.value],
    ['a scatter', async () => (await cluster.scatter('echo', large).toArray())[0]],
    ['a map', async () => (await cluster.map('echo', [1, large, 2], { batch: 3 }).toArray())[1]],
    ['a child job', () => cluster.call('parent', { verb: 'call', job: 'echo', args: large })],
    ['an actor', () => cluster.actor('mirror', 'one').call('echo', large)],
  ])('travels there and back in %s, and leaves no object', async (_, send) => {
    expect(large.equals((await send()) as Buffer)).toBe(true);
    expect(await objects()).toBe(0);
  });

  it('may be one of the results of a batch', async () => {
    const values = await cluster.map<Buffer>('bytes', [1, 17e6, 2], { batch: 3 }).toArray();
    expect(values.map(({ length }) => length)).toEqual([1, 17e6, 2]);
  });

  it('may have more items than a row', async () => {
    expect(((await cluster.call('zeros', 1_100_000)) as number[]).length).toBe(1_100_000);
  });

  it('is refused with the limit and the way out where it cannot travel', async () => {
    const wayOut = /more than 268369920 bytes; .*openStore/;
    await expect(cluster.call('echo', Buffer.alloc(2 ** 28))).rejects.toThrow(wayOut);
    await expect(cluster.put(Buffer.alloc(2 ** 28))).rejects.toThrow(wayOut);
    await expect(cluster.stream('rows', 17e6).toArray()).rejects.toThrow(/16711680 bytes; .*send its reference/);
  });
});

describe('Results by key', () => {
  const parts = [10, 70_000];
  const valuesOf = (replies: unknown): unknown[] => (replies as { value: unknown }[]).map(({ value }) => value);

  it.each<[string, (result: 'key' | 'auto') => Promise<unknown[]>]>([
    ['all', (result) => cluster.all('bytes', 0, { parts, result }).then(valuesOf)],
    ['a scatter', (result) => cluster.scatter('bytes', 0, { parts, result, explain: true }).toArray()],
    ['a map', (result) => cluster.map('bytes', parts, { result, batch: 2 }).toArray()],
  ])('come from %s, and are dropped when their references are collected', async (_, ask) => {
    const keptSizes = async (result: 'key' | 'auto'): Promise<Set<number>> => {
      const refs = (await ask(result)).filter(isObjectRef) as Ref[];
      return new Set(await Promise.all(refs.map(async (ref) => (await ref.get()).length)));
    };
    expect(await keptSizes('key')).toEqual(new Set(parts));
    expect(await keptSizes('auto')).toEqual(new Set([70_000]));
    await collectedTo(0);
  });

  it('are refused for rows, and with merge', async () => {
    await expect(cluster.scatter('rows', 1, { result: 'key' }).toArray()).rejects.toThrow('result is for functions');
    expect(() => cluster.scatter('bytes', 1, { result: 'key', merge: {} })).toThrow('cannot be combined with merge');
  });

  it('are dropped if their request ends before they are read', async () => {
    const rows = cluster.scatter('bytes', 0, { parts: [1, 2, 3], result: 'key' });
    await expect.poll(objects, { timeout: 20_000 }).toBe(3);
    await rows.return();
    await collectedTo(0);
  });

  it('stay if their key was read, copied or sent, or if a job has had it', async () => {
    const make = (): Promise<Ref> => cluster.call('bytes', 1, { result: 'key' }) as Promise<Ref>;
    const keys = await Promise.all([
      make().then(({ key }) => key),
      make().then((ref) => JSON.parse(JSON.stringify(ref)) as string),
      make().then((ref) => structuredClone(ref).key),
    ]);
    await make().then(async (ref) => void (await cluster.call('echo', ref, { result: 'key' })));
    await cluster.call('parent', { verb: 'all', job: 'bytes', args: 1, options: { result: 'key' } });
    await make().then(() => undefined);
    await collectedTo(5);
    for (const key of keys) expect(await cluster.ref(key).exists()).toBe(true);
    expect(await objects()).toBe(5);
  });
});

describe('References in a job', () => {
  let two: Cluster;
  beforeAll(async () => {
    const nodes = await Promise.all(['b', 'c'].map((name) => lab.node(name, { jobs })));
    two = await lab.cluster(nodes.map(({ address }) => address));
  });
  const count = async (node: string): Promise<number> =>
    ((await two.request(node, 'stats')) as { objects: { objects: number } }).objects.objects;
  const polling = { timeout: 20_000, interval: 100 };

  it('drop results on any node when they are collected or their process ends, unless their key was read', async () => {
    const holder = two.actor('holder', 'one', { node: 'c' });
    const left = () => holder.call('collect').then(() => Promise.all([count('b'), count('c')]));
    await holder.call('fill');
    expect(await left()).toEqual([4, 1]);
    await holder.call('forget', 3);
    await expect.poll(left, polling).toEqual([3, 0]);
    await holder.call('drop');
    await expect.poll(left, polling).toEqual([2, 0]);
    const file = join(lab.dir, 'key');
    await expect(holder.call('die', file)).rejects.toMatchObject({ code: 'executor_lost' });
    await expect.poll(() => count('b'), polling).toBe(1);
    expect(await two.ref(readFileSync(file, 'utf8')).exists()).toBe(true);
  });

  it('drop what the job has put while it still runs', async () => {
    const rows = two.stream('putting', undefined, { node: 'c' });
    await rows.next();
    await expect.poll(() => count('c'), polling).toBe(1);
    await rows.return();
  });
});

describe('A value that a service has put', () => {
  it('is a copy, which jobs and their children read until the service drops it', async () => {
    const value = Buffer.alloc(17e6, 1);
    const ref = await cluster.put(value);
    value.fill(2);
    expect((await ref.get())[0]).toBe(1);
    await expect(cluster.call('drop', ref)).rejects.toThrow('only the service');
    expect(await cluster.call('parent', { verb: 'call', job: 'read', args: ref })).toBe(17e6);
    await ref.drop();
    await expect(cluster.call('read', ref)).rejects.toMatchObject({ cause: { code: 'evicted' } });
  });
});
