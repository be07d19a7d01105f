import { rounds } from '@muster/rexi/testing';
import assert from 'node:assert';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());
const jobs = fileURLToPath(new URL('../fixtures/jobs/groups.mjs', import.meta.url));

it('A stream of groups continues when a node is killed, has each group once, and leaves no object', async () => {
  // So many that they do not fit into the service.
  const customers = rounds(18_000, 24_000);
  const nodes = await lab.nodes(['a', 'b'], { jobs });
  const shards = [0, 1].map((id) => ({ id, nodes: ['a', 'b'] }));
  const addresses = nodes.map(({ address }) => address);
  const cluster = await lab.cluster(addresses, { shards, minNodes: 2, constants: { windowBytes: 65_536 } });
  const objects = async (node: string): Promise<number> =>
    ((await cluster.request(node, 'stats')) as { objects: { objects: number } }).objects.objects;

  let next = customers;
  let [doomed, other] = ['a', 'b'];
  const orderBy = [{ field: 'total', direction: 'desc' } as const];
  for await (const group of cluster.groups('byCustomer', { customers }, { orderBy })) {
    next -= 1;
    assert.deepStrictEqual(group, { key: [BigInt(next)], value: { rows: 2, total: 2 * next } });
    if (next !== customers - 1) continue;
    // Both shards run on one node if that is expected to be quicker.
    if ((await objects(doomed)) === 0) [doomed, other] = [other, doomed];
    expect(await objects(doomed)).toBeGreaterThan(0);
    nodes.find(({ id }) => id === doomed)?.signal('SIGKILL');
  }
  expect(next).toBe(0);
  await until('no object is left', async () => (await objects(other)) === 0);
});
