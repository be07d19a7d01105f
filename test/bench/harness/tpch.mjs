// @ts-check
import { ring } from 'muster';
import { startMuster } from '../muster/cluster.mjs';
import { nameOf } from '../muster/node.mjs';
import { installExample } from './analytics.mjs';
import { startChild } from './child.mjs';
import { compare } from './compare.mjs';
import { progress } from './report.mjs';

/** Those that are also split by hand. */
export const ten = [1, 3, 5, 6, 10, 12, 13, 14, 18, 19].map((number) => `q${number}`);
const servers = 3;

/** The data of `examples/analytics` on four shards, with two replicas if there are several nodes. @param {{ quick: boolean, nodes: string[] }} options */
export async function tpchData({ quick, nodes }) {
  const scale = quick ? 0.1 : 1;
  const map = ring({ shards: 4, replicas: Math.min(2, nodes.length), nodes });
  installExample();
  progress(`TPC-H: data of scale ${scale}`);
  const generator = await startChild(new URL('../yardsticks/duckdb.mjs', import.meta.url).href, 'generate', {
    scale,
    map,
  });
  await generator.close();
  return { map, ...generator.ready };
}

/** @param {{ quick: boolean }} options */
export async function startTpch({ quick }) {
  const data = await tpchData({ quick, nodes: Array.from({ length: servers }, (_, at) => nameOf(at)) });
  const muster = await startMuster({ bench: 'tpch', servers });
  await muster.client.ask('load', data);
  return { muster, data };
}

/**
 * @param {string} label
 * @param {string[]} queries
 * @param {[ours: Way, theirs: Way]} ways
 * @param {{ rounds: number, quick: boolean, more?: import('./compare.mjs').Wanted[] }} options
 */
export function compareQueries(label, queries, ways, { rounds, quick, more = [] }) {
  const lower = /** @type {const} */ ({ unit: 'ms', better: 'lower' });
  return compare({
    label,
    sides: ways.map((way) => [withQueries(way, queries), { ms: quick ? 100 : 300 }]),
    wanted: [
      { name: label, figure: 'time', ...lower },
      { name: `${label}/processor`, figure: 'cpu', ...lower },
      ...more,
      ...queries.map((query) => ({ name: `${label}/${query}`, figure: query, ...lower })),
    ],
    rounds,
    // Each executor that a shard can go to reads its columns once, and compiles its own code.
    warmUp: quick ? 2 : 5,
  });
}

/**
 * With `texts`, the side gets the SQL of the standard. Otherwise it runs the queries that are split by hand.
 * @typedef {{ side: import('./side.mjs').Side, name?: string, texts?: Record<string, string> }} Way
 */

/** @param {Way} way @param {string[]} queries @returns {import('./compare.mjs').Measured} */
function withQueries({ side, name = side.name, texts }, queries) {
  return {
    name,
    async measure(order) {
      const all = [];
      for (const query of queries) all.push(await side.measure({ ...order, query, text: texts?.[query] }));
      const times = all.map(({ p50 = Number.NaN }) => p50);
      return {
        ...Object.fromEntries(queries.map((query, at) => [query, times[at]])),
        time: geometricMean(times),
        cpu: geometricMean(all.map(({ cpu = Number.NaN }) => cpu)),
        memory: all.at(-1)?.memory ?? Number.NaN,
      };
    },
    async profile(label, order) {
      for (const query of queries) await side.profile(`${label}/${query}`, { ...order, query, text: texts?.[query] });
    },
  };
}

/** @param {number[]} values */
function geometricMean(values) {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);
}
