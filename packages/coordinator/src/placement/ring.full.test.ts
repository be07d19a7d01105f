import fc from 'fast-check';
import { placeOf, rendezvous, ringSize } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { moveCopy, splitShard } from './change-ring.ts';
import type { Ring } from './ring.ts';
import { checkedRing, ring, shardAt, shardOf, sharesOf } from './ring.ts';
import type { ShardMap } from './shard-map.ts';

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`);
const refused = (what: RegExp): unknown =>
  expect.objectContaining({ code: 'bad_options', message: expect.stringMatching(what) as unknown });

describe('The hash of a key', () => {
  it.each([
    ['', 0xe3b0c442],
    ['abc', 0xba7816bf],
    ['Zürich', 0x4251685e],
  ])('of %j is %d, from the SHA-256 of its UTF-8 bytes', (key, place) => {
    expect([placeOf(key), placeOf(Buffer.from(key))]).toEqual([place, place]);
  });

  it.each([42, 42n, undefined])('is refused for %s, which is no string', (key) => {
    const error = refused(/must be a string or bytes; got (42|undefined)/);
    expect(() => placeOf(key as never)).toThrow(error);
    expect(() => shardOf(ring({ shards: 2, nodes: ['a'] }), key as never)).toThrow(error);
  });

  it('is evenly distributed over the ring', () => {
    const keys = Array.from({ length: 100_000 }, (_, i) => placeOf(`user-${i}`));
    const counts = Array.from({ length: 100 }, () => 0);
    for (const place of keys) {
      const hundredth = Math.floor((place / ringSize) * 100);
      counts[hundredth] = (counts[hundredth] ?? 0) + 1;
    }
    expect(Math.min(...counts)).toBeGreaterThan(850);
    expect(Math.max(...counts)).toBeLessThan(1_150);
  });
});

describe('Rendezvous hashing', () => {
  it('moves only the keys of a removed node, and only to remaining nodes', () => {
    const keys = Array.from({ length: 2_000 }, (_, i) => `k${i}`);
    const before = keys.map((key) => rendezvous(names(5), key)[0]);
    const after = keys.map((key) => rendezvous(['n4', 'n0', 'n2', 'n1'], key)[0]);
    const moved = before.filter((name, i) => name !== after[i]);
    expect(new Set(moved)).toEqual(new Set(['n3']));
    expect(moved.length).toBeGreaterThan(300);
  });
});

describe('A ring', () => {
  it('covers each hash once, and puts the replicas of a shard on different nodes', () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 64 }), fc.integer({ min: 1, max: 9 }), fc.nat(8), (shards, nodes, more) => {
        const replicas = 1 + (more % nodes);
        const made = ring({ shards, replicas, nodes: names(nodes) });
        expect(checkedRing(JSON.parse(JSON.stringify(made)) as ShardMap)).toEqual(made);
        expect(made.shards.every((shard) => new Set(shard.nodes).size === replicas)).toBe(true);
        const copies = sharesOf(made).map((share) => share.copies);
        expect(Math.max(...copies) - (copies.length < nodes ? 0 : Math.min(...copies))).toBeLessThanOrEqual(1);
      }),
      { numRuns: 300 },
    );
  });

  it('does not depend on the order of its nodes', () => {
    const [some, others] = [names(7), names(7).toReversed()];
    expect(ring({ shards: 32, replicas: 3, nodes: some })).toEqual(ring({ shards: 32, replicas: 3, nodes: others }));
  });

  it('is rejected if no node has the label to spread replicas by', () => {
    const labelled = names(2).map((name) => ({ name, labels: { zone: name } }));
    const made = (nodes: Parameters<typeof ring>[0]['nodes']) => () => ring({ shards: 2, nodes, spread: 'rack' });
    expect(made(labelled)).toThrow(refused(/spread names the label "rack", but no node has it; their labels: zone\./));
    expect(made(names(2))).toThrow(refused(/; they have no labels\./));
  });

  it('spreads the replicas of a shard over as many zones as possible', () => {
    const nodes = names(9).map((name, i) => ({ name, labels: { zone: `z${i % 3}` } }));
    const zones = new Map(nodes.map(({ name, labels }) => [name, labels.zone]));
    const spreadOf = (replicas: number): number[] =>
      ring({ shards: 64, replicas, nodes, spread: 'zone' }).shards.map(
        (shard) => new Set(shard.nodes.map((name) => zones.get(name))).size,
      );
    expect(new Set(spreadOf(2))).toEqual(new Set([2]));
    expect(new Set(spreadOf(3))).toEqual(new Set([3]));
    expect(new Set(spreadOf(5))).toEqual(new Set([3]));
  });

  it('accepts overrides for the nodes of a shard', () => {
    const made = ring({ shards: 2, nodes: names(2), overrides: { '80000000-ffffffff': ['far', 'n1'] } });
    expect(made.shards.map(({ id, nodes }) => [id, nodes.length])).toEqual([
      ['00000000-7fffffff', 1],
      ['80000000-ffffffff', 2],
    ]);
    expect(made.shards[1]?.nodes).toEqual(['far', 'n1']);
  });

  it('finds the same shard for a hash as a linear search, also at the ends of ranges', () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 500 }), fc.nat(499), fc.string(), (shards, i, key) => {
        const made = ring({ shards, nodes: ['a'] });
        const slow = (place: number): unknown =>
          made.shards.find(({ range: [first, last] }) => first <= place && place <= last);
        for (const place of [...(made.shards[i % shards]?.range ?? []), placeOf(key)])
          expect(shardAt(made, place)).toBe(slow(place));
        expect(shardOf(made, key)).toBe(slow(placeOf(key)));
      }),
    );
  });

  it.each<[string, Partial<Parameters<typeof ring>[0]>, RegExp]>([
    ['no shard', { shards: 0 }, /shards must be an integer from 1 to 4096; got 0/],
    ['a duplicate node', { nodes: ['a', 'a'] }, /node a twice/],
    ['more replicas than nodes', { replicas: 3 }, /replicas must be an integer from 1 to 2/],
    [
      'an override for an unknown shard',
      { overrides: { x: ['a'] } },
      /unknown shard x; the shards: 00000000-7fffffff, 8/,
    ],
    [
      'an override without nodes',
      { overrides: { '80000000-ffffffff': [] } },
      /Shard 80000000-ffffffff .* has no nodes/,
    ],
    ['an override with a duplicate node', { overrides: { '80000000-ffffffff': ['a', 'a'] } }, /node a twice/],
    ['a typo', { replica: 2 } as object, /Unknown option "replica" for ring; did you mean "replicas"/],
    ['a string as nodes', { nodes: 'ab' as never }, /nodes must be a list of names/],
    ['nodes without names', { nodes: [{ id: 'a' }] as never }, /nodes must be a list of names/],
  ])('refuses %s', (_, options, sentence) => {
    expect(() => ring({ shards: 2, nodes: ['a', 'b'], ...options })).toThrow(refused(sentence));
  });
});

describe('A ring from data', () => {
  const made = ring({ shards: 4, nodes: ['a'] });
  const [a, b, c, d] = made.shards as [Ring['shards'][0], Ring['shards'][0], Ring['shards'][0], Ring['shards'][0]];

  it.each<[string, Partial<Ring>, RegExp]>([
    ['a gap', { shards: [a, c, d] }, /a gap: no shard holds 40000000-7fffffff\.$/],
    ['a gap at its beginning', { shards: [b, c, d] }, /a gap: no shard holds 00000000-3fffffff\.$/],
    ['a gap at its end', { shards: [a, b, c] }, /a gap: no shard holds c0000000-ffffffff\.$/],
    [
      'shards that all overlap the next one',
      { shards: [a, b, { ...c, range: [0x7fffffff, 0xffffffff] }] },
      /holds 7fffffff-7fffffff twice, once in shard 80000000-bfffffff; shards may overlap only if/,
    ],
    [
      'one hash in two shards',
      { shards: [a, { ...b, range: [0x3fffffff, 0x7fffffff] }, c, d] },
      /holds 3fffffff-3fffffff twice/,
    ],
    ['an invalid range', { shards: [a, b, c, { ...d, range: [9, 1] }] }, /first and last hash.*got \[9,1\]/],
    ['another hash function', { hash: 'md5' as 'sha256-32' }, /'sha256-32'; got "md5"/],
  ])('is rejected with %s', (_, change, sentence) => {
    expect(() => checkedRing({ ...made, ...change })).toThrow(refused(sentence));
  });

  it('may have overlapping shards if some of them cover each hash once, and a key belongs to the smaller one', () => {
    const whole = { ...a, id: 'whole', range: [0, 0x7fffffff] as const };
    const split = checkedRing({ ...made, shards: [a, b, c, d, whole] });
    expect(split.shards).toEqual([whole, a, b, c, d]);
    expect([0, 0x40000000, 0x7fffffff, 0x80000000].map((place) => shardAt(split, place))).toEqual([a, b, b, c]);
    const piece = { ...a, id: 'piece', range: [5, 9] as const };
    const one = checkedRing({ ...made, shards: [piece, whole, c, d] });
    expect([4, 5, 9, 10].map((place) => shardAt(one, place).id)).toEqual(['whole', 'piece', 'piece', 'whole']);
    for (const key of names(50))
      expect(shardOf({ ...split, shards: split.shards.toReversed() }, key)).toEqual(shardOf(made, key));
  });

  it('may list its shards in any order', () => {
    const mixed = { ...made, shards: [d, a, c, b] };
    expect(checkedRing(mixed).shards).toEqual([a, b, c, d]);
    for (const key of names(50)) expect(shardOf(mixed, key)).toEqual(shardOf(made, key));
    const gone = shardOf(made, 'n0');
    const rest = mixed.shards.filter(({ id }) => id !== gone.id);
    expect(() => shardOf({ ...made, shards: rest }, 'n0')).toThrow(refused(/is no ring, or has a gap/));
  });
});

describe('A changed ring', () => {
  const made = ring({ shards: 2, replicas: 2, nodes: names(4) });

  it('splits a shard at its nodes, as the next version', () => {
    const next = splitShard(made, '00000000-7fffffff', 3);
    expect(checkedRing(next)).toEqual(next);
    expect([next.version, next.shards.length]).toEqual([2, 4]);
    expect(next.shards.slice(0, 3).every(({ nodes }) => nodes === made.shards[0]?.nodes)).toBe(true);
  });

  it('moves one replica, as the next version', () => {
    const [{ id, nodes } = { id: '', nodes: [] }] = made.shards;
    const [from = '', stays = ''] = nodes;
    const next = moveCopy(made, id, from, 'new');
    expect([next.version, next.shards[0]?.nodes, made.shards[0]?.nodes]).toEqual([2, ['new', stays], nodes]);
    expect(() => moveCopy(made, id, 'nobody', 'new')).toThrow(refused(/has no replica at nobody/));
    expect(() => moveCopy(made, id, from, stays)).toThrow(refused(/already has a replica at/));
    expect(() => moveCopy(made, 'x', from, 'new')).toThrow(refused(/Unknown shard x/));
    expect(() => moveCopy(made, id, from, '')).toThrow(refused(/invalid node name: ""/));
  });

  it('rejects more parts than hashes', () => {
    expect(() => splitShard(made, made.shards[0]?.id ?? '', 1)).toThrow(
      refused(/parts must be an integer from 2 to 2147483648 for .*; got 1/),
    );
  });
});
