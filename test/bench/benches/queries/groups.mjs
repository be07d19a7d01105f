// @ts-check
import { compare } from '../../harness/compare.mjs';
import { startSide } from '../../harness/side.mjs';
import { startMuster } from '../../muster/cluster.mjs';

const shards = 2;

/** Two nodes with a shard each. The service reads every group. @param {{ rounds: number, quick: boolean }} options */
export async function run({ rounds, quick }) {
  const muster = await startMuster({ bench: 'groups', servers: shards });
  const map = await startSide({
    name: 'one process with a Map',
    module: new URL('../../yardsticks/one-map.mjs', import.meta.url).href,
    servers: 0,
    client: { shards },
  });
  const order = { groups: quick ? 200_000 : 10_000_000 };
  const name = 'queries/groups';
  // A small request starts the executors and compiles the code of both sides.
  for (const side of [muster, map]) await side.measure({ groups: 100_000 });
  const results = await compare({
    label: name,
    sides: [
      [muster, order],
      [map, order],
    ],
    wanted: [
      { name, figure: 'rate', unit: 'groups/s', better: 'higher' },
      { name: `${name}/processor`, figure: 'cpu', unit: 'ms', better: 'lower' },
      { name: `${name}/service-memory`, figure: 'memory', unit: 'MiB', better: 'lower' },
    ],
    rounds: Math.min(rounds, 3),
    warmUp: 0,
  });
  for (const side of [muster, map]) await side.close();
  return results;
}
