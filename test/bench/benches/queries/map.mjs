// @ts-check
import { availableParallelism } from 'node:os';
import { compare } from '../../harness/compare.mjs';
import { startSide } from '../../harness/side.mjs';
import { startMuster } from '../../muster/cluster.mjs';

/** One node with default settings, beside a pool with a process for each processor. @param {{ rounds: number, quick: boolean }} options */
export async function run({ rounds, quick }) {
  const workers = Math.max(2, availableParallelism());
  const muster = await startMuster({ bench: 'map', servers: 1 });
  const pool = await startSide({
    name: 'p-map over tinypool processes',
    module: new URL('../../yardsticks/p-map.mjs', import.meta.url).href,
    servers: 0,
    client: { workers },
  });
  const order = { job: 'exclusive', count: quick ? 10_000 : 50_000 };
  const name = 'queries/map';
  /** @type {Parameters<typeof compare>[0]['sides']} */
  const sides = [
    [muster, order],
    [pool, order],
    [
      { ...muster, name: 'with batch: 100' },
      { ...order, options: { batch: 100 } },
    ],
  ];
  const results = await compare({
    label: name,
    sides,
    wanted: [
      { name, figure: 'rate', unit: 'items/s', better: 'higher' },
      { name: `${name}/processor`, figure: 'cpu', unit: 'ms', better: 'lower' },
    ],
    rounds,
  });
  for (const side of [muster, pool]) await side.close();
  return results;
}
