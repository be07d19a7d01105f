import { fileURLToPath } from 'node:url';
import type { Cluster } from 'muster';
import type { ClusterError } from '@muster/rexi';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
const jobs = fileURLToPath(new URL('../fixtures/jobs/nested.mjs', import.meta.url));
let nodes: string[];
let cluster: Cluster;

beforeAll(async () => {
  const started = await lab.nodes(['a', 'b'], { jobs, args: ['--executors', '1', '--inline'] });
  nodes = started.map(({ address }) => address);
  cluster = await lab.cluster(nodes);
});
afterAll(() => lab.close());

/** Jobs that any node has. */
async function running(): Promise<number> {
  const stats = (await Promise.all(['a', 'b'].map((node) => cluster.request(node, 'stats')))) as { jobs: number }[];
  return stats.reduce((sum, node) => sum + node.jobs, 0);
}

describe('a job that asks for jobs, where a node has one executor,', () => {
  it('is answered five levels deep', async () => {
    const refs = await cluster.call('deep', { levels: 5 }, { node: 'a' });
    expect(new Set(refs as string[]).size).toBe(6);
  });

  it('is answered where more of them ask at once than there are executors', async () => {
    const all = await Promise.all(Array.from({ length: 3 }, () => cluster.call('deep', { levels: 1 }, { node: 'a' })));
    expect(new Set(all.flat()).size).toBe(6);
  });

  it('may be a generator or an inline job', async () => {
    const rows = await cluster.stream('doubled', { count: 3, size: 0 }).toArray();
    expect(rows).toHaveLength(6);
    expect(await cluster.call('inline', { n: 1 })).toBe(2);
  });

  it('reads rows of every size', async () => {
    for (const size of [1, 70_000, 3_000_000]) {
      const rows = await cluster.stream('doubled', { count: 4, size }).toArray();
      expect(rows.map((row) => (row as number[])[1])).toEqual(Array.from({ length: 8 }, () => size));
    }
  });

  it('is answered although it has connected by itself', async () => {
    const asked = [1, 2].map((n) => cluster.call('connects', { nodes, secret: lab.secret, n }));
    expect(await Promise.all(asked)).toEqual([2, 3]);
  });

  it('finds no secret around it', async () => {
    expect(await cluster.call('surroundings')).not.toContain(lab.secret);
  });
});

it.each([
  ['returns', 'done'],
  ['aborts', 'done'],
  ['throws', 'job_failed'],
  ['exits', 'executor_lost'],
  ['blocks', 'deadline'],
])('a child ends when its parent %s', async (how, end) => {
  const over = cluster.call('leaves', { how }, { timeout: how === 'blocks' ? 5_000 : 40_000 }).then(
    () => 'done',
    ({ code }: ClusterError) => code,
  );
  expect(await over).toBe(end);
  await until('no job is left', async () => (await running()) === 0);
});

// The last one: an idle actor keeps its executor for a while.
it('a message to an actor may ask for jobs', async () => {
  expect(await cluster.actor('tally', 'x').call('add', 4)).toBe(5);
});
