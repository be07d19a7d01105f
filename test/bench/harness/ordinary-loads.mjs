// @ts-check
import { repeat } from './figures.mjs';

/** @typedef {{ job: string, args: () => object, inFlight: number, isShared?: boolean }} Load */

/** @param {number} ms @returns {Load} */
const computing = (ms) => ({ job: 'compute', args: () => ({ ms }), inFlight: 32 });

/** @param {() => unknown} data @param {number} [inFlight] @returns {Load} */
const echoing = (data, inFlight = 8) => ({ job: 'echo', args: () => ({ data: data() }), inFlight });

/** @type {Load} */
const waiting = { job: 'wait', args: () => ({ ms: 20 }), inFlight: 32 };

/** @param {number} length */
const orders = (length) =>
  Array.from({ length }, (_, id) => ({ id, name: `order ${id}`, price: id / 4, count: id % 9 }));

/** Each calls one job again and again, with so many calls in flight. @type {Record<string, Load>} */
export const loads = {
  tiny: computing(0.02),
  'compute-3ms': computing(3),
  'compute-30ms': computing(30),
  'wait-20ms': waiting,
  'shared-wait-20ms': { ...waiting, isShared: true },
  'bytes-100KB': echoing(() => new Uint8Array(100_000).fill(1)),
  'bytes-1MB': echoing(() => new Uint8Array(2 ** 20).fill(1)),
  'bytes-30MB': echoing(() => new Uint8Array(30 * 2 ** 20).fill(1), 2),
  'floats-1MB': echoing(() => new Float64Array(2 ** 17).fill(0.5)),
  'text-1MB': echoing(() => 'sixteen letters '.repeat(2 ** 16)),
  'records-2000': { job: 'addTotals', args: () => ({ orders: orders(2_000) }), inFlight: 8 },
};

/**
 * The role of a process with a pool. It is ready with the first result.
 * @param {string} name of the load
 * @param {(job: string, args: object) => Promise<unknown>} run
 * @param {() => unknown} close
 * @returns {Promise<import('./child.mjs').Role>}
 */
export async function underLoad(name, run, close) {
  const load = loads[name];
  if (load === undefined) throw new Error(`There is no load "${name}".`);
  const args = load.args();
  await run(load.job, args);
  return { verbs: { measure: (ms) => repeat(ms, load.inFlight, () => run(load.job, args)) }, close };
}
