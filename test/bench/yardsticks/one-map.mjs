// @ts-check
import { ordersOf, timeGroups } from '../harness/orders.mjs';

/** @param {{ shards: number }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ shards }) {
  return {
    verbs: {
      /** @param {{ groups: number }} order */
      measure: ({ groups }) =>
        timeGroups(groups, (take) => {
          /** @type {Map<string, { orders: number, total: number }>} */
          const all = new Map();
          for (let shard = 0; shard < shards; shard += 1) {
            for (const { customer, amount } of ordersOf(shard, shards, groups)) {
              let group = all.get(customer);
              if (group === undefined) all.set(customer, (group = { orders: 0, total: 0 }));
              group.orders += 1;
              group.total += amount;
            }
          }
          for (const { orders, total } of all.values()) take(orders, total);
        }),
    },
    close: async () => undefined,
  };
}
