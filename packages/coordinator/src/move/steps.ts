// Plans a shard move without I/O: compares the target map with what the nodes hold, and returns the copies, adoptions
// and drops that are left.
import { isDeepStrictEqual } from 'node:util';
import { ClusterError } from '@muster/base';
import { shardKey } from '@muster/rexi';
import type { MovePlan } from '../placement/rebalance.ts';
import { noReplica } from '../placement/rebalance.ts';
import type { Shard, ShardMap } from '../placement/shard-map.ts';

/** The holdings of a locked node. */
export interface Stock {
  readonly held: readonly string[] | undefined;
  readonly stale: readonly string[];
  readonly guardsWrites?: boolean;
}

export interface Copy {
  readonly shard: Shard;
  readonly node: string;
  /** The nodes with a whole replica. */
  readonly sources: readonly string[];
}

/** The steps for one node. */
export interface NodeSteps {
  readonly node: string;
  /** Replicas that users have loaded, and that it does not know of yet. */
  readonly adopt: readonly string[];
  /** Shards that the map no longer has. They were split, so their data stays. */
  readonly forget: readonly string[];
  readonly drop: readonly Shard[];
}

export interface Situation {
  readonly plan: Pick<MovePlan, 'from' | 'map'>;
  /** The newest map of the claimed nodes. */
  readonly stored: ShardMap | undefined;
  /** The map that the mover's own requests use. */
  readonly used: ShardMap;
  readonly stocks: ReadonlyMap<string, Stock>;
  readonly loaded: readonly (number | string)[];
}

/**
 * Computes the steps that are left until the nodes match the plan's map, without I/O. It follows from what the nodes have, so a mover records no progress of its own.
 * @throws ClusterError `bad_options` for an outdated plan, `incomplete` for a shard without a whole replica
 */
export function stepsOf(situation: Situation): { readonly copies: Copy[]; readonly nodes: NodeSteps[] } {
  const { plan, stocks } = situation;
  checkCurrent(situation);
  const keys = new Set(plan.map.shards.map(keyOf));
  const whole = new Map<string, ReadonlySet<string>>();
  const nodes = [...stocks].map(([node, { held = [], stale }]): NodeSteps => {
    const adopt = adopted(node, situation).map(keyOf);
    whole.set(node, new Set([...held, ...adopt]));
    const known = new Set([...held, ...adopt, ...stale]);
    const drop = plan.map.shards.filter((shard) => known.has(keyOf(shard)) && !shard.nodes.includes(node));
    return { node, adopt, drop, forget: [...known].filter((key) => !keys.has(key)) };
  });
  const isWritten = [...stocks.values()].some(({ guardsWrites }) => guardsWrites === true);
  const current = currentNodes(plan.from, situation.stored);
  const copies = plan.map.shards.flatMap((shard) => {
    const holders = [...whole].flatMap(([node, held]) => (held.has(keyOf(shard)) ? node : []));
    // A replica outside the current map has missed the writes since it was made.
    const mayLag = isWritten && !situation.loaded.includes(shard.id);
    const sources = mayLag ? holders.filter((node) => current.get(keyOf(shard))?.includes(node)) : holders;
    if (sources.length === 0) throw noReplica(shard.id, 'no node that is up has a whole one');
    // A write may have reached only the replica that will be dropped, so that is the one to copy.
    const leaving = mayLag ? sources.filter((node) => !shard.nodes.includes(node)) : [];
    return shard.nodes
      .filter((node) => !sources.includes(node))
      .map((node, i) => ({ shard, node, sources: i < leaving.length ? leaving.slice(i, i + 1) : sources }));
  });
  return { copies, nodes };
}

/** The nodes to which requests for each shard go before the switch. */
function currentNodes(from: ShardMap, stored: ShardMap | undefined): Map<string, readonly string[]> {
  return new Map([...from.shards, ...(stored?.shards ?? [])].map((shard) => [keyOf(shard), shard.nodes]));
}

export function keyOf({ id }: Shard): string {
  return shardKey(id);
}

/**
 * The replicas that a node is taken to hold without a copy. The plan is believed only for shards that the stored map
 * does not know. For the others, a node that has lost its disk must not count.
 */
function adopted(node: string, { plan, stored, used, stocks, loaded }: Situation): Shard[] {
  const [held, stale] = [new Set(stocks.get(node)?.held), new Set(stocks.get(node)?.stale)];
  const known = new Set(stored?.shards.map(keyOf));
  const isPiece = (piece: Shard): boolean =>
    stored?.hash === undefined || stored.shards.some((shard) => held.has(keyOf(shard)) && contains(shard, piece));
  const isNew = (shard: Shard): boolean => !known.has(keyOf(shard)) && !stale.has(keyOf(shard)) && isPiece(shard);
  // If the first move splits a shard, services still ask for it until the switch.
  const planned = new Set(plan.map.shards.map(keyOf));
  const replaced = stored === undefined ? used.shards.filter((shard) => !planned.has(keyOf(shard))) : [];
  return [
    ...[...plan.from.shards, ...replaced].filter((shard) => shard.nodes.includes(node) && isNew(shard)),
    ...plan.map.shards.filter((shard) => shard.nodes.includes(node) && loaded.includes(shard.id)),
  ];
}

function contains(shard: Shard, piece: Shard): boolean {
  const [[first, last], [from, to]] = [shard.range, piece.range] as [[number, number], [number, number]];
  return first <= from && to <= last;
}

function checkCurrent({ plan: { from, map }, stored }: Situation): void {
  if (stored === undefined || isSame(stored, map) || isSame(stored, from)) return;
  if (from.version <= stored.version) {
    const what = `The plan begins with a shard map of version ${from.version}, but the nodes have another, of version ${stored.version}`;
    throw new ClusterError('bad_options', `${what}. Plan again with the map of cluster.followShards().`, {
      detail: 'outdated',
    });
  }
  const ranges = new Map(stored.shards.map(({ id, range }) => [id, range]));
  const changed = map.shards.find(({ id, range }) => ranges.has(id) && !isDeepStrictEqual(ranges.get(id), range));
  if (changed !== undefined)
    throw new ClusterError('bad_options', `Shard ${changed.id} has another range in the stored map; give it a new id.`);
}

function isSame(one: ShardMap, other: ShardMap): boolean {
  const essence = ({ version, shards }: ShardMap): unknown => [
    version,
    shards.map(({ id, nodes, range }) => [id, nodes, range]),
  ];
  return isDeepStrictEqual(essence(one), essence(other));
}
