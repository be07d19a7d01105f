// Hash rings: shard maps whose shards own ranges of key hashes. Builds a ring, validates one, finds the shard of a key,
// and reports each node's share.
import type { Rule, Rules } from '@muster/base';
import {
  anInteger,
  anObject,
  anything,
  aText,
  badOptions,
  checkOptions,
  isInteger,
  isObject,
  shown,
  type ClusterError,
} from '@muster/base';
import { placeOf, rendezvous, ringSize } from '@muster/rexi';
import { fill, overlap } from '../cover/filling.ts';
import type { Shard, ShardMap } from './shard-map.ts';
import { checkShard } from './shard-map.ts';

/** A shard of a ring. It owns the hashes from the first to the last of its range, both included. */
export interface RingShard extends Shard {
  readonly id: string;
  readonly range: readonly [number, number];
}

/**
 * A shard map with a shard for every key. It is plain data: write it with `JSON.stringify`, and pass the result of
 * `JSON.parse` to `connect`.
 */
export interface Ring extends ShardMap {
  /** The hash function from keys to the ring: `placeOf`. It marks the map as a ring. */
  readonly hash: 'sha256-32';
  readonly shards: readonly RingShard[];
}

/** A node for a new ring. */
export interface RingNode {
  readonly name: string;
  /** Labels of the node, e.g. `{ zone: 'a' }`. */
  readonly labels?: Readonly<Record<string, string>>;
}

/** Options of `ring`. */
export interface RingOptions {
  /** Number of ranges of equal size, 1 to 4,096. */
  readonly shards: number;
  /** Number of replicas of each shard. Default 1. */
  readonly replicas?: number;
  readonly nodes: readonly (string | RingNode)[];
  /**
   * Spreads the replicas of a shard over nodes with different values of this label, as far as possible. Default: no
   * label. A label that no node has is rejected.
   */
  readonly spread?: string;
  /** Nodes for some shards, by shard id, instead of the calculated ones. */
  readonly overrides?: Readonly<Record<string, readonly string[]>>;
}

const maxShards = 4_096;

export const someNodes: Rule = {
  holds: (value) => Array.isArray(value) && value.every((node) => aText.holds(isObject(node) ? nameOf(node) : node)),
  is: 'a list of names, or of nodes like { name: "a", labels: { zone: "north" } }',
};

/** `check` validates the counts. */
const rules: Rules<RingOptions> = {
  shards: anything,
  replicas: anything,
  nodes: someNodes,
  spread: aText,
  overrides: anObject,
};

/**
 * Divides all keys into equal shards, and spreads their replicas evenly over the nodes. The same options always give the same ring.
 * @example
 * const shards = ring({ shards: 8, replicas: 2, nodes: cluster.nodes(), spread: 'zone' });
 * @throws ClusterError `bad_options`
 */
export function ring(options: RingOptions): Ring {
  checkOptions(options, rules, { of: 'ring' });
  const { shards: count, replicas = 1, spread, overrides = {} } = options;
  const nodes = (options.nodes ?? []).map((node) => (typeof node === 'string' ? { name: node } : node));
  check({ count, replicas, nodes });
  if (spread !== undefined) checkSpread(spread, nodes);
  const ranges = Array.from({ length: count }, (_, i) => rangeAt(i, count));
  const ids = new Set(ranges.map(idOf));
  const stranger = Object.keys(overrides).find((id) => !ids.has(id));
  if (stranger !== undefined)
    throw badOptions(`overrides names the unknown shard ${stranger}; the shards: ${[...ids].join(', ')}.`);
  const load = new Map(nodes.map(({ name }) => [name, 0]));
  const shards = ranges.map((range): RingShard => {
    const id = idOf(range);
    const chosen = overrides[id] ?? choose({ id, replicas, nodes, spread, load });
    checkShard({ id, nodes: chosen });
    for (const name of chosen) load.set(name, (load.get(name) ?? 0) + 1);
    return { id, range, nodes: [...chosen] };
  });
  return { version: 1, hash: 'sha256-32', ...(spread !== undefined && { spread }), shards };
}

/**
 * Returns the shard of a key. The shards may be in any order.
 * @throws ClusterError `bad_options` if the key is no string or bytes, or the map is no ring or has a gap there.
 */
export function shardOf({ hash: algorithm, shards }: Ring, key: string | Uint8Array): RingShard {
  const hash = placeOf(key);
  let found: RingShard | undefined;
  for (const shard of algorithm === undefined ? [] : shards) {
    const [first, last] = shard.range;
    if (first > hash || hash > last) continue;
    const [from, to] = found?.range ?? [-1, 0];
    if (first > from || (first === from && last <= to)) found = shard;
  }
  if (found === undefined)
    throw badOptions(`No shard of the map holds the hash ${hash} of this key; the map is no ring, or has a gap.`);
  return found;
}

/**
 * Returns the shard for a hash in a checked ring. If shards overlap, the one that starts last wins, which is a piece of
 * a split shard.
 */
export function shardAt({ shards }: Ring, hash: number): RingShard {
  let [low, high] = [0, shards.length - 1];
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if ((shards[middle] as RingShard).range[0] > hash) high = middle - 1;
    else low = middle;
  }
  while (low > 0 && (shards[low] as RingShard).range[1] < hash) low -= 1;
  return shards[low] as RingShard;
}

/** Whether some shards hold the same hashes: during a split, or if replicas hold different ranges. */
export function overlaps({ shards }: Ring): boolean {
  return shards.some(({ range }, i) => i > 0 && overlap((shards[i - 1] as RingShard).range, range));
}

/** The default id of a range, e.g. `00000000-3fffffff`. */
export function idOf([first, last]: readonly [number, number]): string {
  return `${hex(first)}-${hex(last)}`;
}

/** @throws ClusterError `bad_options` for an invalid map, a repeated shard, or an invalid node name. */
export function checkedMapOf(map: ShardMap): ShardMap {
  if (!isObject(map) || !Array.isArray(map.shards))
    throw badOptions('shards must be a list like [{ id: 1, nodes: ["a"] }], or { version, shards } with such a list.');
  if (!isInteger(map.version, 0, Infinity))
    throw badOptions(
      `The version of a shard map must be a non-negative integer, higher than that of the previous map; got ${shown(map.version)}.`,
    );
  const ids = new Set<number | string>();
  for (const shard of map.shards) {
    checkShard(shard);
    if (ids.has(shard.id)) throw badOptions(`The shard map contains shard ${shard.id} twice.`);
    ids.add(shard.id);
  }
  return map.hash === undefined ? map : checkedRing(map);
}

/**
 * Checks a ring and sorts its shards by range, the longer one first. Shards may overlap if some of them cover each hash
 * exactly once.
 * @throws ClusterError `bad_options` that names the gap, the overlap or the invalid range.
 */
export function checkedRing(map: ShardMap): Ring {
  if (map.hash !== 'sha256-32')
    throw badOptions(`The hash of a ring must be 'sha256-32'; got ${JSON.stringify(map.hash)}.`);
  const shards = map.shards.map(checkedShard).sort((a, b) => a.range[0] - b.range[0] || b.range[1] - a.range[1]);
  const pieces = shards.map(({ range }) => ({ range, cost: 1 }));
  if (fill([0, ringSize - 1], pieces).left.length > 0) throw flawIn(shards);
  return { ...map, hash: map.hash, shards };
}

/** Describes why the shards do not cover each hash exactly once. */
function flawIn(shards: readonly RingShard[]): ClusterError {
  let next = 0;
  let twice: string | undefined;
  for (const { id, range } of shards) {
    const [first, last] = range;
    if (first > next) return badOptions(`The ring has a gap: no shard holds ${idOf([next, first - 1])}.`);
    if (first < next) twice ??= `${idOf([first, Math.min(next - 1, last)])} twice, once in shard ${id}`;
    next = Math.max(next, last + 1);
  }
  if (next < ringSize) return badOptions(`The ring has a gap: no shard holds ${idOf([next, ringSize - 1])}.`);
  return badOptions(`The ring holds ${twice}; shards may overlap only if some of them cover each hash exactly once.`);
}

function checkedShard(shard: Shard): RingShard {
  const { id, range } = shard;
  const [first, last] = range ?? [];
  if (typeof id !== 'string') throw badOptions(`The id of a ring's shard must be a string; got ${id}.`);
  if (isHash(first) && isHash(last) && first <= last) return { ...shard, id, range: [first, last] };
  throw badOptions(
    `The range of shard ${id} must be its first and last hash, e.g. [0, ${ringSize - 1}]; got ${JSON.stringify(range)}.`,
  );
}

function nameOf(node: Partial<RingNode>): unknown {
  return node.name;
}

function isHash(value: unknown): value is number {
  return isInteger(value, 0, ringSize - 1);
}

interface Choice {
  readonly id: string;
  readonly replicas: number;
  readonly nodes: readonly RingNode[];
  readonly spread: string | undefined;
  /** Number of replicas at each node so far. */
  readonly load: ReadonlyMap<string, number>;
}

/** Chooses one node after the other: first by label, then by the number of replicas, then by the rendezvous score. */
function choose({ id, replicas, nodes, spread, load }: Choice): string[] {
  const labelOf = ({ labels }: RingNode): string | undefined => (spread === undefined ? undefined : labels?.[spread]);
  const rank = new Map(
    rendezvous(
      nodes.map(({ name }) => name),
      id,
    ).map((name, i) => [name, i]),
  );
  const chosen: RingNode[] = [];
  const neighbours = (node: RingNode): number =>
    spread === undefined ? 0 : chosen.filter((other) => labelOf(other) === labelOf(node)).length;
  const order = (a: RingNode, b: RingNode): number =>
    neighbours(a) - neighbours(b) ||
    (load.get(a.name) ?? 0) - (load.get(b.name) ?? 0) ||
    (rank.get(a.name) ?? 0) - (rank.get(b.name) ?? 0);
  while (chosen.length < replicas) {
    const [best] = nodes.filter((node) => !chosen.includes(node)).sort(order);
    chosen.push(best as RingNode);
  }
  return chosen.map(({ name }) => name);
}

interface Wanted {
  readonly count: number;
  readonly replicas: number;
  readonly nodes: readonly RingNode[];
}

function check({ count, replicas, nodes }: Wanted): void {
  if (!anInteger(1, maxShards).holds(count))
    throw badOptions(`shards must be an integer from 1 to ${maxShards}; got ${count}.`);
  const twice = nodes.find(({ name }, i) => nodes.findIndex((other) => other.name === name) !== i);
  if (twice !== undefined) throw badOptions(`The ring lists node ${twice.name} twice.`);
  if (!anInteger(1, nodes.length).holds(replicas))
    throw badOptions(`replicas must be an integer from 1 to ${nodes.length} (the number of nodes); got ${replicas}.`);
}

/** Rejects a label that no node has, since all replicas could then silently end up close to each other. */
export function checkSpread(spread: string, nodes: readonly RingNode[]): void {
  const known = [...new Set(nodes.flatMap(({ labels = {} }) => Object.keys(labels)))].sort();
  if (known.includes(spread)) return;
  const there = known.length === 0 ? 'they have no labels' : `their labels: ${known.join(', ')}`;
  throw badOptions(`spread names the label "${spread}", but no node has it; ${there}.`);
}

/** The i-th of `count` ranges. Their sizes differ by at most one. */
function rangeAt(i: number, count: number): readonly [number, number] {
  return [Math.floor((i * ringSize) / count), Math.floor(((i + 1) * ringSize) / count) - 1];
}

function hex(hash: number): string {
  return hash.toString(16).padStart(8, '0');
}

/** A node's share of a ring. */
export interface NodeShare {
  readonly node: string;
  /** Number of shards with a replica at the node. */
  readonly copies: number;
  /** Number of shards that list the node first. */
  readonly first: number;
  /** Share of all hashes with a replica at the node, 0 to 1. */
  readonly share: number;
}

/** Lists the share of each node, the largest first. Shows how balanced a ring is. */
export function sharesOf({ shards }: Ring): NodeShare[] {
  const names = [...new Set(shards.flatMap(({ nodes }) => nodes))];
  return names
    .map((node): NodeShare => {
      const held = shards.filter(({ nodes }) => nodes.includes(node));
      const hashes = held.reduce((sum, { range: [first, last] }) => sum + last - first + 1, 0);
      return {
        node,
        copies: held.length,
        first: held.filter(({ nodes }) => nodes[0] === node).length,
        share: hashes / ringSize,
      };
    })
    .sort((a, b) => b.share - a.share || Number(a.node > b.node) - Number(a.node < b.node));
}
