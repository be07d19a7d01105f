// @ts-check
// Plain functions, so that Muster and the yardstick run the same module.
import { setTimeout as sleep } from 'node:timers/promises';

/** A fixed amount of work, which takes about this long on a quiet core. @param {{ ms: number }} args */
export async function compute({ ms }) {
  let total = 0;
  for (let step = 0; step < ms * 150_000; step += 1) total += Math.sqrt(step) % 7;
  return total;
}

/** Like a query of a database. @param {{ ms: number }} args */
export async function wait({ ms }) {
  return sleep(ms, ms);
}

/** Like a filter of an image or a text, without its work. @param {{ data: unknown }} args */
export async function echo({ data }) {
  return data;
}

/** @param {{ orders: readonly { price: number, count: number }[] }} args */
export async function addTotals({ orders }) {
  return orders.map((order) => ({ ...order, total: order.price * order.count }));
}
