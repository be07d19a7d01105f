import type { Script } from '../../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it } from 'vitest';
import { jobsOf } from '../../../../../packages/coordinator/test/in-process.ts';
import { up } from '../../../../../packages/coordinator/test/up.ts';
import type { ActorHost } from './actor-place.ts';
import { homeOf } from './actor-place.ts';

const node = (name: string, state = 'up', ...jobs: string[]): ActorHost => ({
  name,
  address: `ws://${name}`,
  state,
  jobs: new Map([...jobs, 'index.add'].map((job) => [job, false])),
});
const nodes = ['a', 'b', 'c'].map((name) => node(name));
const home = (key: string, among: readonly ActorHost[] = nodes, pinned?: string): string =>
  homeOf({ kind: 'index', key, node: pinned }, among);
const keys = Array.from({ length: 300 }, (_, i) => `shard-${i}`);

describe('The node of an actor', () => {
  it("depends on its name and the nodes' names, in any order", () => {
    expect(keys.map((key) => home(key, nodes.toReversed()))).toEqual(keys.map((key) => home(key)));
    const counts = ['a', 'b', 'c'].map((name) => keys.filter((key) => home(key) === name).length);
    for (const count of counts) expect(count).toBeGreaterThan(70);
  });

  it('differs between kinds', () => {
    const other = (key: string): string =>
      homeOf(
        { kind: 'other', key },
        nodes.map((each) => ({ ...each, jobs: new Map([['other.add', false]]) })),
      );
    expect(keys.some((key) => other(key) !== home(key))).toBe(true);
  });

  it.each(['dialling', 'draining', 'closed'])('changes only for actors whose node is %s', (state) => {
    const left = [nodes[0], node('b', state), nodes[2]] as ActorHost[];
    for (const key of keys) {
      if (home(key) === 'b') expect(home(key, left)).not.toBe('b');
      else expect(home(key, left)).toBe(home(key));
    }
  });

  it('stays the same while its node has lost its link for a moment', () => {
    const suspect = nodes.map(({ name }) => node(name, 'suspect'));
    expect(keys.map((key) => home(key, suspect))).toEqual(keys.map((key) => home(key)));
  });

  it("has the actor's kind, if any node does", () => {
    const some = [node('a'), { ...node('b'), jobs: new Map() }];
    expect(new Set(keys.map((key) => home(key, some)))).toEqual(new Set(['a']));
  });

  it('is a node that joins an older cluster from its 60th second on, and one of those that begin together at once', () => {
    const born = (...ages: readonly number[]): ActorHost[] =>
      ages.map((age, i) => ({ ...node(`n${i}`), bornAt: 1_000_000 - age }));
    const homes = (...ages: readonly number[]): string[] =>
      [...new Set(keys.map((key) => homeOf({ kind: 'index', key }, born(...ages), 1_000_000)))].sort();
    expect(homes(600_000, 59_000)).toEqual(['n0']);
    expect(homes(600_000, 61_000)).toEqual(['n0', 'n1']);
    expect(homes(20_000, 1_000)).toEqual(['n0', 'n1']);
    expect(homes(1_000)).toEqual(['n0']);
  });

  it('is the one that it is pinned to', () => {
    expect(new Set(keys.map((key) => home(key, nodes, 'c')))).toEqual(new Set(['c']));
  });
});

describe('The handle of an actor', () => {
  it.each([
    ['', 'k', {}, /kind of an actor must be the name of its export; got ""/],
    ['index/shard', '7', {}, /kind of an actor must be the name of its export; got "index\/shard"/],
    ['index', '', {}, /key of an actor must be a string; got ""/],
    ['index', 'k'.repeat(513), {}, /key of an actor may have at most 512 bytes; got 513/],
    ['index', 'k', { node: '' }, /node of an actor must be a node's name; got ""/],
  ])('is rejected for %j and %j', async (kind, key, options, says) => {
    const { cluster } = await up(['w1']);
    expect(() => cluster.actor(kind, key, options)).toThrow(says);
  });

  it('reports unknown options and unknown kinds', async () => {
    const { world, cluster } = await up(['w1']);
    const actor = cluster.actor('index', 'k');
    await expect(actor.call('add', 1, { shard: 1 } as object)).rejects.toThrow(/Unknown option "shard" for call/);
    expect(() => actor.stream('all', undefined, { limit: -1 })).toThrow(/limit must be a non-negative integer/);
    await expect(world.run(actor.call('add', 1))).rejects.toMatchObject({ code: 'unknown_job' });
  });

  it('lists the known handlers, or the known actors, for an unknown name', async () => {
    const scripts = (id: string): Record<string, Script> => ({
      ...jobsOf(id),
      'index.add': { steps: [] },
      'index.all': { steps: [] },
      'index.$remind': { steps: [] },
    });
    const { world, cluster } = await up(['w1'], { scripts });
    await expect(world.run(cluster.actor('index', 'k').call('put', 1))).rejects.toThrow(
      /^The actor "index" has no handler "put"; its handlers: add, all\./,
    );
    const { down } = cluster.actor('indx', 'k').monitor();
    expect(await world.run(down)).toMatchObject({
      reason: 'none',
      cause: expect.stringMatching(/^Unknown actor "indx"; the node's actors: index\./) as string,
    });
  });
});
