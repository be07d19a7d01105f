// @ts-check
import { Cgroup, hasCgroup } from '@muster/testkit/cgroup';
import { setTimeout as sleep } from 'node:timers/promises';
import { startChild } from '../harness/child.mjs';
import { compare, isMeasured } from '../harness/compare.mjs';
import { familyOf, proportionOf } from '../harness/processes.mjs';
import { profiled } from '../harness/profiles.mjs';

export const about = 'byte streams through a job beside a bare pipe, and many uploads as streams beside buffers';

const module = new URL('../muster/uploads.mjs', import.meta.url).href;

/** Milliseconds between the first result and the load, in which spare processes start. */
const settling = 1_500;
const samplingMs = 250;
const containerBytes = 512 * 2 ** 20;

/** @param {{ rounds: number }} options */
export async function run({ rounds }) {
  return [...(await oneLarge(rounds)), ...(await manySmall(rounds))];
}

/** @param {number} rounds */
function oneLarge(rounds) {
  const label = 'uploads/2GB';
  const order = { bytes: 2e9 };
  return compare({
    label,
    sides: [
      [coldSide('Muster', 'service'), order],
      [coldSide('bare pipe', 'barePipe'), order],
    ],
    wanted: [
      { name: label, figure: 'rate', unit: 'MB/s', better: 'higher' },
      { name: `${label}/memory-above-idle`, figure: 'memory', unit: 'MiB', better: 'lower' },
    ],
    rounds,
    warmUp: 0,
  });
}

/** @param {number} rounds */
async function manySmall(rounds) {
  const label = 'uploads/200x1MB';
  if (!isMeasured(label)) return [];
  const order = { count: 200, bytes: 1e6 };
  const streams = await startChild(module, 'service');
  const buffers = await startChild(module, 'service');
  const sideOf = (/** @type {string} */ name, /** @type {typeof streams} */ service) => ({
    name,
    measure: (/** @type {object} */ load) => service.ask('many', load),
    profile: (/** @type {string} */ _, /** @type {object} */ load) =>
      profiled(label, [service.pid], () => service.ask('many', load)),
  });
  const results = await compare({
    label,
    sides: [
      [sideOf('Muster', streams), { ...order, isBuffered: false }],
      [sideOf('as buffers', buffers), { ...order, isBuffered: true }],
    ],
    wanted: [{ name: label, figure: 'rate', unit: 'uploads/s', better: 'higher' }],
    rounds,
  });
  await streams.close();
  await buffers.close();
  return results;
}

/**
 * A side that starts anew for each measurement, in a container. Its memory is the highest proportional set size of all its processes.
 * @param {string} name @param {string} role
 * @returns {import('../harness/compare.mjs').Measured}
 */
function coldSide(name, role) {
  return {
    name,
    async measure(order) {
      const container = hasCgroup('memory') ? new Cgroup('memory') : undefined;
      if (container === undefined) console.error('No control group can be made, so the memory has no limit.');
      container?.limit(containerBytes);
      const service = await startChild(module, 'waiting');
      container?.add([service.pid]);
      await service.ask('start', role);
      await sleep(settling);
      const memory = () => familyOf(service.pid).reduce((sum, { pid }) => sum + proportionOf(pid), 0);
      const idle = memory();
      let peak = idle;
      const sampler = setInterval(() => (peak = Math.max(peak, memory())), samplingMs);
      const figures = await service.ask('through', order).finally(() => clearInterval(sampler));
      await service.close();
      container?.close();
      return { ...figures, memory: peak - idle };
    },
    async profile(label, order) {
      const service = await startChild(module, role);
      await profiled(label, [service.pid], () => service.ask('through', order));
      await service.close();
    },
  };
}
