// @ts-check
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { compare } from '../harness/compare.mjs';
import { statOf, ticksPerSecond } from '../harness/processes.mjs';

export const about = 'from the start of a program to the result of its first call on a node of its own';

/** A service with its guardian and an agent, which has a reaper and an executor. */
const empty = { starts: [{ starts: [{}, {}] }, {}] };

/** The same, with the libraries that each needs for a call, and none of Muster's code: what no tuning of that code can beat. */
const withLibraries = {
  loads: ['ws', 'msgpackr', 'p-queue'],
  starts: [{ loads: ['ws', 'msgpackr', 'p-queue', 'pino'], starts: [{}, { loads: ['msgpackr', 'node:net'] }] }, {}],
};

/** @param {{ rounds: number }} options */
export function run({ rounds }) {
  const better = /** @type {const} */ ('lower');
  const yardstick = '../yardsticks/empty.cjs';
  return compare({
    label: 'start/first-result, start/processor-time',
    sides: [
      [{ name: 'Muster', measure: () => timed('../muster/first-result.mjs') }, {}],
      [{ name: 'five empty processes', measure: () => timed(yardstick, JSON.stringify(empty)) }, {}],
      [{ name: 'the same with libraries', measure: () => timed(yardstick, JSON.stringify(withLibraries)) }, {}],
    ],
    wanted: [
      { name: 'start/first-result', figure: 'first', unit: 'ms', better },
      { name: 'start/processor-time', figure: 'cpu', unit: 'ms', better },
    ],
    rounds: 2 * rounds,
  });
}

/**
 * Milliseconds until a program prints, and the processor time of all its processes until it has ended.
 * @param {string} file
 * @param {string[]} args
 */
async function timed(file, ...args) {
  const path = fileURLToPath(new URL(file, import.meta.url));
  const before = ticksOfChildren();
  const began = performance.now();
  const child = spawn(process.execPath, [path, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
  let first = Number.NaN;
  child.stdout.once('data', () => (first = performance.now() - began));
  const [code] = await once(child, 'close');
  if (code !== 0 || Number.isNaN(first)) throw new Error(`${path} has ended with ${code}, or printed nothing.`);
  return { first, cpu: (1_000 * (ticksOfChildren() - before)) / ticksPerSecond };
}

function ticksOfChildren() {
  return statOf(process.pid)?.ended ?? Number.NaN;
}
