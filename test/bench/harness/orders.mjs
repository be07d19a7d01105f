// @ts-check

/**
 * The orders of one shard. Each of so many customers has one, and every fourth has a second one, in another shard.
 * @param {number} shard @param {number} shards @param {number} customers
 */
export function* ordersOf(shard, shards, customers) {
  for (let n = shard; n < customers; n += shards) yield { customer: `customer-${n}`, amount: n % 1_000 };
  for (let n = 4 * shard + 3; n < customers; n += 4 * shards) yield { customer: `customer-${n}`, amount: 1 };
}

/**
 * Times `read`, which passes all groups to its argument, and checks them.
 * @param {number} groups
 * @param {(take: (orders: number, total: number) => void) => unknown} read
 */
export async function timeGroups(groups, read) {
  const began = performance.now();
  let [count, allOrders, allTotal] = [0, 0, 0];
  await read((orders, total) => {
    count += 1;
    allOrders += orders;
    allTotal += total;
  });
  const rate = (1_000 * count) / (performance.now() - began);
  if (count !== groups || allOrders !== groups * 1.25 || allTotal !== groups * 499.75)
    throw new Error(`${count} groups with ${allOrders} orders over ${allTotal}, for ${groups} customers.`);
  return { count, rate, memory: process.resourceUsage().maxRSS / 1_024 };
}
