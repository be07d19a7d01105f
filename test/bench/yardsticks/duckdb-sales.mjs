// @ts-check
import { readdirSync } from 'node:fs';
import { extname, join } from 'node:path';
import { sideOf } from '../harness/sales.mjs';

/** The first statement loads DuckDB, as Muster's does. @param {{ directory: string }} options */
export async function client({ directory }) {
  const folder = join(directory, 'sales');
  const files = join(folder, `*${extname(readdirSync(folder)[0] ?? '')}`);
  /** @type {import('@duckdb/node-api').DuckDBConnection | undefined} */
  let connection;
  async function ask(/** @type {string} */ text) {
    const { DuckDBInstance } = await import('@duckdb/node-api');
    connection ??= await (await DuckDBInstance.create()).connect();
    return (await connection.runAndReadAll(text.replace('FROM sales', `FROM '${files}'`))).getRowObjectsJS();
  }
  return sideOf(ask, () => connection?.closeSync());
}
