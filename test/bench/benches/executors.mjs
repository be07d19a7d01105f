// @ts-check
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { startChild } from '../harness/child.mjs';
import { compare, isMeasured } from '../harness/compare.mjs';
import { repeat } from '../harness/figures.mjs';
import { commandOf, familyOf, proportionOf } from '../harness/processes.mjs';
import { profiled } from '../harness/profiles.mjs';
import { progress } from '../harness/report.mjs';
import { scratch, startMuster as startCluster } from '../muster/cluster.mjs';

export const about =
  'what a dispatch costs, how soon a killed executor is dead and replaced, and what an idle one takes';

const args = { text: 'x'.repeat(80) };
const ms = 400;
/** Rounds until all code of a job's way is compiled: the fewer jobs there are in one, the more. One at a time, the same way is gone. */
const warmUp = { inline: 3, shared: 12, exclusive: 10 };
/** As many at work as there are processors. */
const workers = Math.max(2, availableParallelism());

/**
 * Milliseconds in which a pool comes to rest between two kills, and for which the job has run that is killed: long enough for a warm
 * one to have taken the place of that in which it runs. Of two processors one is busy, and a start would take what the dying needs.
 */
const warmKill = { settle: 200, busy: 500 };
const lonelyKill = { settle: 200, busy: 50 };
const besideKill = { settle: 100, busy: 300, times: 6 };

/** @typedef {import('../harness/compare.mjs').Result} Result */

/** @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const dir = scratch();
  return [
    ...(await dispatches(dir, rounds)),
    ...(await kills(dir, rounds)),
    ...(await idleMemory(dir)),
    ...(await busyMachine(rounds)),
  ];
}

/** A call that computes for 50 ms, beside a busy program and a waiting job for each processor. @param {number} rounds */
async function busyMachine(rounds) {
  const name = 'executors/busy-machine';
  if (!isMeasured(name)) return [];
  const module = new URL('../yardsticks/busy.mjs', import.meta.url).href;
  const muster = await startCluster({ bench: 'call', servers: 1 });
  for (let job = 0; job < workers; job += 1) await muster.client.ask('wait', {});
  const child = await startChild(module, 'program', {});
  const relay = await startChild(module, 'relay', {});
  const busy = await Promise.all(
    Array.from({ length: workers }, () => startChild(module, 'program', { always: true })),
  );
  const order = { job: 'compute', ms: 1_000, inFlight: 1, args: 50 };
  const asking = (/** @type {typeof child} */ one) => () => repeat(order.ms, 1, () => one.ask('compute', order.args));
  const results = await compare({
    label: name,
    sides: [
      [muster, order],
      [{ name: 'a plain child process', measure: asking(child) }, order],
      [{ name: 'one behind a bare relay', measure: asking(relay) }, order],
    ],
    wanted: [{ name, figure: 'p50', unit: 'ms', better: 'lower' }],
    rounds,
  });
  for (const one of [...busy, child, relay, muster]) await one.close();
  return results;
}

/** @param {string} dir @param {number} rounds */
async function dispatches(dir, rounds) {
  const muster = await startMuster(dir, { executors: workers, spares: workers });
  const piscina = await startWorkers('piscina', 'piscina', workers);
  const processes = await startWorkers('tinypool processes', 'processes', workers);
  const threads = await startWorkers('tinypool threads', 'threads', workers);
  /** @type {Result[]} */
  const results = [];
  for (const job of /** @type {const} */ (['inline', 'shared', 'exclusive'])) {
    for (const inFlight of [64, 1]) {
      const order = { job, ms, inFlight, args };
      const label = `executors/${job}/dispatch${inFlight === 1 ? '/one-at-a-time' : ''}`;
      const yardsticks = job === 'exclusive' ? [processes, piscina] : [piscina, threads];
      const wanted = [{ name: label, figure: 'rate', unit: 'jobs/s', better: /** @type {const} */ ('higher') }];
      const sides = [muster, ...yardsticks].map((side) => /** @type {const} */ ([side, order]));
      const warm = inFlight === 1 ? 1 : warmUp[job];
      results.push(...(await compare({ label, sides, wanted, rounds, warmUp: warm })));
    }
  }
  await closeAll([muster, piscina, processes, threads]);
  return results;
}

/** One at work and two that are warm; and one alone, whose successor has to be started. @param {string} dir @param {number} rounds */
async function kills(dir, rounds) {
  const muster = await startMuster(dir, { executors: 8, spares: 3 });
  const warm = [
    muster,
    await startPoolSide('a bare process with a worker thread', '../yardsticks/bare-process.mjs', {}),
    await startPoolSide('one with three sockets and a session instead', '../yardsticks/bare-process.mjs', {
      apart: true,
    }),
    await startWorkers('piscina', 'piscina', 3),
    await startWorkers('tinypool processes', 'processes', 3),
  ];
  const results = await killed(warm, warmKill, rounds, [
    ['executors/kill', 'dead'],
    ['executors/next-after-kill', 'next'],
  ]);
  results.push(...(await delays(muster, rounds)));
  await closeAll(warm);
  const alone = [
    await startMuster(dir, { executors: 1, spares: 1 }),
    await startWorkers('piscina', 'piscina', 1),
    await startWorkers('tinypool processes', 'processes', 1),
  ];
  results.push(...(await killed(alone, lonelyKill, rounds, [['executors/kill-to-ready', 'next']])));
  await closeAll(alone);
  return results;
}

/** What a kill costs the next job: the same one, beside one that is killed and beside one that is not. @param {PoolSide} muster @param {number} rounds */
function delays(muster, rounds) {
  const side = (/** @type {string} */ name, /** @type {boolean} */ kills) =>
    /** @type {const} */ ([
      { ...muster, name, measure: (/** @type {object} */ order) => muster.client.ask('beside', order) },
      { ...besideKill, kills },
    ]);
  const wanted = ['p50', 'max'].map((figure) => ({
    name: `executors/beside-kill/${figure}`,
    figure,
    unit: 'ms',
    better: /** @type {const} */ ('lower'),
  }));
  const sides = [side('Muster', true), side('without a kill', false)];
  return compare({ label: 'executors/beside-kill', sides, wanted, rounds: 2 * rounds, warmUp: 0 });
}

/**
 * @param {readonly PoolSide[]} sides
 * @param {{ settle: number, busy: number }} order
 * @param {number} rounds
 * @param {readonly (readonly [name: string, figure: string])[]} figures
 */
function killed(sides, order, rounds, figures) {
  const wanted = figures.map(([name, figure]) => ({
    name,
    figure,
    unit: 'ms',
    better: /** @type {const} */ ('lower'),
  }));
  const asked = sides.map((side) => /** @type {const} */ ([{ ...side, measure: side.kill }, order]));
  return compare({ label: figures.map(([name]) => name).join(', '), sides: asked, wanted, rounds: 2 * rounds });
}

/** What one more costs: the difference between pools of two sizes, each process with its share of what several map. @param {string} dir @returns {Promise<Result[]>} */
async function idleMemory(dir) {
  if (!isMeasured('executors/idle-memory')) return [];
  const [few, many] = [2, 6];
  const cost = async (/** @type {(size: number) => Promise<PoolSide>} */ start) => {
    const held = [];
    for (const size of [few, many]) {
      const side = await start(size);
      await side.measure({ job: 'exclusive', ms: 200, inFlight: size, args });
      await sleep(1_000);
      held.push(familyOf(side.pid).reduce((sum, { pid }) => sum + proportionOf(pid), 0));
      if (size === many && side.name === 'Muster') {
        const own = familyOf(side.pid).filter(({ pid }) => commandOf(pid).includes('executor/main.js'));
        if (own.length !== many) throw new Error(`There are ${own.length} executors, and should be ${many}.`);
      }
      await side.close();
    }
    return ((held[1] ?? 0) - (held[0] ?? 0)) / (many - few);
  };
  progress('executors/idle-memory');
  const muster = await cost((size) => startMuster(dir, { executors: size, spares: size }));
  const beside = {
    'tinypool processes': await cost((size) => startWorkers('tinypool processes', 'processes', size)),
    piscina: await cost((size) => startWorkers('piscina', 'piscina', size)),
  };
  const [first, ...others] = Object.entries(beside).map(([name, value]) => ({
    name,
    value,
    min: value,
    max: value,
    ratio: value / muster,
  }));
  if (first === undefined) return [];
  const { ratio, ...yardstick } = first;
  return [
    { name: 'executors/idle-memory', unit: 'MiB', value: muster, min: muster, max: muster, yardstick, ratio, others },
  ];
}

/** @typedef {import('../harness/side.mjs').Side & { readonly pid: number, kill(order: object): Promise<import('../harness/side.mjs').Figures> }} PoolSide */

let pools = 0;

/** @param {string} dir @param {{ executors: number, spares: number }} options */
function startMuster(dir, options) {
  pools += 1;
  const own = join(dir, `pool-${pools}`);
  mkdirSync(own);
  return startPoolSide('Muster', '../muster/executors.mjs', { dir: own, ...options });
}

/** @param {string} name @param {string} kind @param {number} size */
function startWorkers(name, kind, size) {
  return startPoolSide(name, '../yardsticks/pools.mjs', { kind, workers: size });
}

/** @param {string} name @param {string} file @param {object} options @returns {Promise<PoolSide>} */
async function startPoolSide(name, file, options) {
  const client = await startChild(new URL(file, import.meta.url).href, 'pool', options);
  const { pid } = client;
  return {
    name,
    pid,
    servers: [],
    client,
    measure: (order) => client.ask('measure', order),
    kill: (order) => client.ask('kill', order),
    profile: (label, order) => profiled(label, [pid], () => client.ask('measure', order)),
    close: () => client.close(),
  };
}

/** @param {readonly import('../harness/side.mjs').Side[]} sides */
async function closeAll(sides) {
  await Promise.all(sides.map((side) => side.close()));
}
