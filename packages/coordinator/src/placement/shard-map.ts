// The types of a shard map, and the validation of a shard.
import { badOptions, isObject, shown } from '@muster/base';
import { isId } from '@muster/rexi';

/**
 * A shard and the nodes that have a replica of it.
 * @example
 * const shards = [{ id: 0, nodes: ['a', 'b'] }, { id: 1, nodes: ['b', 'c'] }];
 */
export interface Shard {
  readonly id: number | string;
  /** Names of nodes, as `muster-worker --id` gives them. */
  readonly nodes: readonly string[];
  /** Any two serializable values. Jobs get them as `ctx.shard.range`. Outside a ring, Muster only finds the pieces of a split shard by them; null is an open end. */
  readonly range?: readonly [unknown, unknown];
}

/** Where the shards are: plain data. */
export interface ShardMap {
  /** Higher for a newer map; `reshard` rejects an older one. */
  readonly version: number;
  /** Set by `ring`: the ranges are hashes of keys and cover all of them, so requests can name a `key`. */
  readonly hash?: 'sha256-32';
  /** Set by `ring`: the label over which replicas are spread. `rebalance` keeps to it. */
  readonly spread?: string;
  readonly shards: readonly Shard[];
}

/** @throws ClusterError `bad_options` for a shard without an id, without nodes, or with invalid node names. */
export function checkShard(shard: Partial<Shard>): void {
  const { id, nodes, range } = isObject(shard) ? shard : ({} as Partial<Shard>);
  if (typeof id !== 'string' && typeof id !== 'number')
    throw badOptions(`The id of a shard must be a number or a string; got ${shown(id)}.`);
  if (!Array.isArray(nodes) || nodes.length === 0)
    throw badOptions(`Shard ${id} of the shard map has no nodes; list their names, e.g. nodes: ["a"].`);
  for (const [i, name] of (nodes as unknown[]).entries()) {
    if (typeof name !== 'string' || !isId(name))
      throw badOptions(`Shard ${id} of the shard map has an invalid node name: ${shown(name)}.`);
    if (nodes.indexOf(name) !== i) throw badOptions(`Shard ${id} of the shard map lists node ${name} twice.`);
  }
  if (range !== undefined && !(Array.isArray(range) && range.length === 2))
    throw badOptions(`The range of shard ${id} must be a pair like [0, 9], first and last; got ${shown(range)}.`);
}
