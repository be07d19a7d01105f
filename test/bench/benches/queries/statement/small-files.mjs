// @ts-check
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { compare } from '../../../harness/compare.mjs';
import { startSales } from '../../../harness/sales.mjs';
import { scratch } from '../../../muster/cluster.mjs';

const text = 'SELECT city, count(*) AS sales, sum(amount) AS amount FROM sales GROUP BY city ORDER BY city';
const cities = 20;
const lines = 50;

/** The first statement of a new program over small CSV files, with the time to load DuckDB. @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const directories = [100, 1_000].map((files) => ({ files, directory: writeSales(files) }));
  // Muster takes more care with a file that has changed in the last five seconds.
  await pause(5_200);
  const results = [];
  for (const { files, directory } of directories) {
    const name = `queries/statement/small-files/${files}`;
    const sides = /** @type {const} */ (['Muster', 'one DuckDB']).map((side) => ({
      name: side,
      async measure(/** @type {object} */ order) {
        const program = await startSales(side, directory);
        return program.measure(order).finally(() => program.close());
      },
    }));
    const wanted = [/** @type {const} */ ({ name, figure: 'ms', unit: 'ms', better: 'lower' })];
    const order = { text, count: cities };
    results.push(...(await compare({ label: name, sides: sides.map((side) => [side, order]), wanted, rounds })));
  }
  return results;
}

/** Returns the directory. @param {number} files */
function writeSales(files) {
  const directory = scratch();
  mkdirSync(join(directory, 'sales'));
  const dayOf = (/** @type {number} */ id) => new Date(Date.UTC(2024, 0, 1 + (id % 365))).toISOString().slice(0, 10);
  for (let file = 0; file < files; file += 1) {
    const ids = Array.from({ length: lines }, (_, line) => file * lines + line);
    const body = ids.map((id) => `${id},city ${id % cities},${id % 997},${dayOf(id)}\n`);
    writeFileSync(join(directory, 'sales', `${file}.csv`), `id,city,amount,day\n${body.join('')}`);
  }
  return directory;
}
