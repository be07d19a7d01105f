// Derives the next version of a hash ring: splits a shard, or moves one of its replicas.
import { anInteger, badOptions } from '@muster/base';
import type { Ring, RingShard } from './ring.ts';
import { idOf } from './ring.ts';
import { checkShard } from './shard-map.ts';

/**
 * Splits a shard into pieces of equal size at its current nodes, and returns the next version of the ring. Running
 * requests keep the old ring.
 * @throws ClusterError `bad_options` for an unknown shard, or for more pieces than hashes.
 */
export function splitShard(ring: Ring, id: string, parts = 2): Ring {
  const shard = find(ring, id);
  const [first, last] = shard.range;
  const size = last - first + 1;
  if (!anInteger(2, size).holds(parts))
    throw badOptions(`parts must be an integer from 2 to ${size} for shard ${id}; got ${parts}.`);
  const cut = (i: number): number => first + Math.floor((i * size) / parts);
  const pieces = Array.from({ length: parts }, (_, i): RingShard => {
    const range = [cut(i), cut(i + 1) - 1] as const;
    return { id: idOf(range), range, nodes: shard.nodes };
  });
  return replaced(ring, shard, pieces);
}

/**
 * Moves one replica of a shard to another node, and returns the next version of the ring. Copy the shard's data there
 * first.
 * @throws ClusterError `bad_options` if the shard is unknown, not at `from`, or already at `to`.
 */
export function moveCopy(ring: Ring, id: string, from: string, to: string): Ring {
  const shard = find(ring, id);
  if (!shard.nodes.includes(from))
    throw badOptions(`Shard ${id} has no replica at ${from}; its nodes: ${shard.nodes.join(', ')}.`);
  if (shard.nodes.includes(to)) throw badOptions(`Shard ${id} already has a replica at ${to}.`);
  return replaced(ring, shard, [{ ...shard, nodes: shard.nodes.map((name) => (name === from ? to : name)) }]);
}

function find({ shards }: Ring, id: string): RingShard {
  const shard = shards.find((other) => other.id === id);
  if (shard === undefined) throw badOptions(`Unknown shard ${id} in the ring.`);
  return shard;
}

function replaced(ring: Ring, shard: RingShard, by: readonly RingShard[]): Ring {
  by.forEach(checkShard);
  return {
    ...ring,
    version: ring.version + 1,
    shards: ring.shards.flatMap((other) => (other === shard ? by : [other])),
  };
}
