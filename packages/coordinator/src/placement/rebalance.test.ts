import { rounds } from '@muster/rexi/testing';
import fc from 'fast-check';
import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import { splitShard } from './change-ring.ts';
import { rebalance } from './rebalance.ts';
import { ring, sharesOf } from './ring.ts';

const names = ['a', 'b', 'c', 'd', 'e', 'f'];

function subsets(of: readonly string[], size: number): string[][] {
  return size === 0 ? [[]] : of.flatMap((one, i) => subsets(of.slice(i + 1), size - 1).map((rest) => [one, ...rest]));
}

/** It is least if the values occur equally often. */
function squares(values: readonly unknown[]): number {
  return values.reduce((sum: number, value) => sum + values.filter((other) => other === value).length, 0);
}

describe('rebalance', () => {
  it('spreads, evens out and saves moves as well as a search of all placements', () => {
    const shards = fc.array(fc.shuffledSubarray(names, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 4 });
    const staying = fc.shuffledSubarray(names, { minLength: 3, maxLength: 5 });
    const zones = fc.array(fc.constantFrom('x', 'y', 'z'), { minLength: 6, maxLength: 6 });
    const property = fc.property(shards, staying, zones, (before, nodes, zoned) => {
      const zoneOf = (name: string): string => zoned[names.indexOf(name)] ?? '';
      const movesTo = (after: readonly (readonly string[])[]): number =>
        after.flatMap((at, i) => at.filter((name) => !before[i]?.includes(name))).length;
      const cost = (after: readonly (readonly string[])[]): number =>
        after.reduce((sum, at) => sum + 1e6 * squares(at.map(zoneOf)), 1e3 * squares(after.flat()) + movesTo(after));
      const least = (chosen: string[][]): number => {
        const next = before[chosen.length];
        return next ? Math.min(...subsets(nodes, next.length).map((at) => least([...chosen, at]))) : cost(chosen);
      };
      const map = { version: 1, shards: before.map((at, id) => ({ id, nodes: at })) };
      const labelled = nodes.map((name) => ({ name, labels: { zone: zoneOf(name) } }));
      const plan = rebalance(map, labelled);
      const after = plan.map.shards.map((shard) => shard.nodes);
      assert.deepEqual(
        after.map((at) => new Set(at.filter((name) => nodes.includes(name))).size),
        before.map(({ length }) => length),
      );
      assert.equal(cost(after), least([]));
      assert.equal(plan.moves.length, movesTo(after));
      assert.deepEqual(rebalance(plan.map, labelled).moves, []);
      assert.deepEqual(rebalance(map, labelled.toReversed()), plan);
    });
    expect(() => fc.assert(property, { numRuns: rounds(40) })).not.toThrow();
  });

  it('gives a new node its share, and moves nothing else', () => {
    const { map, moves } = rebalance(ring({ shards: 256, replicas: 3, nodes: names.slice(0, 5) }), names);
    expect([map.version, moves.length, new Set(moves.map(({ to }) => to))]).toEqual([2, 128, new Set('f')]);
    expect(sharesOf(map).map(({ copies }) => copies)).toEqual(names.map(() => 128));
  });

  it('keeps to the label by which the ring was spread, and refuses to join nodes that are only names', () => {
    const nodes = names.map((name, i) => ({ name, labels: { rack: i === 0 ? 'x' : 'y' } }));
    const map = ring({ shards: 8, replicas: 2, nodes: nodes.slice(0, 2), spread: 'rack' });
    const next = rebalance(map, nodes).map;
    expect(sharesOf(next)[0]).toMatchObject({ node: 'a', copies: 8 });
    expect(rebalance(next, names).moves).toEqual([]);
    expect(() => rebalance(next, [...names, 'g'])).toThrow(/"rack", but node \w is only a name/);
  });

  it.each(['vwxyz', 'uvwxyz', 'xxyyzz'])(
    'removes a node by name from the racks %s, and keeps replicas apart',
    (racks) => {
      const nodes = Array.from(racks, (rack, i) => ({ name: names[i]!, labels: { rack } }));
      const map = ring({ shards: 64, replicas: 3, nodes, spread: 'rack' });
      const all = nodes.map(({ name }) => name);
      const { moves } = rebalance(map, nodes.slice(0, -1));
      for (const plan of [rebalance(map, all.slice(0, -1)), rebalance(map, all, { lost: all.slice(-1) })]) {
        expect(plan.moves).toHaveLength(moves.length);
        for (const shard of plan.map.shards)
          expect(new Set(shard.nodes.map((name) => racks[names.indexOf(name)])).size).toBe(3);
      }
    },
  );

  it.each(['xxxxyy', 'xxxyyy', 'xxxyy'])('never puts a shard wholly into one of the two racks %s', (racks) => {
    const nodes = Array.from(racks, (rack, i) => ({ name: names[i]!, labels: { rack } }));
    const all = nodes.map(({ name }) => name);
    const outcomes = [8, 16, 64].flatMap((shards) =>
      [all, all.slice(0, -1), all.slice(1)].map((staying) => {
        try {
          const { map } = rebalance(ring({ shards, replicas: 3, nodes, spread: 'rack' }), staying);
          return map.shards.every((shard) => new Set(shard.nodes.map((name) => racks[all.indexOf(name)])).size === 2);
        } catch (error) {
          return /only a name/.test(String(error));
        }
      }),
    );
    expect(outcomes).not.toContain(false);
  });

  it('needs no labels for nodes that the ring has put together already, or for single replicas', () => {
    const nodes = ['a', 'b', 'c'].map((name) => ({ name, labels: { rack: name } }));
    const spread = (replicas: number) => ring({ shards: 12, replicas, nodes, spread: 'rack' });
    expect(rebalance(spread(2), ['a', 'b']).moves).toHaveLength(8);
    expect(rebalance(spread(1), ['a', 'b', 'c', 'd']).moves).toHaveLength(3);
  });

  it('needs no labels where each shard must be on all nodes', () => {
    const nodes = ['a', 'b', 'c'].map((name) => ({ name, labels: { rack: name } }));
    const map = ring({ shards: 8, replicas: 3, nodes, spread: 'rack' });
    expect(rebalance(map, ['a', 'b', 'd']).moves).toHaveLength(8);
    expect(rebalance(map, ['a', 'b', 'c', 'd', 'e'], { lost: ['b', 'c'] }).moves).toHaveLength(16);
    expect(() => rebalance(map, ['a', 'b', 'c', 'd'])).toThrow(/only a name/);
  });

  it('names a shard whose replicas are all lost', () => {
    const map = { version: 1, shards: [{ id: 7, nodes: ['a', 'b'] }] };
    expect(rebalance(map, names.slice(0, 3), { lost: ['a'] }).moves).toEqual([{ shard: 7, from: 'a', to: 'c' }]);
    expect(() => rebalance(map, names, { lost: ['a', 'b'] })).toThrow(/No replica of shard 7 .* lost: a, b/);
  });

  it('refuses too few nodes, a repeated node, an unknown label and a ring that overlaps', () => {
    const map = ring({ shards: 1, replicas: 2, nodes: names });
    const pieces = splitShard(map, '00000000-ffffffff').shards;
    expect(() => rebalance(map, ['a'])).toThrow(/2 replicas, but only 1 nodes/);
    expect(() => rebalance(map, ['a', 'b', 'a'])).toThrow(/lists a twice/);
    expect(() => rebalance(map, names, { spread: 'rack' })).toThrow(/no node has it/);
    expect(() => rebalance({ ...map, shards: [...map.shards, ...pieces] }, names)).toThrow(/overlap/);
  });
});
