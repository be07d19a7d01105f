// @ts-check
// A plain child process that computes: on request, or all the time.
import { startChild } from '../harness/child.mjs';
import { compute } from '../harness/compute.mjs';

/** @param {{ always?: boolean }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function program({ always = false }) {
  const spin = () => (compute(20), setImmediate(spin));
  if (always) spin();
  return { verbs: { compute: async (ms) => compute(ms) } };
}

/** Passes each request on to such a process, as an agent does. @returns {Promise<import('../harness/child.mjs').Role>} */
export async function relay() {
  const child = await startChild(import.meta.url, 'program', {});
  return { verbs: { compute: (ms) => child.ask('compute', ms) }, close: () => child.close() };
}
