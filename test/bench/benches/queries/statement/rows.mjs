// @ts-check
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { compare } from '../../../harness/compare.mjs';
import { startSales } from '../../../harness/sales.mjs';
import { scratch } from '../../../muster/cluster.mjs';

const count = 300_000;

/** All rows of four Parquet files as JavaScript objects. @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const name = 'queries/statement/rows';
  const directory = scratch();
  await writeSales(join(directory, 'sales'));
  const sides = [await startSales('Muster', directory), await startSales('one DuckDB', directory)];
  const results = await compare({
    label: name,
    sides: sides.map((side) => [side, { text: 'SELECT * FROM sales', count }]),
    wanted: [{ name, figure: 'ms', unit: 'ms', better: 'lower' }],
    rounds,
    warmUp: 2,
  });
  await Promise.all(sides.map((side) => side.close()));
  return results;
}

/** @param {string} folder */
async function writeSales(folder) {
  mkdirSync(folder);
  const instance = await DuckDBInstance.create();
  const connection = await instance.connect();
  const columns = `i::INTEGER AS id, 'city ' || i % 500 AS city, (i % 100000 / 100)::DECIMAL(9, 2) AS price, i / 7 AS weight,
    DATE '2020-01-01' + (i % 1500)::INTEGER AS day, md5(i::TEXT) AS note`;
  for (let file = 0; file < 4; file += 1) {
    const rows = `SELECT ${columns} FROM range(${(file * count) / 4}, ${((file + 1) * count) / 4}) AS numbers (i)`;
    await connection.run(`COPY (${rows}) TO '${join(folder, `${file}.parquet`)}'`);
  }
  connection.closeSync();
  instance.closeSync();
}
