// @ts-check
import { timeMap } from '../harness/items.mjs';
import { connectTo } from './connect.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  return {
    verbs: {
      /** @param {{ job: string, count: number, options?: import('@muster/coordinator').MapOptions }} order */
      measure: ({ job, count, options: given }) => timeMap(count, (items) => cluster.map(job, items, given)),
    },
    close: () => cluster.close(),
  };
}
