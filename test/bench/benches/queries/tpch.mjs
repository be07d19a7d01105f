// @ts-check
import { ring } from 'muster';
import { installExample } from '../../harness/analytics.mjs';
import { startChild } from '../../harness/child.mjs';
import { compare } from '../../harness/compare.mjs';
import { progress } from '../../harness/report.mjs';
import { startSide } from '../../harness/side.mjs';
import { startMuster } from '../../muster/cluster.mjs';
import { nameOf } from '../../muster/node.mjs';

const queries = [1, 3, 5, 6, 10, 12, 13, 14, 18, 19].map((number) => `q${number}`);
const servers = 3;

/** The queries of `examples/analytics` on four shards with two replicas. @param {{ rounds: number, quick: boolean }} options */
export async function run({ rounds, quick }) {
  const name = 'queries/tpch';
  const scale = quick ? 0.1 : 1;
  const map = ring({
    shards: 4,
    replicas: 2,
    nodes: Array.from({ length: servers }, (_, at) => ({ name: nameOf(at) })),
  });
  const module = new URL('../../yardsticks/duckdb.mjs', import.meta.url).href;
  installExample();
  progress(`${name}: data of scale ${scale}`);
  const generator = await startChild(module, 'generate', { scale, map, queries });
  await generator.close();
  const data = { map, ...generator.ready };
  const muster = await startMuster({ bench: 'tpch', servers });
  await muster.client.ask('load', data);
  const alone = await startSide({ name: 'one process, combined by hand', module, servers: 0, client: data });
  const order = { ms: 300 };
  const lower = /** @type {const} */ ({ unit: 'ms', better: 'lower' });
  const results = await compare({
    label: name,
    sides: [
      [withAllQueries(muster), order],
      [withAllQueries(alone), order],
    ],
    wanted: [
      { name, figure: 'time', ...lower },
      { name: `${name}/processor`, figure: 'cpu', ...lower },
      ...queries.map((query) => ({ name: `${name}/${query}`, figure: query, ...lower })),
    ],
    rounds,
    // Each executor that a shard can go to reads its columns once, and compiles its own code.
    warmUp: quick ? 2 : 5,
  });
  for (const side of [muster, alone]) await side.close();
  return results;
}

/** @param {import('../../harness/side.mjs').Side} side @returns {import('../../harness/compare.mjs').Measured} */
function withAllQueries(side) {
  return {
    name: side.name,
    async measure(order) {
      const all = [];
      for (const query of queries) all.push(await side.measure({ ...order, query }));
      const times = all.map(({ p50 = Number.NaN }) => p50);
      return {
        ...Object.fromEntries(queries.map((query, at) => [query, times[at]])),
        time: geometricMean(times),
        cpu: geometricMean(all.map(({ cpu = Number.NaN }) => cpu)),
      };
    },
    async profile(label, order) {
      for (const query of queries) await side.profile(`${label}/${query}`, { ...order, query });
    },
  };
}

/** @param {number[]} values */
function geometricMean(values) {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);
}
