// @ts-check
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { fromExample, measurer } from '../harness/analytics.mjs';

/**
 * One DuckDB with all rows in one file, and a thread for each core.
 * @param {{ map: { shards: { id: string }[] }, folder: string }} options
 * @returns {Promise<import('../harness/child.mjs').Role>}
 */
export async function client({ map, folder }) {
  const file = join(folder, 'all.duckdb');
  if (!existsSync(file)) await unite(folder, map.shards, file);
  const connection = await (await DuckDBInstance.create(file, { access_mode: 'READ_ONLY' })).connect();
  const ask = async (/** @type {string} */ text) => (await connection.runAndReadAll(text)).getRowObjects();
  return { verbs: { measure: await measurer({ ask }, folder) } };
}

/** @param {string} folder @param {{ id: string }[]} shards @param {string} file */
async function unite(folder, shards, file) {
  const { quoted, smallTables } = await fromExample('database.js');
  rmSync(`${file}.new`, { force: true });
  const instance = await DuckDBInstance.create(`${file}.new`);
  const connection = await instance.connect();
  for (const { id } of [{ id: 'small' }, ...shards])
    await connection.run(`ATTACH ${quoted(join(folder, `${id}.duckdb`))} AS "${id}" (READ_ONLY)`);
  for (const table of smallTables) await connection.run(`CREATE TABLE ${table} AS FROM small.${table}`);
  for (const table of ['orders', 'lineitem']) {
    const all = shards.map(({ id }) => `FROM "${id}".${table}`).join(' UNION ALL ');
    await connection.run(`CREATE TABLE ${table} AS ${all} ORDER BY ${table[0]}_orderkey`);
  }
  connection.closeSync();
  instance.closeSync();
  renameSync(`${file}.new`, file);
}
