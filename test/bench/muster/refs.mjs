// @ts-check
import { median } from '../harness/figures.mjs';
import { connectTo } from './connect.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  return {
    verbs: {
      /** @param {{ count: number } | Passing} order */
      measure: (order) => ('size' in order ? pass(cluster, order) : look(cluster, order)),
    },
    close: () => cluster.close(),
  };
}

/** @typedef {{ count: number, size: number, result: 'key' | 'value' }} Passing */

/** Milliseconds that it takes to have one job make bytes and another one use them. @param {import('muster').Cluster} cluster @param {Passing} order */
async function pass(cluster, { count, size, result }) {
  const times = [];
  for (let i = 0; i < count; i += 1) {
    const began = performance.now();
    const given = /** @type {Uint8Array | import('@muster/store').ObjectRef} */ (
      await cluster.call('make', { size }, { result })
    );
    const length = await cluster.call('take', { given });
    if (length !== size) throw new Error('Something else has arrived.');
    times.push(performance.now() - began);
    if (!(given instanceof Uint8Array)) await given.drop();
  }
  return { passed: median(times) };
}

/** Milliseconds, as jobs see them. @param {import('muster').Cluster} cluster @param {{ count: number }} order */
async function look(cluster, { count }) {
  const { create, resolve } = /** @type {{ create: number, resolve: number }} */ (
    await cluster.call('refs', { count })
  );
  const values = /** @type {import('@muster/store').ObjectRef[]} */ (await cluster.call('keep', { count }));
  const lazy = /** @type {number} */ (await cluster.call('lazily', { values }));
  await Promise.all(values.map((ref) => ref.drop()));
  return { create, resolve, lazy };
}
