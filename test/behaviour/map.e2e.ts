import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster } from 'muster';
import { ring } from '@muster/coordinator';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const jobs = fileURLToPath(new URL('../fixtures/jobs/map.mjs', import.meta.url));
let nodes: Awaited<ReturnType<Lab['nodes']>>;
let cluster: Cluster;

beforeAll(async () => {
  nodes = await lab.nodes(['a', 'b'], { jobs, args: ['--executors', '1'] });
  cluster = await lab.cluster(nodes.map(({ address }) => address));
});
afterAll(() => lab.close());

interface Done {
  readonly n: number;
  readonly ref: string;
}

const numbers = (length: number): number[] => Array.from({ length }, (_, n) => n);
const itemsOf = (length: number, more: object = {}): object[] => numbers(length).map((n) => ({ n, ...more }));
const runsIn = (notes: string): string => readFileSync(notes, 'utf8').trim().split('\n').toSorted().join(' ');
const jobsAt = async (node: string): Promise<number> =>
  ((await cluster.request(node, 'stats')) as { jobs: number }).jobs;

describe.each([1, 10])('a map in batches of %i', (batch) => {
  it('returns the values in order, as they were when the job returned them', async () => {
    const all = await cluster.map<Done>('work', itemsOf(100), { batch }).toArray();
    expect(all.map(({ n }) => n)).toEqual(numbers(100));
    expect(new Set(all.map(({ ref }) => ref)).size).toBeLessThan(batch === 1 ? 101 : 50);
  });

  it('retries only the item that has failed, and names the one that fails for good', async () => {
    const notes = join(lab.dir, `retries-${batch}`);
    const items = [{ n: 0 }, { n: 1, fails: 1 }, { n: 2, fails: 9 }, { n: 3, odd: true }, { n: 4, odd: itemsOf }];
    const options = { batch, partial: true, retry: { job_failed: 1 } } as const;
    expect(
      await cluster
        .map(
          'work',
          items.map((item) => ({ ...item, notes })),
          options,
        )
        .toArray(),
    ).toMatchObject([
      { value: { n: 0 } },
      { value: { n: 1 } },
      { error: { name: 'JobError', index: 2, job: 'work', node: expect.any(String), cause: { message: 'bad 2' } } },
      { error: { code: 'not_serializable', index: 3 } },
      { error: { code: 'not_serializable', index: 4 } },
    ]);
    expect(runsIn(notes)).toBe('0 1 1 2 2 3');
  });

  it('runs no item of a job that is not idempotent again after a crash', async () => {
    const notes = join(lab.dir, `once-${batch}`);
    const items = [
      { n: 0, notes },
      { n: 1, notes, crash: true },
    ];
    const outcomes = await cluster.map('once', items, { batch, partial: true, concurrency: 1 }).toArray();
    expect([outcomes[1]?.error?.code, runsIn(notes)]).toEqual(['executor_lost', '0 1']);
  });

  it('checks each item with the schema of the job', async () => {
    const outcomes = await cluster.map('checked', [1, 'x', 3], { batch, partial: true }).toArray();
    expect(outcomes.map(({ value, error }) => value ?? error?.code)).toEqual([2, 'invalid_args', 4]);
  });

  it('passes references in both directions', async () => {
    const refs = await cluster.map('put', [5, 6], { batch }).toArray();
    expect(
      await cluster
        .map(
          'fetched',
          refs.map((value) => ({ value })),
          { batch },
        )
        .toArray(),
    ).toEqual([5, 6]);
  });

  it('leaves no job running after a break', async () => {
    const items = [...itemsOf(batch), ...itemsOf(30, { ms: 600_000 })];
    for await (const _ of cluster.map('work', items, { batch })) break;
    await until('no job is left', async () => (await jobsAt('a')) + (await jobsAt('b')) === 0);
    expect(cluster.load.running).toBe(0);
  });
});

describe('a map', () => {
  it('returns results of a batch that no message could hold together, and runs each item once', async () => {
    const notes = join(lab.dir, 'large');
    const all = await cluster.map<Buffer>('work', itemsOf(3, { notes, bytes: 6e6 }), { batch: 3 }).toArray();
    expect([all.map((bytes) => bytes.at(-1)), runsIn(notes)]).toEqual([[0, 1, 2], '0 1 2']);
  });

  it('fails only the item that crashes the process of its batch', async () => {
    const results = cluster.map('work', [{ n: 0 }, { n: 1, crash: true }], { batch: 2, partial: true, node: 'a' });
    expect(await results.toArray()).toMatchObject([{ value: { n: 0 } }, { error: { code: 'executor_lost' } }]);
    expect(results.stats.repeated).toBe(2);
  });

  it('reports progress with the index of the item', async () => {
    const seen: unknown[] = [];
    await cluster.map('reports', ['x', 'y'], { onProgress: (value, part) => (seen[part as number] = value) }).toArray();
    expect(seen).toEqual(['x', 'y']);
  });

  it('holds back slow items with a timeout while the executors have earlier ones', async () => {
    const results = cluster.map('work', itemsOf(9, { ms: 600_000 }), { timeout: 900_000 });
    void results.next();
    await until('each node has an item', async () => (await jobsAt('a')) > 0 && (await jobsAt('b')) > 0);
    await results.return();
    expect(results.stats.taken).toBe(2);
  });

  it('sends each item to the shard of its key, also in a job', async () => {
    const shards = ring({ nodes: ['a', 'b'], shards: 4, replicas: 1 });
    const sharded = await lab.cluster(
      nodes.map(({ address }) => address),
      { shards },
    );
    const ids = numbers(12);
    const expected = await Promise.all(ids.map((id) => sharded.call('shardOf', id, { key: String(id) })));
    expect(await sharded.map('shardOf', ids, { key: (id) => id.toFixed(), batch: 5 }).toArray()).toEqual(expected);
    expect(await sharded.call('shardsOf', ids)).toEqual(expected);
    await expect(sharded.map('shardOf', ids, { key: Number as never }).toArray()).rejects.toThrow('key must return');
  });

  it('works in a job', async () => {
    expect(await cluster.call('parent', [1, 'x', 3])).toEqual([2, 'invalid_args 1', 4]);
  });

  it('names a wrong option at once', () => {
    expect(() => cluster.map('work', [], { concurrency: 0 })).toThrow('concurrency must be');
  });

  it('does the items of a lost node again', async () => {
    const more = new AbortController();
    // A node that counts as slow or suspect gets no items for a while, so they go on until it has some.
    const maps = [1, 5].map(async (batch) => {
      let taken = 0;
      function* items(): Generator<object> {
        while (!more.signal.aborted) yield { n: taken++, ms: 10 };
      }
      const results = cluster.map<Done>('work', items(), { batch });
      expect((await results.toArray()).map(({ n }) => n)).toEqual(numbers(taken));
    });
    await until('the node has items', () => (cluster.nodes()[1]?.load ?? 0) > 8).finally(() => more.abort());
    nodes[1]?.signal('SIGKILL');
    await Promise.all(maps);
  });
});
