// @ts-check
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { startChild } from '../../../harness/child.mjs';
import { compare } from '../../../harness/compare.mjs';
import { scratch } from '../../../muster/cluster.mjs';

/** The README's statement over eight small Parquet files, in a new program for each round. @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const name = 'queries/statement/files';
  const directory = scratch();
  await writeSales(join(directory, 'sales'));
  /** @param {string} label @param {string} module @returns {[import('../../../harness/compare.mjs').Measured, object]} */
  const sideOf = (label, module) => [
    {
      name: label,
      async measure() {
        const program = await startChild(new URL(module, import.meta.url).href, 'files', { directory });
        return program.ask('measure').finally(() => program.close());
      },
    },
    {},
  ];
  const lower = /** @type {const} */ ({ unit: 'ms', better: 'lower' });
  return compare({
    label: name,
    sides: [
      sideOf('Muster', '../../../muster/files.mjs'),
      sideOf('one DuckDB', '../../../yardsticks/duckdb-files.mjs'),
    ],
    wanted: [
      { name: `${name}/first`, figure: 'first', ...lower },
      { name: `${name}/warm`, figure: 'warm', ...lower },
      { name: `${name}/after-7-s`, figure: 'later', ...lower },
      { name: `${name}/processes`, figure: 'processes', ...lower, unit: 'processes' },
      { name: `${name}/memory`, figure: 'memory', ...lower, unit: 'MiB' },
    ],
    rounds,
  });
}

/** @param {string} folder */
async function writeSales(folder) {
  mkdirSync(folder);
  const instance = await DuckDBInstance.create();
  const connection = await instance.connect();
  const rows = "SELECT 'city ' || i % 10 AS city, (i % 97)::DOUBLE AS price FROM range(1000) AS t(i)";
  for (let file = 0; file < 8; file += 1)
    await connection.run(`COPY (${rows}) TO '${join(folder, `${file}.parquet`)}'`);
  connection.closeSync();
  instance.closeSync();
}
