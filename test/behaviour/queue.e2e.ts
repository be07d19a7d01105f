import type { Cluster } from 'muster';
import { rebalance, ring } from '@muster/coordinator';
import type { Queue } from '@muster/queue';
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { muster } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';
import { moduleWith, peerArgs } from '../harness/queues.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
const [values, ticks] = [join(lab.dir, 'values'), join(lab.dir, 'ticks')];
const lease = 4_000;
const backoff = { first: 1 };
const queues = {
  work: { backoff, lease: 120_000, schedules: { tick: { job: 'note', args: { file: ticks }, every: 1_000 } } },
  stored: { backoff, lease, store: { kind: 'file', directory: values } },
};
let addresses: string[];
let cluster: Cluster;
let work: Queue<unknown>;
let stored: Queue<unknown>;

const resultOf = async (queue: Queue<unknown>, job: string, args?: unknown): Promise<unknown> =>
  (await queue.add(job, args)).result();

/** The sizes of the large files in the store. */
const inStore = (): number[] =>
  readdirSync(values, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(values, name), { throwIfNoEntry: false })?.size ?? 0)
    .filter((size) => size > 65_536);

beforeAll(async () => {
  const [a = [], b = []] = await peerArgs(2);
  const newer = moduleWith(lab, queues, 'export const novelty = async (_, { node }) => node;');
  const nodes = await Promise.all([
    lab.node('a', { jobs: moduleWith(lab, queues), args: a }),
    lab.node('b', { jobs: newer, args: b }),
  ]);
  addresses = nodes.map(({ address }) => address);
  cluster = await lab.cluster(addresses);
  [work, stored] = [cluster.queue('work', { timeout: 120_000 }), cluster.queue('stored')];
  await until('both nodes work the queue off', async () => (await work.stats()).nodes.length === 2, 90_000);
});

afterAll(() => lab.close());

describe('A queued job', () => {
  it('keeps its lease while it computes for longer than that', async () => {
    const { id } = await stored.add('computes', { ms: lease + 1_500 });
    expect(await stored.result(id)).toBe('done');
    // A machine that stalls a whole node for a lease interrupts an attempt, which is no failure.
    const { attempts = [] } = (await stored.get(id)) ?? {};
    expect(attempts.filter(({ outcome }) => outcome !== 'interrupted')).toMatchObject([{ outcome: 'completed' }]);
  });

  it('that is a generator has the rows of its last attempt as its result', async () => {
    expect(await resultOf(work, 'letters', { word: 'muster', breaksAt: 3 })).toEqual(Array.from('muster'));
    expect(await resultOf(work, 'letters', { word: '' })).toEqual([]);
  });

  it('adds jobs that outlive it, as does one that was called', async () => {
    const fromCall = (await cluster.call('addsAnother', 'called')) as { id: string };
    expect(await work.result(fromCall.id)).toBe('called');
    const { id } = await work.add('addsAndFails', 'queued');
    await expect(work.result(id)).rejects.toMatchObject({ code: 'failed' });
    expect(await work.result((await work.get(id))?.error?.message ?? '')).toBe('queued');
  });

  it('learns the outcome of each of its children, although one fails', async () => {
    expect(await resultOf(work, 'group')).toEqual({ a: 'a', b: expect.stringContaining('not on b') as string });
  });

  it('that exceeds its limit of memory has failed an attempt, and has not crashed', async () => {
    const { id } = await work.add('hoardsOnce', undefined, { crashes: 1 });
    expect(await work.result(id)).toBe(2);
    const { attempts = [] } = (await work.get(id)) ?? {};
    expect(attempts).toMatchObject([{ outcome: 'failed', error: { code: 'limit' } }, { outcome: 'completed' }]);
  });

  it('runs only on a node that has it', async () => {
    const ids = await Promise.all([1, 2, 3].map(async () => (await work.add('novelty')).id));
    for (const id of ids) {
      expect(await work.result(id)).toBe('b');
      expect((await work.get(id))?.attempts).toMatchObject([{ node: 'b' }]);
    }
  });
});

describe('Large arguments and results', () => {
  it('are in the log of a queue without a store, until their job is removed', async () => {
    const text = 'ab'.repeat(2_000_000);
    const { id } = await work.add('twice', text);
    expect((await work.result(id)) === text + text).toBe(true);
    expect((await work.get(id))?.args === text).toBe(true);
    expect((await work.stats()).bytes).toBeGreaterThan(2 * text.length);
    expect(await work.remove(id)).toBe(true);
    expect((await work.stats()).bytes).toBeLessThan(65_536);
  });

  it('are in the store of a queue that has one, until their job is removed', async () => {
    const text = 'cd'.repeat(100_000);
    const { id } = await stored.add('twice', text);
    expect((await stored.result(id)) === text + text).toBe(true);
    expect((await stored.get(id))?.args === text).toBe(true);
    await until('the store has both', () => inStore().length === 2);
    expect((await stored.stats()).bytes).toBeLessThan(65_536);
    await stored.remove(id);
    await until('the store is empty', () => inStore().length === 0);
  });

  it('of a duplicate, and of a job that was replaced, do not stay in the store', async () => {
    const add = (size: number, second: 'drop' | 'replace') =>
      stored.add('echo', 'x'.repeat(size), { unique: { name: 'one', second }, delay: 3_600_000 });
    const { id } = await add(100_000, 'drop');
    expect([await add(200_000, 'drop'), await add(300_000, 'replace')]).toEqual(
      [0, 1].map(() => ({ id, isNew: false })),
    );
    await until('only the newest is left', () => inStore().length === 1 && inStore().every((size) => size >= 300_000));
    expect((await stored.get(id))?.args).toHaveLength(300_000);
    await stored.cancel(id);
    await stored.remove(id);
    await until('the store is empty', () => inStore().length === 0);
  });

  it('are refused above 16 MB, and such a result is dropped while its job completes', async () => {
    await expect(work.add('echo', 'x'.repeat(16_000_001))).rejects.toMatchObject({ code: 'not_serializable' });
    const { id } = await work.add('twice', 'x'.repeat(8_100_000));
    await expect(work.result(id)).rejects.toMatchObject({ code: 'not_serializable' });
    expect((await work.get(id))?.attempts).toMatchObject([
      { outcome: 'completed', error: { code: 'not_serializable' } },
    ]);
  });
});

describe('A schedule', () => {
  it('runs once for each time, although two nodes declare it', async () => {
    const read = (): string[] => (existsSync(ticks) ? readFileSync(ticks, 'utf8').trim().split('\n') : []);
    const ids = await until('it has run three times', () => read().length >= 3 && read());
    expect(ids.filter((id) => !/^tick@\d+000$/.test(id))).toEqual([]);
    expect(new Set(ids).size).toBe(ids.length);
  });

  it('that names no job keeps its node from starting', async () => {
    const jobs = moduleWith(lab, { work: { schedules: { nightly: { job: 'reprot', cron: '0 3 * * *' } } } });
    const node = lab.launch('typo', { jobs, args: ['--peers', 'none'] });
    await until('the node has ended', () => node.ending !== undefined, 90_000);
    expect(node.errors).toContain('The schedule "nightly" of the queue "work" names the job "reprot"');
  });
});

describe('A wrong name', () => {
  it.each(['wrok', 'echo'])('of a queue, such as "%s", is refused', async (name) => {
    const queue = cluster.queue(name, { timeout: 600_000 });
    await expect(queue.add('echo')).rejects.toMatchObject({ code: 'unknown_queue' });
    await expect(queue.stats()).rejects.toMatchObject({ code: 'unknown_queue' });
  });

  it.each(['ehco', 'stored'])('of a job, such as "%s", is refused', async (name) => {
    await expect(work.add(name)).rejects.toMatchObject({ code: 'unknown_job' });
  });
});

// Last, because the nodes keep the map.
describe('A queued job in a cluster with a stored shard map', () => {
  it('asks each shard once, and not each of its replicas, as does one of muster call', async () => {
    // Nor has a job of `muster call` a service that could give it a map.
    const words = ['call', 'asksAll', '--nodes', addresses.join(), '--secret', lab.secretFile];
    expect(await muster(...words)).toMatchObject({
      errors: expect.stringContaining('so echo goes to nodes, not to shards') as string,
      ending: { code: 0 },
    });
    await expect(resultOf(work, 'asksAll')).rejects.toThrow('no node that is up has one');

    const map = ring({ shards: 1, replicas: 2, nodes: ['a', 'b'] });
    await cluster.moveShards(rebalance(map, ['a', 'b']), { export: 'letters', import: 'echo', drop: 'echo' });
    expect(await resultOf(work, 'asksAll')).toEqual([map.shards[0]?.id]);
    const program = join(root, 'lib/cli/bin/muster.js');
    expect(await promisify(execFile)(process.execPath, [program, ...words], { env: lab.env })).toEqual({
      stdout: `${JSON.stringify([map.shards[0]?.id])}\n`,
      stderr: '',
    });
  });
});
