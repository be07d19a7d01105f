// @ts-check
// A plain child process that computes: on request, or all the time.
import { compute } from '../harness/compute.mjs';

/** @param {{ always?: boolean }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function program({ always = false }) {
  const spin = () => (compute(20), setImmediate(spin));
  if (always) spin();
  return { verbs: { compute: async (ms) => compute(ms) } };
}
