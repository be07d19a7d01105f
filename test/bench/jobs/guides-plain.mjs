// @ts-check
// Plain functions, so that Muster and the yardsticks run the same module.
import { setTimeout as sleep } from 'node:timers/promises';

/** @typedef {import('../harness/guide-calls.mjs').Row[]} Rows */

export const echo = async (/** @type {Rows} */ rows) => rows;
export const wait = (/** @type {Rows} */ rows) => sleep(50, rows);

/** @param {Rows} rows */
export async function totals(rows) {
  const sums = new Map();
  for (const { city, price } of rows) sums.set(city, (sums.get(city) ?? 0) + price);
  return sums;
}
