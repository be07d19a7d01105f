// @ts-check
import { startChild } from '../harness/child.mjs';
import { summary } from '../harness/figures.mjs';
import { progress } from '../harness/report.mjs';

export const about =
  'a coordinator of 10 to 10,000 simulated nodes: processor time and memory for each open stream, and for each part of a scatter over all';

const sizes = [10, 100, 1_000, 10_000];
const module = new URL('../muster/members.mjs', import.meta.url).href;

/** @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const results = [];
  for (const nodes of sizes) {
    progress(`members/${nodes}: ${rounds} rounds and one to warm up`);
    const client = await startChild(module, 'client', { nodes });
    // Streams come first: memory that a scatter frees late would be subtracted from theirs.
    const streams = await repeat(() => client.ask('streams'), rounds);
    const scatters = await repeat(() => client.ask('scatters'), rounds);
    await client.close();
    results.push(
      { name: `members/${nodes}/stream`, unit: 'µs of processor', ...summary(streams.map(({ time }) => time)) },
      { name: `members/${nodes}/stream/memory`, unit: 'bytes', ...summary(streams.map(({ memory }) => memory)) },
      { name: `members/${nodes}/scatter/part`, unit: 'µs of processor', ...summary(scatters.map(({ part }) => part)) },
    );
  }
  return results;
}

/**
 * The results of some rounds, after one to warm up.
 * @template T
 * @param {() => Promise<T>} measure
 * @param {number} rounds
 */
async function repeat(measure, rounds) {
  await measure();
  const measured = [];
  for (let round = 0; round < rounds; round += 1) measured.push(await measure());
  return measured;
}
