// @ts-check
import { job } from '@muster/worker/jobs';

/** It reads a variable, as most real jobs do. */
const run = async (/** @type {unknown} */ args) => process.env['BENCH_REPLY'] ?? args;

export const shared = job({ isolation: 'shared', run });
export const inline = job({ isolation: 'inline', run });
export const exclusive = job({ isolation: 'exclusive', run });

export { compute } from '../harness/compute.mjs';
