// @ts-check
import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { repeat } from './figures.mjs';

/** There the example finds the workspace's Muster, and keeps DuckDB and its data for the next run. */
const copy = new URL('../node_modules/.cache/analytics/', import.meta.url);

export function installExample() {
  const example = fileURLToPath(new URL('../../../examples/analytics', import.meta.url));
  const filter = (/** @type {string} */ path) => path === example || /\.js$|package\.json$/.test(path);
  cpSync(example, copy, { recursive: true, filter });
  // For the yardstick: the same jobs module, on a database that hands back the options of each job.
  for (const file of ['jobs.js', 'load.js']) cpSync(new URL(file, copy), new URL(`plain/${file}`, copy));
  writeFileSync(
    new URL('plain/database.js', copy),
    'const same = (options) => options;\nexport const db = { groups: same, select: same, moves: {} };',
  );
  execFileSync('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund'], { cwd: copy, stdio: 'pipe' });
}

/** A module of `examples/analytics`. @param {string} name @returns {Promise<any>} */
export function fromExample(name) {
  return import(new URL(name, copy).href);
}

/**
 * The verb that repeats a query of the example on `jobs`, and checks its answer.
 * @param {object} jobs
 * @param {Record<string, unknown>} official
 * @returns {Promise<(order: { query: string, ms: number }) => Promise<Record<string, number>>>}
 */
export async function measurer(jobs, official) {
  const [queries, { differenceOf }] = await Promise.all([fromExample('queries.js'), fromExample('tpch.js')]);
  return async ({ query, ms }) => {
    let rows;
    const figures = await repeat(ms, 1, async () => (rows = await queries[query](jobs)));
    const difference = differenceOf(rows, official[query]);
    if (difference !== undefined) throw new Error(`${query} is wrong: ${difference}.`);
    return figures;
  };
}
