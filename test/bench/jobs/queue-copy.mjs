// @ts-check
import { queue } from '@muster/queue';
import { work } from '../harness/queue-loads.mjs';

export const mails = queue();

/** @param {import('../harness/queue-loads.mjs').Args} args */
export async function send(args) {
  return work(args);
}
