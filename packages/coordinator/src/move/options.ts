// The options of a shard move, and their validation.
import type { Rules } from '@muster/base';
import { aFunction, anInteger, aSwitch, aText, badOptions, checkOptions, ClusterError, isObject } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { maxListed, shardPartOf } from '@muster/rexi';
import { packMap } from '../hub/map-follower.ts';
import type { MovePlan } from '../placement/rebalance.ts';
import { movable } from '../placement/rebalance.ts';
import { keyOf } from './steps.ts';

/** The names of your jobs, which find their shard in `ctx.shard`, and how the move runs. */
export interface MoveOptions {
  /** A generator that yields the data of a replica. */
  readonly export: string;
  /** Gets `{ rows, last }`, one call after the other. The last call has no rows; when it returns, the replica must be durable. */
  readonly import: string;
  /** Removes a replica, also half of one or none. It runs before each import too. */
  readonly drop: string;
  /**
   * A function that sums up a replica as your queries see it, e.g. by counts and a checksum. It runs at the source and at the copy, and the
   * move fails with `incomplete` if the values differ. Default: the copy is exported, and must have rows if the source has.
   * If any job declares `writes`, that export must not be smaller than the source's.
   */
  readonly check?: string;
  /** How many replicas are copied at a time. Default: 2. */
  readonly concurrency?: number;
  /** Shards that you have loaded yourself at all their nodes of the new map. They are not copied. */
  readonly loaded?: readonly (number | string)[];
  /**
   * Accepts a copy of a PostgreSQL database without the settings and rights that the new node may not set. The last call of the import gets
   * it as a field. Default: such a move fails before it switches, with the SQL that was refused.
   */
  readonly allowLostSettings?: boolean;
  readonly onProgress?: (progress: MoveProgress) => void;
  readonly signal?: AbortSignal;
}

/** How far `moveShards` has come. */
export interface MoveProgress {
  /** `wait`: for another mover, for services to learn of a split, or for jobs that still read a retired replica or write to a moving one at `node`. */
  readonly step: 'wait' | 'copy' | 'switch' | 'drop';
  readonly shard?: number | string;
  readonly node?: string;
  /** How many rows of this copy were imported. */
  readonly rows?: number;
  /** Copies and drops of this call. */
  readonly done: number;
  readonly total: number;
}

export interface MoveResult {
  readonly copied: number;
  readonly dropped: number;
  /** Nodes that were away. Their old replicas stay until a later call reaches them. */
  readonly left: readonly string[];
}

const rules: Rules<MoveOptions> = {
  export: aText,
  import: aText,
  drop: aText,
  check: aText,
  concurrency: anInteger(1, 64),
  loaded: { holds: Array.isArray, is: 'a list of shard ids' },
  allowLostSettings: aSwitch,
  onProgress: aFunction,
  signal: { holds: (value) => value instanceof AbortSignal, is: 'an AbortSignal' },
};

/** The size that a request to a node can carry. */
const maxBytes = 250_000;
const maxKey = 1_024;

/** Returns the checked maps of the plan. @throws ClusterError `bad_options`, `limit` */
export function checkMove(plan: MovePlan, options: MoveOptions, codec: ValueCodec): Pick<MovePlan, 'from' | 'map'> {
  checkOptions(options, rules, { of: 'moveShards' });
  const lacking = (['export', 'import', 'drop'] as const).find((name) => options[name] === undefined);
  if (lacking !== undefined) throw badOptions(`moveShards needs the option ${lacking}: the name of a job.`);
  if (!isObject(plan) || !isObject(plan.from) || !isObject(plan.map))
    throw badOptions('moveShards needs a plan with the maps `from` and `map`, as rebalance returns it.');
  const [from, map] = [movable(plan.from), movable(plan.map)];
  const keys = map.shards.map(keyOf);
  if (from.shards.map(keyOf).sort().join() !== keys.toSorted().join())
    throw badOptions('Both maps of a plan must have the same shards; split shards before you plan.');
  const unknown = options.loaded?.find((id) => !map.shards.some((shard) => shard.id === id));
  if (unknown !== undefined) throw badOptions(`loaded names the unknown shard ${unknown}.`);
  const odd = map.shards.find(
    ({ id }, i) => shardPartOf(codec.pack({ id }))?.key !== keys[i] || String(keys[i]).length > maxKey,
  );
  if (odd !== undefined)
    throw badOptions(`The id of shard ${keyOf(odd).slice(0, 60)} is too long, or no well-formed text.`);
  const bytes = Math.max(packMap(map, codec).length, codec.pack(keys).length);
  if (keys.length > maxListed || bytes > maxBytes) {
    const text = `Nodes keep a map of at most ${maxListed} shards and ${maxBytes} bytes; got ${keys.length} and ${bytes}.`;
    throw new ClusterError('limit', text);
  }
  return { from, map };
}
