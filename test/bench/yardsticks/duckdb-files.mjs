// @ts-check
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { firstAndWarm } from '../harness/first-and-warm.mjs';

/** @param {{ directory: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function files({ directory }) {
  const connection = await (await DuckDBInstance.create()).connect();
  const text = `SELECT city, avg(price) AS price FROM '${join(directory, 'sales/*.parquet')}' GROUP BY city ORDER BY city`;
  return { verbs: await firstAndWarm(async () => (await connection.runAndReadAll(text)).getRowObjects()) };
}
