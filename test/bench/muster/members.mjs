// @ts-check
import { newCluster } from '@muster/coordinator';
import { systemClock as clock, systemEntropy as entropy } from '@muster/rexi';
import { setTimeout } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { agreeableGuardian, simulatedNodes } from './simulated-nodes.mjs';

setFlagsFromString('--expose-gc');
const collect = /** @type {() => void} */ (runInNewContext('gc'));

/** Nobody beats while something is measured: what idle links cost is another question. */
const table = { heartbeat: 60_000, lease: 600_000, connect: 600_000 };
/** Streams that are open together, whatever the number of nodes. */
const streams = 500;
/** Scatters have so many parts in all, whatever the number of nodes. */
const parts = 10_000;

/** A coordinator of so many simulated nodes. @param {{ nodes: number }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ nodes }) {
  const addresses = Array.from({ length: nodes }, (_, i) => `ws://n${i}:1`);
  const transport = simulatedNodes(clock, table);
  const seams = { clock, entropy, transport, spawn: agreeableGuardian };
  const options = { nodes: addresses, secret: 'a secret of some length', constants: table };
  const cluster = newCluster(options, seams, () => () => undefined);
  // The clock's timers keep no process alive.
  const alive = setInterval(() => undefined, 1_000);
  await cluster.whenUp(nodes);
  return {
    verbs: { streams: () => measureStreams(cluster), scatters: () => measureScatters(cluster, nodes) },
    close: () => clearInterval(alive),
  };
}

/** @param {import('@muster/coordinator').Cluster} cluster */
async function measureStreams(cluster) {
  // The streams of the round before keep their memory until the nodes have confirmed their ends.
  await setTimeout(500);
  const before = heap();
  // Threads go on sweeping for a while after a collection, and longer the more nodes there are.
  await setTimeout(500);
  const began = cpu();
  const open = Array.from({ length: streams }, () => cluster.stream('rows'));
  for (const stream of open) await stream.next();
  const opened = cpu() - began;
  const kept = heap() - before;
  for (const stream of open) await stream.return();
  return { time: opened / streams, memory: kept / streams };
}

/** @param {import('@muster/coordinator').Cluster} cluster @param {number} nodes */
async function measureScatters(cluster, nodes) {
  const scattering = cpu();
  for (let left = parts; left > 0; left -= nodes) {
    const replies = await cluster.scatter('one', undefined, { over: 'nodes' }).toArray();
    if (replies.length !== nodes) throw new Error(`${replies.length} nodes replied instead of ${nodes}.`);
  }
  const scattered = cpu() - scattering;
  return { part: scattered / (nodes * Math.ceil(parts / nodes)) };
}

/** Microseconds of processor that this process has used. */
function cpu() {
  const { user, system } = process.cpuUsage();
  return user + system;
}

function heap() {
  collect();
  return process.memoryUsage().heapUsed;
}
