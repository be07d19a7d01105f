// @ts-check
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { spelled, tablesOf } from '../harness/exchange.mjs';

/** One DuckDB with all rows in one file. @param {{ rows: number, directory: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ rows, directory }) {
  const connection = await (await DuckDBInstance.create(join(directory, 'all.duckdb'))).connect();
  await connection.run(`${tablesOf(rows, 0, 1)}; CHECKPOINT`);
  const measure = async (/** @type {{ text: string }} */ { text }) => ({
    count: 1,
    answer: spelled((await connection.runAndReadAll(text)).getRowObjects()),
  });
  return { verbs: { measure } };
}
