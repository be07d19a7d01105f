// @ts-check
// What each queue is asked to do. Jobs are empty, and have 100 bytes of arguments.
import { setTimeout as sleep } from 'node:timers/promises';
import { quantile, repeat } from './figures.mjs';

/**
 * One queue of any product. `open` counts the jobs that have not finished; `result` waits for one.
 * @typedef {{
 *   add(args: Args): Promise<unknown>,
 *   addMany(all: Args[]): Promise<unknown>,
 *   pause(): Promise<unknown>,
 *   resume(): Promise<unknown>,
 *   open(): Promise<number>,
 *   result(added: any): Promise<number>,
 * }} Driven
 * @typedef {{ text: string, sent?: number }} Args
 * @typedef {{ load: 'backlog' | 'add-and-work' | 'add' | 'delay', queue: string, count: number }} Order
 */

const args = { text: 'x'.repeat(100) };
const atATime = 24;
const now = () => performance.timeOrigin + performance.now();

/** The job. It returns how long ago it was added, if it is told. @param {Args} given */
export const work = ({ sent }) => (sent === undefined ? process.env['BENCH_REPLY'] : now() - sent);

/** @param {Driven} queue @param {number} count */
export async function fill(queue, count) {
  for (let left = count; left > 0; left -= 5_000)
    await queue.addMany(Array.from({ length: Math.min(left, 5_000) }, () => args));
}

/** Returns jobs a second. @param {Driven} queue @param {number} count @param {number} [rest] jobs that may stay */
export async function workOff(queue, count, rest = 0) {
  const began = performance.now();
  await queue.resume();
  await until(queue, rest);
  return { count, rate: (1_000 * count) / (performance.now() - began) };
}

/** @param {Driven} queue @param {number} rest */
async function until(queue, rest) {
  while ((await queue.open()) > rest) await sleep(20);
}

/** @param {Driven} queue @param {Order} order @returns {Promise<import('./side.mjs').Figures>} */
export async function measure(queue, { load, count }) {
  if (load === 'delay') return delay(queue, count);
  if (load === 'add-and-work') {
    const began = performance.now();
    let left = count;
    const adder = async () => {
      while ((left -= 1) >= 0) await queue.add(args);
    };
    await Promise.all(Array.from({ length: atATime }, adder));
    await until(queue, 0);
    return { count, rate: (1_000 * count) / (performance.now() - began) };
  }
  await queue.pause();
  if (load === 'backlog') return fill(queue, count).then(() => workOff(queue, count));
  const { rate } = await repeat(500, atATime, () => queue.add(args));
  await workOff(queue, 0);
  return { rate };
}

/** One job at a time, on a queue that rests between them. @param {Driven} queue @param {number} count */
async function delay(queue, count) {
  const times = [];
  for (let i = 0; i < count; i += 1) {
    times.push(await queue.result(await queue.add({ ...args, sent: now() })));
    await sleep(5);
  }
  return { p50: quantile(times, 0.5) };
}

/** Jobs that run at a time, by the name of the queue. The first is Muster's default. */
export const concurrencies = { shared: 8, wide: 64, exclusive: 8 };
