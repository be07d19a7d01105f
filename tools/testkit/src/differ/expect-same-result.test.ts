import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';
import type { JobContext } from '@muster/worker/jobs';
import { describe, expect, it } from 'vitest';
import { expectSameResult } from './expect-same-result.ts';
import { PlainWorld } from './plain-world.ts';

const jobs = {
  async *squares({ below }: { below: number }) {
    for (let n = 0; n < below; n += 1) yield { n, square: n * n };
  },
  kept: async (_: undefined, { store }: JobContext) => store.put(['a value']),
  where: async (_: undefined, { node }: JobContext) => node,
  fails: async () => {
    throw Object.assign(new RangeError('too many'), { status: 413 });
  },
};
type Jobs = typeof jobs;

/** A cluster on which some jobs were replaced by these. */
function clusterWith(others: object = {}): Cluster<Jobs> {
  const world = new PlainWorld({ ...jobs, ...others }, { nodes: ['n1'], shards: [] });
  return Object.assign(world, { nodes: () => [{ id: 'n1' }] }) as unknown as Cluster<Jobs>;
}

describe('a job that is run on a cluster and in its own process', () => {
  it('passes if rows, values, references and errors are equal', async () => {
    const cluster = clusterWith();
    await expectSameResult({ cluster, jobs, job: 'squares', args: { below: 3 } });
    await expectSameResult({ cluster, jobs, job: 'kept' });
    await expectSameResult({ cluster, jobs, job: 'where', node: 'n1' });
    await expect(expectSameResult({ cluster, jobs, job: 'fails' })).resolves.toBeUndefined();
  });

  it('reports the first different row with both values', async () => {
    const cluster = clusterWith({
      async *squares() {
        yield* [
          { n: 0, square: 0 },
          { n: 1, square: 2 },
        ];
      },
    });
    const different = expectSameResult({ cluster, jobs, job: 'squares', args: { below: 2 } });
    await expect(different).rejects.toThrow(/^Row 2 of squares differs\.[^]*"square": 1}[^]*"square": 2}$/);
    await expectSameResult({ cluster, jobs, job: 'squares', args: { below: 2 }, compare: ({ n }) => n });
  });

  it('fails if an error has lost a field', async () => {
    const cluster = clusterWith({ fails: async () => Promise.reject(new RangeError('too many')) });
    await expect(expectSameResult({ cluster, jobs, job: 'fails' })).rejects.toThrow(/status: 413/);
  });
});
