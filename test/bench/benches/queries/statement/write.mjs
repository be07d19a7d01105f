// @ts-check
import { mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { Cluster } from 'muster';
import { query, sql } from 'muster/sql';
import { compare } from '../../../harness/compare.mjs';
import { scratch } from '../../../muster/cluster.mjs';

/** Writes a million sorted rows of a Parquet file into another file. @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const directory = scratch();
  const source = join(directory, 'sales/all.parquet');
  mkdirSync(join(directory, 'sales'));
  const instance = await DuckDBInstance.create();
  const connection = await instance.connect();
  await connection.run(`COPY (SELECT i AS id, 'city ' || hash(i) % 1000 AS city, DATE '2025-01-01' + (i % 365)::INTEGER AS day,
    (hash(i) % 9973 / 100)::DECIMAL(9, 2) AS price FROM range(1000000) AS t(i)) TO '${source}'`);
  await connection.run(`CREATE VIEW sales AS FROM '${source}'`);
  const cluster = await Cluster.start(new URL('../../../jobs/files.mjs', import.meta.url), {
    directory,
    temporary: true,
  });
  const text = 'FROM sales ORDER BY price, id';
  const results = [];
  for (const format of ['parquet', 'csv']) {
    const label = `queries/statement/write/${format}`;
    const path = join(directory, `result.${format}`);
    /** @param {string} name @param {() => Promise<number>} write @returns {[import('../../../harness/compare.mjs').Measured, object]} */
    const sideOf = (name, write) => [
      {
        name,
        async measure() {
          const began = performance.now();
          const rows = await write();
          if (rows !== 1e6 || statSync(path).size < 1e6) throw new Error(`${name} has written ${rows} rows.`);
          return { ms: performance.now() - began };
        },
      },
      {},
    ];
    const sides = [
      sideOf('Muster', async () => (await query(cluster, sql.raw(text)).writeTo(path, { replace: true })).rows),
      sideOf('one DuckDB', async () => (await connection.run(`COPY (${text}) TO '${path}'`)).rowsChanged),
    ];
    const wanted = [/** @type {const} */ ({ name: label, figure: 'ms', unit: 'ms', better: 'lower' })];
    results.push(...(await compare({ label, sides, wanted, rounds, warmUp: 1 })));
  }
  await cluster.close();
  connection.closeSync();
  instance.closeSync();
  return results;
}
