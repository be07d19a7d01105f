import { childrenOf } from '@muster/testkit/chaos';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BatchClient, BatchMeta, nodeUnits } from '@muster/pipeline';
import { expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/batch.mjs', import.meta.url));

it('Jobs on several nodes fill the columns of the same rows', async () => {
  const lab = new Lab({ timeouts: 'real' });
  const storage = { kind: 'file', directory: join(lab.dir, 'cells') };
  const nodes = await lab.nodes(['a', 'b'], { jobs });
  const cluster = await lab.cluster(nodes.map(({ address }) => address));
  const batches = await BatchClient.open({ catalog: cluster.actor('catalog', 'e2e'), storage });
  const measured = [cluster.call('measure', { storage }), cluster.call('measure', { storage })];
  await cluster.call('produce', { storage, from: 0, to: 200 });
  await batches.finish();
  const counts = (await Promise.all(measured)) as number[];
  expect(counts.reduce((sum, count) => sum + count, 0)).toBe(200);
  const all = await batches.list(['text', 'length']);
  expect(BatchMeta.count(all)).toBe(200);
  const { text, length } = (await batches.get(all)) as { text: string[]; length: Float64Array };
  expect([...text].toSorted()).toEqual(Array.from({ length: 200 }, (_, n) => `text ${n}`).toSorted());
  expect([...length]).toEqual(text.map((each) => each.length));
  await batches.close();
  await lab.close();
});

it(
  'A job reads a column of rows that it was told of, also while their cells move to another node',
  { tags: 'long' },
  async () => {
    const lab = new Lab({ timeouts: 'real' });
    const nodes = await lab.nodes(['a', 'b', 'c'], { jobs });
    const cluster = await lab.cluster(nodes.map(({ address }) => address));
    const args = { storage: { name: 'moved', node: 'a', units: ['a', 'b'] } };
    const batches = await BatchClient.open({
      catalog: cluster.actor('catalog', 'moved', { node: 'a' }),
      storage: nodeUnits({ cluster }, ['a', 'b'], { copies: 2 }),
    });
    const numbers = Array.from({ length: 100 }, (_, n) => n);
    const metas = await Promise.all(
      numbers.map((n) => batches.put({ n: Float64Array.of(n), image: [Buffer.alloc(10_000, n)] })),
    );
    const meta = BatchMeta.concat(metas);
    expect(JSON.stringify(BatchMeta.select(meta, ['n'])).length).toBeLessThan(2_000);
    const moving = { end: Infinity };
    const rows = cluster.stream<{ cells: Float64Array; at: number }>(
      'read',
      { ...args, meta, column: 'n' },
      { node: 'b' },
    );
    for await (const { cells, at } of rows) {
      const [first = 0] = cells;
      expect([...cells]).toEqual(numbers.slice(first, first + 20));
      if (at > moving.end) break;
      if (moving.end < Infinity) continue;
      expect(await batches.settle(['b', 'c'])).toBe(100);
      moving.end = Date.now();
    }
    await batches.close();
    await lab.close();
  },
);

it(
  'A pipeline loses nothing and repeats nothing while its catalog, a unit, producers and consumers are killed',
  { tags: 'long' },
  async () => {
    const lab = new Lab({ timeouts: 'real' });
    const nodes = await lab.nodes(['a', 'b', 'c', 'd'], { jobs });
    const [a, b, c] = nodes as [Worker, Worker, Worker, Worker];
    const cluster = await lab.cluster(nodes.map(({ address }) => address));
    const units = ['b', 'c', 'd'];
    const args = { storage: { name: 'killed', node: 'a', units } };
    const batches = await BatchClient.open({
      catalog: cluster.actor('catalog', 'killed', { node: 'a' }),
      storage: nodeUnits({ cluster }, units, { copies: 2 }),
    });
    await batches.open({ attempts: 1_000 });
    /** Starts a job again when it was killed. */
    const keep = async (job: string, more: object, node?: string): Promise<void> => {
      const isOver = { now: false };
      while (!isOver.now)
        await cluster.call(job, { ...args, ...more }, { ...(node !== undefined && { node }) }).then(
          () => (isOver.now = true),
          // With two units away, two copies are not possible.
          (error: unknown) =>
            expect(String(error)).toMatch(/executor|lost|unavailable|unreachable|The storage failed/i),
        );
    };
    const killExecutors = ({ pid }: Worker): void => {
      for (const child of childrenOf(pid)) if (!child.command.includes('reaper')) process.kill(child.pid, 'SIGKILL');
    };
    const measuring = [
      keep('measure', { count: 3, lease: 10_000 }, 'b'),
      keep('measure', { count: 4, lease: 10_000 }, 'd'),
    ];
    const producing = keep('produce', { from: 0, to: 120 }, 'b');
    const rowsAre = (count: number) => async () => ((await batches.status()).partitions['main']?.rows ?? 0) >= count;
    await until('there are rows', rowsAre(20), 50_000);
    killExecutors(a); // The catalog.
    await until('there are more', rowsAre(40), 50_000);
    killExecutors(b); // A producer, a consumer and a unit.
    await until('there are more', rowsAre(60), 50_000);
    c.signal('SIGKILL'); // A node with a unit.
    await producing;
    await batches.finish();
    await Promise.all(measuring);
    const all = await batches.list(['text', 'length']);
    const { text, length } = (await batches.get(all)) as { text: string[]; length: Float64Array };
    expect([...text].toSorted()).toEqual(Array.from({ length: 120 }, (_, n) => `text ${n}`).toSorted());
    expect([...length]).toEqual(text.map((each) => each.length));
    await lab.close();
  },
);
