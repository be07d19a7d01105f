// The data of TPC-H, its queries and their official answers. An older DuckDB has them built in; newer ones would download them.
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { quoted, smallTables } from './database.js';

/** It is loaded late, since a process cannot have two versions of DuckDB. */
async function connected(use) {
  const { DuckDBInstance } = await import('duckdb-with-tpch');
  const connection = await (await DuckDBInstance.create(':memory:')).connect();
  return use(connection).finally(() => connection.close());
}

/** Muster's `placeOf(String(key))` in SQL, so a request with `key: '7'` goes to the shard of order 7. */
const placeOfOrder = `('0x' || sha256(o_orderkey::VARCHAR)[:8])::UINTEGER`;

/** Makes small.duckdb and a file for each shard of a ring, unless they are there already. Returns their folder. */
export async function generate(scale, { shards }) {
  const folder = fileURLToPath(new URL(`data/scale-${scale}`, import.meta.url));
  const tables = new Map([['small', smallTables.map((table) => `${table} AS FROM ${table}`)]]);
  for (const { id, range } of shards)
    tables.set(id, [
      `orders AS FROM orders WHERE ${placeOfOrder} BETWEEN ${range[0]} AND ${range[1]}`,
      'lineitem AS FROM lineitem WHERE l_orderkey IN (SELECT o_orderkey FROM file.orders) ORDER BY l_orderkey',
    ]);
  const missing = [...tables.keys()].filter((name) => !existsSync(join(folder, `${name}.duckdb`)));
  if (missing.length === 0) return folder;

  await mkdir(folder, { recursive: true });
  const unfinished = await mkdtemp(join(folder, 'unfinished-'));
  await connected(async (connection) => {
    await connection.run(`CALL dbgen(sf = ${Number(scale)})`);
    for (const name of missing) {
      const file = join(unfinished, `${name}.duckdb`);
      await connection.run(`ATTACH ${quoted(file)} AS file`);
      for (const table of tables.get(name)) await connection.run(`CREATE TABLE file.${table}`);
      await connection.run('CHECKPOINT file; DETACH file');
      await rename(file, join(folder, `${name}.duckdb`));
    }
  }).finally(() => rm(unfinished, { recursive: true }));
  return folder;
}

/** The SQL of the standard by the names of the queries, `q1` to `q22`. */
export async function officialQueries() {
  const result = await connected((connection) => connection.runAndReadAll('FROM tpch_queries() ORDER BY query_nr'));
  return Object.fromEntries(result.getRows().map(([number, text]) => [`q${number}`, text]));
}

/** The official answers by the names of their queries, `q1` to `q22`: rows of texts. There are some for the scales 0.01, 0.1 and 1. */
export async function officialAnswers(scale) {
  const sql = `SELECT query_nr, answer FROM tpch_answers() WHERE scale_factor = ${Number(scale)}`;
  const result = await connected((connection) => connection.runAndReadAll(sql));
  const parsed = (answer) => {
    const [names, ...lines] = answer
      .replace(/\n$/, '')
      .split('\n')
      .map((line) => line.split('|'));
    return lines.map((cells) => Object.fromEntries(names.map((name, at) => [name, cells[at]])));
  };
  return Object.fromEntries(result.getRows().map(([number, answer]) => [`q${number}`, parsed(answer)]));
}

/** Only quotients are numbers with a fraction, and may differ in their last digits. Decimals must be exact. */
function isSame(value, text) {
  if (typeof value === 'number' && !Number.isInteger(value)) return Math.abs(value / Number(text) - 1) < 1e-12;
  const trimmed = (decimal) => (/^-?\d+\.\d+$/.test(decimal) ? decimal.replace(/\.?0*$/, '') : decimal);
  return trimmed(String(value ?? '')) === trimmed(text);
}

/** Says where rows first differ from an official answer. Undefined: nowhere. */
export function differenceOf(rows, official) {
  if (rows.length !== official.length) return `${rows.length} rows instead of ${official.length}`;
  for (const [at, row] of official.entries())
    for (const [column, [name, text]] of Object.entries(row).entries()) {
      // The standard gives some columns no name.
      const value = name in rows[at] ? rows[at][name] : Object.values(rows[at])[column];
      if (!isSame(value, text)) return `row ${at + 1} has ${value} as ${name} instead of ${text}`;
    }
  return undefined;
}
