// @ts-check
import { pMapIterable } from 'p-map';
import { timeMap } from '../harness/items.mjs';
import { connectTo } from './connect.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  return {
    verbs: {
      /** @param {{ job: string, count: number }} order */
      measure: ({ job, count }) =>
        timeMap(count, (items) => pMapIterable(items, (item) => cluster.call(job, item), { concurrency: 64 })),
    },
    close: () => cluster.close(),
  };
}
