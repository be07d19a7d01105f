// @ts-check
import { job } from '@muster/worker/jobs';

/** @param {{ id: number, text: string }} item */
function measure({ id, text }) {
  return { id, length: (process.env['BENCH_REPLY'] ?? text).length };
}

export const exclusive = job({ run: measure });
