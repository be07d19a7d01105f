// @ts-check
import { job } from 'muster/jobs';
import { queue } from '@muster/queue';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { concurrencies, work } from '../harness/queue-loads.mjs';

/** @param {import('../harness/queue-loads.mjs').Args} args */
export async function alone(args) {
  return work(args);
}

export const together = job({ isolation: 'shared', run: alone });

export const shared = queue();
export const wide = queue({ perNode: concurrencies.wide });
export const exclusive = queue();

/** The memory that is in use in the process of a queue. */
async function memory() {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

const plain = /** @type {any} */ (queue({ maxJobs: 2_000_000 }));
export const large = { ...plain, options: { ...plain.options, handlers: { ...plain.options.handlers, memory } } };
