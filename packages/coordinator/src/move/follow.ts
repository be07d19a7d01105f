import { ClusterError } from '@muster/base';
import type { Coordinator } from '../hub/coordinator.ts';
import type { ShardMap } from '../placement/shard-map.ts';

/** Without any map, a scatter would ask each node instead of each shard. So that is an error. */
export async function followShards(coordinator: Coordinator): Promise<ShardMap> {
  coordinator.current();
  await coordinator.keepAlive(() => coordinator.follower.read());
  const map = coordinator.follower.map ?? coordinator.placement.map;
  if (map.shards.length === 0) {
    const text = 'No node that is up has a stored shard map; pass `shards` to connect until moveShards has stored one.';
    throw new ClusterError('bad_options', text);
  }
  coordinator.follower.follow();
  return map;
}
