// @ts-check
import { setTimeout as sleep } from 'node:timers/promises';
import { quantile, repeat } from '../harness/figures.mjs';
import { connectTo } from './connect.mjs';
import { nameOf } from './node.mjs';

export { serve } from './node.mjs';

/** @typedef {import('muster').Cluster} Cluster */

const width = 64;
/** @type {{ merge: import('@muster/coordinator').MergeBy<any> }} */
const inOrder = { merge: { by: 'n' } };

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ addresses, secret }) {
  const names = addresses.map((_, i) => nameOf(i));
  const shards = Array.from({ length: width }, (_, id) => ({
    id,
    // Two copies, so that there is another one to ask.
    nodes: [0, 1].map((copy) => names[(id + copy) % names.length] ?? ''),
  }));
  const cluster = await connectTo({ addresses, secret, shards });
  /** @type {Record<string, (order: any) => Promise<Record<string, number>>>} */
  const tasks = {
    first: (order) => repeat(order.ms, 1, () => first(cluster, order)),
    all: (order) => all(cluster, order),
    hedged: (order) => hedged(cluster, order, names),
    memory: (order) => memory(cluster, order, names),
    beside: (order) => beside(cluster, order),
  };
  return {
    verbs: { measure: (/** @type {{ task: string }} */ order) => tasks[order.task]?.(order) },
    close: () => cluster.close(),
  };
}

/** The first rows in order of many streams, which are ended then. @param {Cluster} cluster @param {{ limit: number, merge: boolean }} order */
async function first(cluster, { limit, merge }) {
  const options = { ...(merge && inOrder), limit };
  const rows = await cluster.scatter('sorted', { count: 1_000 }, options).toArray();
  if (rows.length !== limit) throw new Error(`${rows.length} rows came instead of ${limit}.`);
}

/** All rows of many streams. @param {Cluster} cluster @param {{ count: number, merge: boolean }} order */
async function all(cluster, { count, merge }) {
  const began = performance.now();
  const rows = cluster.scatter('sorted', { count: count / width }, merge ? inOrder : {});
  let got = 0;
  let last = -1;
  for await (const batch of rows.batches()) {
    got += batch.length;
    for (const { n } of /** @type {{ n: number }[]} */ (batch)) {
      if (merge && n < last) throw new Error(`${n} came behind ${last}.`);
      last = n;
    }
  }
  if (got !== count) throw new Error(`${got} rows came instead of ${count}.`);
  return { rows: (1_000 * count) / (performance.now() - began) };
}

/** Calls by name, so that no node is taken for slow for what it was before. @param {Cluster} cluster @param {string[]} names */
async function acquaint(cluster, names) {
  for (let i = 0; i < 50; i += 1) await Promise.all(names.map((node) => cluster.call('work', {}, { node })));
}

/**
 * Calls, a few at a time, of which some meet a slow node, or a stall; `extra` is how many second copies were cast, and `met` how many
 * calls began at the slow node, of a hundred each.
 * @param {Cluster} cluster
 * @param {{ calls: number, inFlight: number, how: 'call' | 'hedged', slowed?: string, stalls?: number }} order
 * @param {string[]} names
 */
async function hedged(cluster, { calls, inFlight, how, slowed, stalls = 0 }, names) {
  await acquaint(cluster, names);
  const args = { stalls, ...(slowed !== undefined && { slowed }) };
  /** @type {number[]} */
  const times = [];
  let replaced = 0;
  let met = 0;
  let next = 0;
  const loop = async () => {
    while (next < calls) {
      const shard = next++ % width;
      const began = performance.now();
      await cluster[how]('work', args, {
        shard,
        explain: ({ parts: [part] }) => {
          replaced += (part?.copies.length ?? 1) - 1;
          met += part?.copies[0]?.node === slowed ? 1 : 0;
        },
      });
      times.push(performance.now() - began);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, loop));
  return {
    p50: quantile(times, 0.5),
    p99: quantile(times, 0.99),
    extra: (100 * replaced) / calls,
    met: (100 * met) / calls,
  };
}

/** Streams of rows of 10 KB that are read slowly. @param {Cluster} cluster @param {{ streams: number, ms: number }} order @param {string[]} names */
async function memory(cluster, { streams, ms }, names) {
  const mebibytes = () => process.memoryUsage().rss / 2 ** 20;
  const before = mebibytes();
  const open = Array.from({ length: streams }, (_, i) =>
    cluster.stream('endless', { size: 10_000 }, { node: names[i % names.length] ?? '' }),
  );
  await Promise.all(open.map((stream) => stream.next()));
  const end = performance.now() + ms;
  for (let i = 0; performance.now() < end; i += 1) {
    await open[i % streams]?.next();
    if (i % 64 === 0) await sleep(10);
  }
  const { held, peak } = cluster.load;
  const after = mebibytes();
  await Promise.all(open.map((stream) => stream.return()));
  return { held: held / 2 ** 20, peak: peak / 2 ** 20, before, after };
}

/**
 * Small calls, alone or beside a stream from every node that is read as fast as it comes; or that alone.
 * @param {Cluster} cluster @param {{ ms: number, huge: boolean, calls?: boolean }} order
 */
async function beside(cluster, { ms, huge, calls = true }) {
  const stream = cluster.scatter('endless', { size: 100 }, { over: 'nodes' });
  let sum = 0;
  const reading = (async () => {
    if (!huge) return;
    for await (const rows of stream.batches()) for (const { id } of /** @type {{ id: number }[]} */ (rows)) sum += id;
  })();
  const figures = await repeat(ms, 4, () => (calls ? cluster.call('small', { text: 'x' }) : sleep(ms)));
  await stream.return();
  await reading;
  return { ...figures, sum };
}
