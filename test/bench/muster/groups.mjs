// @ts-check
import { timeGroups } from '../harness/orders.mjs';
import { connectTo } from './connect.mjs';
import { nameOf } from './node.mjs';

export { serve } from './node.mjs';

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const shards = options.addresses.map((_, id) => ({ id, nodes: [nameOf(id)] }));
  const cluster = await connectTo({ ...options, shards });
  return {
    verbs: {
      /** @param {{ groups: number }} order */
      measure: ({ groups }) =>
        timeGroups(groups, async (take) => {
          for await (const batch of cluster.groups('byCustomer', { groups, shards: shards.length }).batches())
            for (const { value } of batch) take(Number(value['orders']), Number(value['total']));
        }),
    },
    close: () => cluster.close(),
  };
}
