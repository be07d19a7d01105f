// @ts-check
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { repeat } from './figures.mjs';
import { familyOf } from './processes.mjs';

/**
 * Asks at once, counting from the start of this process. The verb asks again and again, and once more after a pause.
 * @param {() => Promise<unknown[]>} ask gives a row for each of ten cities
 * @returns {Promise<{ measure: () => Promise<Record<string, number>> }>}
 */
export async function firstAndWarm(ask) {
  const checked = async () => {
    const { length } = await ask();
    if (length !== 10) throw new Error(`There are ${length} cities.`);
  };
  await checked();
  const first = performance.now();
  return {
    async measure() {
      const { p50: warm } = await repeat(1_000, 1, checked);
      const family = familyOf(process.pid);
      const memory = family.reduce((sum, { pid }) => sum + privateOf(pid), 0);
      await pause(7_000);
      const began = performance.now();
      await checked();
      return { first, warm, later: performance.now() - began, processes: family.length, memory };
    },
  };
}

/** Resident memory that no file backs, in MiB. @param {number} pid */
function privateOf(pid) {
  return Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0) / 1024;
}
