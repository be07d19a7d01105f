// @ts-check
import { setTimeout as sleep } from 'node:timers/promises';
import { startChild } from '../harness/child.mjs';
import { compare } from '../harness/compare.mjs';
import { loads } from '../harness/ordinary-loads.mjs';
import { familyOf, proportionOf } from '../harness/processes.mjs';
import { profiled } from '../harness/profiles.mjs';
import { withProcessorTime } from '../harness/side.mjs';

export const about = 'jobs that compute, wait or carry large values, with default settings, from a cold start';

/** The ways to start a cluster: exports of `muster/ordinary.mjs`. */
const entries = ['local', 'start'];

/** Loads that also run on a bare model of the same processes. */
const withFloor = ['idle', 'bytes-1MB'];

/** Milliseconds between the first result and the load, in which spare processes start. */
const settling = 1_500;
const duration = 5_000;

const better = /** @type {const} */ ('lower');
const memory = { name: 'memory', figure: 'memory', unit: 'MiB', better };

/** @type {import('../harness/compare.mjs').Wanted[]} */
const whenIdle = [
  { name: 'first-result', figure: 'first', unit: 'ms', better },
  memory,
  { name: 'processes', figure: 'processes', unit: 'processes', better },
];

/** @type {import('../harness/compare.mjs').Wanted[]} */
const whenBusy = [
  { name: 'rate', figure: 'rate', unit: 'jobs/s', better: 'higher' },
  memory,
  { name: 'processor-time', figure: 'cpu', unit: 'ms/job', better },
];

/** @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const results = [];
  for (const load of ['idle', ...Object.keys(loads)]) {
    const isIdle = load === 'idle';
    const order = isIdle ? { load: 'tiny', ms: 0 } : { load, ms: duration };
    for (const entry of entries) {
      const label = `ordinary/${load}/${entry}`;
      const sides = /** @type {const} */ ([
        [coldSide('Muster', '../muster/ordinary.mjs', entry), order],
        [coldSide('tinypool processes', '../yardsticks/ordinary-tinypool.mjs', 'pool'), order],
        ...(withFloor.includes(load)
          ? [/** @type {const} */ ([coldSide('bare processes', '../yardsticks/ordinary-bare.mjs', entry), order])]
          : []),
      ]);
      const wanted = (isIdle ? whenIdle : whenBusy).map((one) => ({ ...one, name: `${label}/${one.name}` }));
      results.push(...(await compare({ label, sides, wanted, rounds, warmUp: 0 })));
    }
  }
  return results;
}

/**
 * A side that starts anew for each measurement. Its memory is the proportional set size of all its processes, at the end.
 * @param {string} name @param {string} file @param {string} role
 * @returns {import('../harness/compare.mjs').Measured}
 */
function coldSide(name, file, role) {
  const start = (/** @type {object} */ order) => startChild(new URL(file, import.meta.url).href, role, order);
  return {
    name,
    async measure(/** @type {any} */ order) {
      const began = performance.now();
      const service = await start(order);
      const first = performance.now() - began;
      await sleep(settling);
      const figures = await withProcessorTime([service.pid], () => service.ask('measure', order.ms));
      const sizes = familyOf(service.pid).map(({ pid }) => proportionOf(pid));
      await service.close();
      return { ...figures, first, processes: sizes.length, memory: sizes.reduce((sum, size) => sum + size, 0) };
    },
    async profile(label, /** @type {any} */ order) {
      const service = await start(order);
      await profiled(label, [service.pid], () => service.ask('measure', order.ms));
      await service.close();
    },
  };
}
