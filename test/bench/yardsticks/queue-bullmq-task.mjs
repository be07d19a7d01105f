// @ts-check
import { work } from '../harness/queue-loads.mjs';

/** @param {{ data: import('../harness/queue-loads.mjs').Args }} job */
export default async function run({ data }) {
  return work(data);
}
