import { Cluster, rebalance, ring } from 'muster';
import { query, sql } from 'muster/sql';
import { load } from './load.js';
import { differenceOf, generate, officialAnswers, officialQueries } from './tpch.js';

const { SCALE: scale = '0.1' } = process.env;
const queries = await officialQueries();
const chosen = process.argv.slice(2);

// The fourth node has no shards yet.
const nodes = ['n1', 'n2', 'n3', 'n4'];
const map = ring({ shards: 4, replicas: 2, nodes: nodes.slice(0, 3).map((name) => ({ name })) });
const [folder, official] = await Promise.all([generate(scale, map), officialAnswers(scale)]);
const cluster = await Cluster.local({
  jobs: new URL('jobs.js', import.meta.url),
  nodes: nodes.length,
  shards: map,
  // Each run loads its rows, and moves shards.
  temporary: true,
});
await load(cluster, folder, nodes);

/** `name` is that of a query of TPC-H, or any SELECT. */
async function run(name) {
  const began = performance.now();
  const result = query(cluster, sql.raw(queries[name] ?? name), { explain: true });
  const rows = await result.toArray();
  const time = `${Math.round(performance.now() - began)} ms`;
  if (chosen.length > 0) {
    console.table(rows);
    console.log(String(result.plan));
  }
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

await runAll(chosen.length > 0 ? chosen : Object.keys(queries));
if (chosen.length === 0) await grow();
await cluster.close();
