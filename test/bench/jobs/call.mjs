// @ts-check
import { job } from '@muster/worker/jobs';

/** It reads a variable, as most real jobs do. */
const run = async (/** @type {unknown} */ args) => process.env['BENCH_REPLY'] ?? args;

export const shared = job({ isolation: 'shared', run });
export const inline = job({ isolation: 'inline', run });
export const exclusive = job({ isolation: 'exclusive', run });

export { compute } from '../harness/compute.mjs';

/** Keeps its executor without computing, until it is aborted. @param {unknown} _ @param {{ signal: AbortSignal }} context */
export function wait(_, { signal }) {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve(null)));
}
