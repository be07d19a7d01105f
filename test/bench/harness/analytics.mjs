// @ts-check
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { repeat } from './figures.mjs';

/** There the example finds the workspace's Muster, and keeps DuckDB and its data for the next run. */
const copy = new URL('../node_modules/.cache/analytics/', import.meta.url);

export function installExample() {
  const example = fileURLToPath(new URL('../../../examples/analytics', import.meta.url));
  const filter = (/** @type {string} */ path) => path === example || /\.js$|package\.json$/.test(path);
  cpSync(example, copy, { recursive: true, filter });
  for (const folder of ['split/', 'plain/'])
    cpSync(new URL('../split-by-hand', import.meta.url), new URL(folder, copy), { recursive: true });
  writeFileSync(new URL('split/database.js', copy), "export * from '../database.js';");
  // For the yardstick: the same jobs module, on a database that hands back the options of each job.
  writeFileSync(
    new URL('plain/database.js', copy),
    'const same = (options) => options;\nexport const db = { groups: same, select: same };',
  );
  execFileSync('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund'], { cwd: copy, stdio: 'pipe' });
}

/** A module of `examples/analytics`. @param {string} name @returns {Promise<any>} */
export function fromExample(name) {
  return import(new URL(name, copy).href);
}

/**
 * The verb that repeats a query, and checks its answer. The query is split by hand into `jobs`, unless the order has its `text` for `ask`.
 * @param {{ jobs?: object, ask?: (text: string) => Promise<unknown> }} ways
 * @param {string} folder has the data and the official answers
 * @returns {Promise<(order: { query: string, text?: string, ms: number }) => Promise<Record<string, number>>>}
 */
export async function measurer({ jobs, ask }, folder) {
  const official = JSON.parse(readFileSync(join(folder, 'answers.json'), 'utf8'));
  const [queries, { differenceOf }] = await Promise.all([fromExample('split/queries.js'), fromExample('tpch.js')]);
  const before = process.memoryUsage.rss();
  return async ({ query, text, ms }) => {
    let rows;
    const figures = await repeat(ms, 1, async () => (rows = await (text ? ask?.(text) : queries[query](jobs))));
    const difference = differenceOf(rows, official[query]);
    if (difference !== undefined) throw new Error(`${query} is wrong: ${difference}.`);
    return { ...figures, memory: (1_024 * process.resourceUsage().maxRSS - before) / 1e6 };
  };
}
