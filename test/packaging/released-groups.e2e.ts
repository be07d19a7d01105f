import assert from 'node:assert';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Coordinator from '@muster/coordinator';
import { afterAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, releasedPackages } from '../harness/released-build.ts';
import { root } from '../harness/root.ts';

const release = 'c2b29b4';

describe.skipIf(lacksRelease(release))(`A node of ${release} beside a node of this build`, () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  afterAll(() => lab.close());

  it('adds its groups to the same request of either service, wherever they are combined', async () => {
    const names = ['base', 'backends', 'rexi', 'metrics', 'store', 'log', 'queue', 'worker', 'coordinator'];
    const old = await releasedPackages(release, names);
    const [jobs, oldJobs] = [join(root, 'test/fixtures/jobs/groups.mjs'), join(old, 'groups.mjs')];
    copyFileSync(jobs, oldJobs);
    const nodes = await Promise.all([
      lab.node('old', { jobs: oldJobs, command: join(old, 'worker/dist/bin/muster-worker.js') }),
      lab.node('new', { jobs }),
    ]);
    const shards = nodes.map(({ id }) => ({ id, nodes: [id] }));
    const addresses = nodes.map(({ address }) => address);
    const options = { shards, minNodes: 2, constants: { windowBytes: 65_536, connect: 30_000 } };
    const { connect } = (await import(
      pathToFileURL(join(old, 'coordinator/dist/index.js')).href
    )) as typeof Coordinator;
    await using oldService = await connect(lab.options(addresses, options));
    const service = await lab.cluster(addresses, options);

    const reducers: unknown[] = [];
    const explain = ({ combining }: Coordinator.RequestPlan): void =>
      void reducers.push(combining?.parts.map(({ answeredBy }) => answeredBy));
    for (const [cluster, customers, more] of [
      [oldService, 300, {}],
      [service, 300, { explain }],
      [service, 20_000, { explain }],
    ] as const) {
      const expected = Array.from({ length: customers }, (_, n) => ({
        key: [BigInt(n)],
        value: { rows: 2, total: 2 * n },
      }));
      assert.deepStrictEqual(await cluster.reduce('byCustomer', { customers }), expected);
      assert.deepStrictEqual(
        await cluster.groups('byCustomer', { customers }, { orderBy: [], ...more }).toArray(),
        expected,
      );
    }
    expect(reducers).toEqual([[], ['new']]);
  }, 300_000);
});
