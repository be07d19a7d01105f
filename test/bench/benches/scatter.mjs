// @ts-check
import { availableParallelism } from 'node:os';
import { startChild } from '../harness/child.mjs';
import { compare, isMeasured } from '../harness/compare.mjs';
import { commandOf, familyOf, proportionOf } from '../harness/processes.mjs';
import { progress } from '../harness/report.mjs';
import { startSide } from '../harness/side.mjs';
import { startMuster } from '../muster/cluster.mjs';
import { freePorts } from '../yardsticks/moleculer-call.mjs';
import { isThere } from '../yardsticks/nats-scatter.mjs';

export const about =
  'one small reply each of 4, 64 and 512 parts over 4 nodes: milliseconds until all are there, and of all processors for it';

const servers = 4;
const widths = [4, 64, 512];
const args = { text: 'x'.repeat(16) };
const ms = 700;
/** A part passes three processes, of a dozen on this machine, each of which is compiled as it runs: as in `call`, and longer. */
const warmUp = 8;
/** Where a server hands parts on to processes, it has as many as a node has shared executors. */
const processes = availableParallelism();

/** @param {{ rounds: number }} options */
export async function run({ rounds }) {
  return [...(await fanOut(rounds)), ...(await defaultJobs(rounds)), ...(await coldStart(rounds))];
}

function startAlike() {
  return startSide({
    name: 'grpc-js and processes',
    module: yardstick('grpc-scatter.mjs'),
    servers,
    serving: { processes },
  });
}

const startDefault = () => startMuster({ bench: 'scatter', jobs: 'call', servers });
/** A round has a number of scatters, not a time, so that a slow machine has compiled as much after the warm-up as a fast one. */
const defaultOrder = { width: 64, times: 100, ms: 60_000, args, job: 'exclusive' };

/** Default jobs, on nodes with default settings that run nothing else. @param {number} rounds */
async function defaultJobs(rounds) {
  const name = 'scatter/64/exclusive';
  const label = `${name}/memory`;
  if (!isMeasured(label)) return [];
  const sides = [await startDefault(), await startAlike()];
  const results = await compare({
    label,
    sides: sides.map((side) => [
      { ...side, measure: async (order) => ({ ...(await side.measure(order)), memory: memoryOfJobs(side) }) },
      defaultOrder,
    ]),
    wanted: [
      { name, figure: 'p50', unit: 'ms', better: 'lower' },
      { name: `${name}/processor`, figure: 'cpu', unit: 'ms', better: 'lower' },
      { name: label, figure: 'memory', unit: 'MiB', better: 'lower' },
    ],
    rounds,
    warmUp,
  });
  for (const side of sides) await side.close();
  return results;
}

/** Of all job processes in MiB, each with its share of what several map. @param {import('../harness/side.mjs').Side} side */
function memoryOfJobs(side) {
  const all = side.servers.flatMap(({ pid }) => familyOf(pid));
  const ofJobs = all.filter(({ pid }) => /executor\/main|processes-main/.test(commandOf(pid)));
  return ofJobs.reduce((sum, { pid }) => sum + proportionOf(pid), 0);
}

/** The mean of the first 100 scatters. Each round starts all processes anew. @param {number} rounds */
function coldStart(rounds) {
  const name = 'scatter/64/exclusive/cold';
  const first = (/** @type {typeof startAlike} */ start) => async (/** @type {object} */ order) => {
    const side = await start();
    const { rate = 0 } = await side.measure(order);
    await side.close();
    return { mean: 1_000 / rate };
  };
  return compare({
    label: name,
    sides: [
      [{ name: 'Muster', measure: first(startDefault) }, defaultOrder],
      [{ name: 'grpc-js and processes', measure: first(startAlike) }, defaultOrder],
    ],
    wanted: [{ name, figure: 'mean', unit: 'ms', better: 'lower' }],
    rounds,
    warmUp: 0,
  });
}

/** One small reply of each of many parts, beside what else can ask for them. @param {number} rounds */
async function fanOut(rounds) {
  const muster = await startMuster({ bench: 'scatter', jobs: 'call', servers, lane: 128, inline: true });
  const grpc = await startSide({ name: 'grpc-js', module: yardstick('grpc-scatter.mjs'), servers });
  const alike = await startAlike();
  const floor = await startSide({ name: 'corked ws floor', module: yardstick('ws-scatter.mjs'), servers });
  const nats = await startNats();
  const results = [];
  for (const width of widths) {
    const name = `scatter/${width}`;
    const order = { width, ms, args };
    // Who answers in the process that has the link is beside others that do, and who hands on to processes beside one that does.
    results.push(
      ...(await compareAll(name, rounds, [
        [muster, { ...order, job: 'inline' }],
        [grpc, order],
        [floor, order],
        ...(nats === undefined ? [] : [/** @type {const} */ ([nats.side, order])]),
      ])),
    );
    results.push(
      ...(await compareAll(`${name}/processes`, rounds, [
        [muster, { ...order, job: 'shared' }],
        [alike, order],
      ])),
    );
  }
  for (const side of [muster, grpc, alike, floor, nats?.side]) await side?.close();
  await nats?.broker.close();
  return results;
}

/** @param {string} name @param {number} rounds @param {readonly (readonly [import('../harness/side.mjs').Side, object])[]} sides */
function compareAll(name, rounds, sides) {
  const better = /** @type {const} */ ('lower');
  const wanted = [
    { name, figure: 'p50', unit: 'ms', better },
    { name: `${name}/processor`, figure: 'cpu', unit: 'ms', better },
  ];
  return compare({ label: name, sides, wanted, rounds, warmUp });
}

async function startNats() {
  if (!isThere()) return progress('NATS is left out: there is no program nats-server on the path.');
  const { server: port } = await freePorts();
  const module = yardstick('nats-scatter.mjs');
  const broker = await startChild(module, 'broker', { port });
  const side = await startSide({
    name: 'NATS requestMany',
    module,
    servers,
    serving: { port, widths, servers },
    others: [broker.pid],
  });
  return { broker, side };
}

/** @param {string} file */
function yardstick(file) {
  return new URL(`../yardsticks/${file}`, import.meta.url).href;
}
