import { expect, it } from 'vitest';
import { up } from '../../../coordinator/test/up.ts';
import { ring } from '../../../coordinator/src/placement/ring.ts';
import type { Cluster } from './cluster.ts';
import { checkNodes } from '../../../coordinator/src/hub/connect-options.ts';

/** The value, and a hole behind it. */
function holed<T>(value: T): T[] {
  const list = [value];
  list.length = 2;
  return list;
}

it.each<[string, (cluster: Cluster) => unknown, RegExp]>([
  ['over', (cluster) => cluster.scatter('x', 1, { over: holed(0) }), /over must be .* a hole at index 1/],
  ['prefer', (cluster) => cluster.stream('x', 1, { prefer: holed('local' as const) }), /prefer must be/],
  [
    'a bookmark',
    (cluster) => cluster.stream('x', 1, { startAfter: { parts: holed({ after: 1 }) } as never }),
    /startAfter/,
  ],
  ['shards', (cluster) => cluster.reshard({ version: 2, shards: holed({ id: 0, nodes: ['w1'] }) }), /id of a shard/],
  ['replicas', (cluster) => cluster.reshard({ version: 2, shards: [{ id: 0, nodes: holed('w1') }] }), /invalid node/],
  ['the nodes of a ring', () => ring({ nodes: holed('w1') } as never), /nodes must be .* a hole at index 1/],
  ['nodes', () => checkNodes(holed('ws://127.0.0.1:1')), /undefined is not the address/],
  ['the addresses of a node', () => checkNodes([holed('ws://127.0.0.1:1')]), /undefined is not the address/],
])('A hole in %s is refused, and the handle has nothing left to do', async (_, use, says) => {
  const { cluster } = await up(['w1'], { shards: [{ id: 0, nodes: ['w1'] }] });
  expect(() => use(cluster)).toThrow(says);
  expect(cluster.requests()).toEqual([]);
});
