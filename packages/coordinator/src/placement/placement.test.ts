import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import type { ClusterNode } from '../session/node.ts';
import { Placement } from './placement.ts';
import { shardMap } from '../hub/connect-options.ts';
import type { Preference } from '../contract/options.ts';

const codec = new ValueCodec();
const shards = shardMap([
  { id: 'a', nodes: ['n1', 'n2', 'n3'], range: [0, 9] },
  { id: 'b', nodes: ['n2'] },
]);

function parts(
  ...nodes: {
    name: string;
    load?: number;
    state?: string;
    slowness?: number;
    circuitState?: string;
    address?: string;
    labels?: object;
  }[]
): Placement {
  const all = nodes.map((node) => ({
    load: 0,
    state: 'up',
    slowness: 1,
    circuitState: 'closed',
    address: 'ws://10.0.0.9:1',
    labels: {},
    ...node,
  })) as unknown as ClusterNode[];
  const byName = new Map(all.map((node) => [node.name, node]));
  return new Placement(shards, codec, () => ({ all, version: 1, find: (name) => byName.get(name) }));
}

describe('The parts of a request', () => {
  it('go to nodes that are up, and among them to the least loaded', () => {
    const some = parts({ name: 'n1', state: 'suspect' }, { name: 'n2', load: 5 }, { name: 'n3', load: 1 });
    expect(some.single({}).nodes).toEqual(['n3', 'n2', 'n1']);
    expect(some.single({ shard: 'a' }).nodes).toEqual(['n3', 'n2', 'n1']);
  });

  it('go to a node that is four times slower when the others have four times the load', () => {
    const order = (load: number): readonly string[] =>
      parts({ name: 'n1', slowness: 3.5 }, { name: 'n2', load }, { name: 'n3', load }).single({}).nodes;
    expect([0, 2, 4].map((load) => order(load).indexOf('n1'))).toEqual([2, 2, 0]);
  });

  it('alternate between nodes with a small difference in speed', () => {
    const equal = parts({ name: 'n1', slowness: 0.9 }, { name: 'n2', slowness: 1.2 });
    expect(Array.from({ length: 4 }, () => equal.single({}).nodes[0])).toEqual(['n2', 'n1', 'n2', 'n1']);
  });

  it('go to a failing node last, and only one at a time', () => {
    const orders = (circuitState: string, load = 0): string[] => {
      const some = parts({ name: 'n1', circuitState, load }, { name: 'n2', load: 9 });
      return some.single({}).nodes as string[];
    };
    expect(orders('open')).toEqual(['n2', 'n1']);
    expect(orders('half-open')).toEqual(['n1', 'n2']);
    expect(orders('half-open', 1)).toEqual(['n2', 'n1']);
  });

  it('go to preferred nodes first, then by load', () => {
    const some = parts(
      { name: 'n1', load: 1, address: 'ws://10.0.0.1:1', labels: { zone: 'a' } },
      { name: 'n2', load: 9, address: 'ws://127.0.0.1:1' },
      { name: 'n3', load: 2, address: 'ws://10.0.0.3:1', labels: { zone: 'b', disk: 'ssd' } },
      { name: 'n4', load: 0, address: 'ws://10.0.0.4:1', labels: { zone: 'b' } },
    );
    const order = (...prefer: Preference[]): readonly string[] => some.single({ prefer }).nodes;
    expect(order()).toEqual(['n4', 'n1', 'n3', 'n2']);
    expect(order('local')).toEqual(['n2', 'n4', 'n1', 'n3']);
    expect(order('local', { zone: 'b' })).toEqual(['n2', 'n4', 'n3', 'n1']);
    expect(order({ zone: 'b', disk: 'ssd' }, { zone: 'a' })).toEqual(['n3', 'n1', 'n4', 'n2']);
    expect(some.over(['a'], [{ zone: 'b' }])[0]?.nodes).toEqual(['n3', 'n1', 'n2']);
  });

  it('alternate between equal nodes', () => {
    const equal = parts({ name: 'n1' }, { name: 'n2' }, { name: 'n3' });
    expect(Array.from({ length: 6 }, () => equal.single({}).nodes[0])).toEqual(['n2', 'n3', 'n1', 'n2', 'n3', 'n1']);
  });

  it('compare 32 nodes of a large cluster, preferred ones first, and each node in its turn', () => {
    const nodes = Array.from({ length: 1_000 }, (_, i) => ({ name: `n${i}`, labels: { zone: i < 5 ? 'a' : 'b' } }));
    const some = parts(...nodes, { name: 'down', state: 'suspect' });
    expect(some.single({}).nodes).toHaveLength(32);
    expect(new Set(some.single({ prefer: [{ zone: 'a' }] }).nodes.slice(0, 5))).toEqual(
      new Set(['n0', 'n1', 'n2', 'n3', 'n4']),
    );
    expect(new Set(Array.from(nodes, () => some.single({}).nodes[0])).size).toBe(1_000);
    expect(new Set(some.of({ parts: nodes }).map((part) => part.nodes[0])).size).toBe(1_000);
    expect(some.replicas({})).toHaveLength(1_001);
  });

  it('find the only node of a release in a large cluster, unless they belong to a shard', () => {
    const some = parts(
      ...Array.from({ length: 1_000 }, (_, i) => ({ name: `n${i}`, release: i === 777 ? 'v2' : 'v1' })),
    );
    const plain = [some.single({}), some.single({ shard: 'a' })];
    const found = [...plain, ...some.onAllReleases(plain)].map(({ nodes }) => nodes.includes('n777'));
    expect(found).toEqual([false, false, true, false]);
  });

  it('tell the job its shard, if there is one', () => {
    const some = parts({ name: 'n1' });
    expect(codec.unpack(some.single({ shard: 'a' }).value)).toEqual({ id: 'a', range: [0, 9] });
    expect(some.single({ node: 'n7' })).toEqual({ shard: undefined, value: new Uint8Array(), nodes: ['n7'] });
  });

  it('are the shards of the map, the nodes, or some shards', () => {
    const some = parts({ name: 'n1' }, { name: 'n2' });
    expect(some.over(undefined).map(({ shard }) => shard)).toEqual(['a', 'b']);
    expect(some.over('nodes').map(({ nodes }) => nodes)).toEqual([['n1'], ['n2']]);
    expect(some.over(['b']).map(({ shard }) => shard)).toEqual(['b']);
    expect(() => some.over(['z'])).toThrow(expect.objectContaining({ code: 'bad_options' }) as Error);
  });
});
