// @ts-check
import { readdirSync } from 'node:fs';
import { isMeasured } from '../harness/compare.mjs';

export const about = 'queries over shards and long lists of items, beside what one would write without Muster';

/**
 * Each file `queries/NAME.mjs` exports `run`, and measures the results whose names begin with `queries/NAME`.
 * @param {{ rounds: number, quick: boolean }} options
 */
export async function run(options) {
  /** @type {import('../harness/compare.mjs').Result[]} */
  const results = [];
  const files = readdirSync(new URL('queries', import.meta.url), { recursive: true, encoding: 'utf8' });
  for (const file of files.filter((name) => name.endsWith('.mjs')).toSorted()) {
    if (!isMeasured(`queries/${file.replace(/\.mjs$/, '')}`)) continue;
    const { run: measure } = await import(`./queries/${file}`);
    results.push(...(await measure(options)));
  }
  return results;
}
