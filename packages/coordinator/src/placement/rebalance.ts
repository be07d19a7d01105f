// Plans a new shard map for a changed set of nodes: `rebalance`. even-out.ts computes the assignment; this file checks
// the input, keeps replicas in different zones, and lists the moves.
import type { Rules } from '@muster/base';
import { aText, badOptions, checkOptions, ClusterError } from '@muster/base';
import { evenOut } from './even-out.ts';
import type { Ring, RingNode } from './ring.ts';
import { checkedMapOf, checkSpread, overlaps, someNodes } from './ring.ts';
import type { Shard, ShardMap } from './shard-map.ts';
import { checkShard } from './shard-map.ts';

/** How to get from one shard map to the next. It is plain data. */
export interface MovePlan<Given extends ShardMap = ShardMap> {
  readonly from: Given;
  /** The next version; without moves, the same. */
  readonly map: Given;
  /** The replicas that change their node. Their data is read from any node that has it. */
  readonly moves: readonly { readonly shard: number | string; readonly from: string; readonly to: string }[];
}

export interface RebalanceOptions {
  /** Spreads the replicas of a shard over nodes with different values of this label. Default: that of the map, or `zone` if nodes have it. */
  readonly spread?: string;
  /** Nodes whose data is gone. They get no replicas, and a shard that only they have is an error. */
  readonly lost?: readonly string[];
}

const rules: Rules<RebalanceOptions> = {
  spread: aText,
  lost: { holds: (value) => Array.isArray(value) && value.every(aText.holds), is: 'a list of names' },
};

/**
 * Plans where the replicas go if exactly these nodes shall have them. Each shard keeps its number of replicas, and spreads them over zones as
 * far as possible. Within that, the nodes get as equal numbers as possible, with the fewest moves. The same input gives the same plan.
 * @example
 * const plan = rebalance(await cluster.followShards(), ['a', 'b', 'c', 'd']);
 * @throws ClusterError `bad_options`; `incomplete` for a shard whose replicas are all lost
 */
export function rebalance<Given extends ShardMap>(
  map: Given,
  nodes: readonly (string | RingNode)[],
  options: RebalanceOptions = {},
): MovePlan<Given> {
  checkOptions(options, rules, { of: 'rebalance' });
  checkOptions({ nodes: nodes ?? null }, { nodes: someNodes }, { of: 'rebalance' });
  const from = movable(map) as Given;
  const { spread = from.spread, lost = [] } = options;
  const bare = nodes.filter((node) => typeof node === 'string').filter((name) => !lost.includes(name));
  const staying = nodes
    .map((node) => (typeof node === 'string' ? { name: node } : node))
    .filter(({ name }) => !lost.includes(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const names = staying.map(({ name }) => name);
  if (spread !== undefined && (options.spread !== undefined || bare.length === 0)) checkSpread(spread, staying);
  check(from, names, lost);
  const places = new Map(names.map((name, i) => [name, i]));
  const chosen = evenOut(
    from.shards.map((shard) => ({
      replicas: shard.nodes.length,
      at: shard.nodes.flatMap((name) => places.get(name) ?? []),
    })),
    spread !== options.spread && bare.length === names.length
      ? likelyZones(from, names)
      : staying.map(({ labels }: RingNode) => labels?.[spread ?? 'zone']),
  );
  const shards = from.shards.map((shard, i) =>
    placed(
      shard,
      names.filter((_, node) => chosen[i]?.includes(node)),
    ),
  );
  if (spread !== options.spread)
    checkApart(
      from,
      shards.filter((shard) => shard.nodes.length < names.length),
      bare,
    );
  const moves = from.shards.flatMap(({ id, nodes: before }, i) =>
    before.flatMap((name, k) => {
      const to = shards[i]?.nodes[k] ?? name;
      return to === name ? [] : { shard: id, from: name, to };
    }),
  );
  const next = { ...from, version: from.version + 1, ...(spread !== undefined && { spread }), shards };
  return { from, map: moves.length === 0 ? from : next, moves };
}

/** Checks a map whose replicas are to move. @throws ClusterError `bad_options` */
export function movable(given: ShardMap): ShardMap {
  const map = checkedMapOf(given);
  if (map.shards.length === 0) throw badOptions('The shard map has no shards.');
  if (map.hash !== undefined && overlaps(map as Ring))
    throw badOptions(
      'Shards of the ring overlap, so they may share their data; finish the split before replicas move.',
    );
  return map;
}

/** A new node takes the place of the one that it replaces. */
function placed(shard: Shard, chosen: readonly string[]): Shard {
  const fresh = chosen.filter((name) => !shard.nodes.includes(name));
  return { ...shard, nodes: shard.nodes.map((name) => (chosen.includes(name) ? name : (fresh.shift() as string))) };
}

const pairsOf = ({ nodes }: Shard): string[] =>
  nodes.flatMap((a) => nodes.flatMap((b) => (a === b ? [] : `${a},${b}`)));

/** Guesses zones for nodes without labels: nodes that the map has never put together may share one. */
function likelyZones(from: ShardMap, names: readonly string[]): string[] {
  const known = new Set(from.shards.flatMap(pairsOf));
  const zones: string[][] = [];
  return names.map((name) => {
    const found = zones.findIndex((zone) => zone.every((other) => !known.has(`${name},${other}`)));
    const at = found < 0 ? zones.length : found;
    (zones[at] ??= []).push(name);
    return String(at);
  });
}

/**
 * Throws if the plan may put replicas in one zone. Nodes without labels are known to be apart only if the map has put
 * them together before. `planned`: the shards that had a choice.
 */
function checkApart(from: ShardMap, planned: readonly Shard[], bare: readonly string[]): void {
  const known = new Set(from.shards.flatMap(pairsOf));
  const groups = distinctGroups(from.shards);
  for (const shard of planned) {
    const name = shard.nodes.find((node) => bare.includes(node));
    if (name === undefined || shard.nodes.length === 1 || groups.has(groupOf(shard))) continue;
    if (pairsOf(shard).every((pair) => known.has(pair)) && !mayLackZone([...groups.values()], shard)) continue;
    throw badOptions(
      `The map spreads its replicas by the label "${from.spread}", but node ${name} is only a name; pass nodes with their labels, as cluster.nodes() lists them.`,
    );
  }
}

const groupOf = ({ nodes }: Shard): string => nodes.toSorted().join();

const distinctGroups = (shards: readonly Shard[]): Map<string, readonly string[]> =>
  new Map(shards.map((shard) => [groupOf(shard), shard.nodes]));

/** With more other nodes than this, there are too many possible zones to try. */
const maxOthers = 12;

/**
 * With fewer zones than replicas, a map also pairs nodes of one zone, and each of its groups has every zone. Returns whether some of
 * the nodes that this shard lacks could be such a zone.
 */
function mayLackZone(groups: readonly (readonly string[])[], { nodes }: Shard): boolean {
  const others = [...new Set(groups.flat())].filter((node) => !nodes.includes(node));
  if (others.length > maxOthers) return true;
  const bits = groups.map((group) => group.map((node) => (others.includes(node) ? 2 ** others.indexOf(node) : 0)));
  for (let zone = 1; zone < 2 ** others.length; zone += 1)
    if (bits.every((group) => group.some((bit) => bit & zone) && group.some((bit) => !(bit & zone)))) return true;
  return false;
}

function check({ shards }: ShardMap, names: readonly string[], lost: readonly string[]): void {
  const twice = names.find((name, i) => name === names[i - 1]);
  if (twice !== undefined) throw badOptions(`nodes lists ${twice} twice.`);
  for (const { id, nodes } of shards) {
    if (nodes.every((name) => lost.includes(name))) throw noReplica(id, `its nodes are lost: ${nodes.join(', ')}`);
    if (nodes.length > names.length)
      throw badOptions(
        `Shard ${id} has ${nodes.length} replicas, but only ${names.length} nodes are left; add a node.`,
      );
  }
  checkShard({ id: shards[0]?.id ?? 0, nodes: names });
}

export function noReplica(shard: number | string, why: string): ClusterError {
  const todo = 'Bring a node back, or load the shard again and name it in the option `loaded` of moveShards';
  return new ClusterError('incomplete', `No replica of shard ${shard} is left to copy; ${why}. ${todo}.`, { shard });
}
