import { Cluster, rebalance, ring } from 'muster';
import { load } from './load.js';
import * as exported from './queries.js';
import { differenceOf, generate, officialAnswers } from './tpch.js';

const { SCALE: scale = '0.1' } = process.env;
const queries = new Map(Object.entries(exported));
const chosen = process.argv.slice(2);
const names = [...queries.keys()].sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
const unknown = chosen.find((name) => !queries.has(name));
if (unknown !== undefined) throw new Error(`queries.js has no ${unknown}; it has ${names.join(', ')}.`);

// The fourth node has no shards yet.
const nodes = ['n1', 'n2', 'n3', 'n4'];
const map = ring({ shards: 4, replicas: 2, nodes: nodes.slice(0, 3).map((name) => ({ name })) });
const [folder, official] = await Promise.all([generate(scale, map), officialAnswers(scale)]);
const cluster = await Cluster.local({
  jobs: new URL('jobs.js', import.meta.url),
  directory: '.',
  nodes: nodes.length,
  shards: map,
});
await load(cluster, folder, nodes);

async function run(name) {
  const began = performance.now();
  const rows = await queries.get(name)(cluster.jobs);
  const time = `${Math.round(performance.now() - began)} ms`;
  if (chosen.length > 0) console.table(rows);
  if (official[name] === undefined) return console.log(`${name}: ${time}`);
  const difference = differenceOf(rows, official[name]);
  console.log(`${name}: ${difference ?? 'the official answer'}, ${time}`);
  if (difference !== undefined) process.exitCode = 1;
}

async function runAll(some) {
  for (const name of some) await run(name);
}

/** Gives the fourth node its share of the replicas, while queries go on. */
async function grow() {
  const plan = rebalance(await cluster.followShards(), nodes);
  for (const { shard, from, to } of plan.moves) console.log(`Shard ${shard} moves from ${from} to ${to}.`);
  const moving = cluster.moveShards(plan, {
    export: 'exportShard',
    import: 'importShard',
    check: 'checkShard',
    drop: 'dropShard',
  });
  const [{ copied }] = await Promise.all([moving, runAll(['q1', 'q3', 'q10'])]);
  console.log(`${copied} replicas have moved.`);
  await runAll(['q1']);
}

await runAll(chosen.length > 0 ? chosen : names);
if (chosen.length === 0) await grow();
await cluster.close();
