// @ts-check
import { join } from 'node:path';
import { fromExample, measurer } from '../harness/analytics.mjs';

/** @typedef {string | { field: string, direction: string }} Order */
/** @typedef {{ values?: unknown[], by?: string[], of?: Record<string, string>, orderBy?: Order[], limit?: number }} Options */

/**
 * All shards in one DuckDB of this process, each with a connection that stays open. They are asked at the same time, and a Map adds up
 * their groups. It does only what the ten queries need, on the driver's own values: a decimal is a bigint until it is returned.
 * @param {{ scale: number, map: { shards: { id: string }[] }, folder: string }} options
 * @returns {Promise<import('../harness/child.mjs').Role>}
 */
export async function client({ scale, map, folder }) {
  const { execute, openDuckDb, quoted } = await fromExample('duckdb.js');
  const duckDb = await openDuckDb();
  const attach = async (/** @type {string} */ name) => {
    const connection = await duckDb.connect();
    await connection.run(`ATTACH ${quoted(join(folder, `${name}.duckdb`))} AS "${name}" (READ_ONLY)`);
    await connection.run(`SET search_path = 'small.main,"${name}".main'`);
    return connection;
  };
  const small = await attach('small');
  const shards = await Promise.all(map.shards.map(({ id }) => attach(id)));
  /** @param {unknown[]} connections @param {string} sql @param {unknown[]} [values] @returns {Promise<any[][]>} */
  const ask = (connections, sql, values) =>
    Promise.all(connections.map(async (connection) => rowsOf(await execute(connection, sql, values))));
  const db = {
    /** @param {string} sql @param {Options} options */
    grouped: async (sql, { values, by = [], of = {}, orderBy = by, limit }) =>
      finished(summed(await ask(shards, sql, values), by, Object.keys(of)), orderBy, limit),
    /** @param {string} sql @param {Options} options */
    async *streamed(sql, { values, by = [], of = {} }) {
      yield summed(await ask(shards, sql, values), by, Object.keys(of));
    },
    /** @param {string} sql @param {Options} options */
    merged: async (sql, { values, orderBy = [], limit }) =>
      finished((await ask(shards, sql, values)).flat(), orderBy, limit),
    /** @param {string} sql @param {Options} options */
    small: async (sql, { values } = {}) => finished((await ask([small], sql, values)).flat(), []),
  };
  return { verbs: { measure: await measurer(db, scale) } };
}

/** The driver's `getRowObjects` is slower. @param {any} result */
async function rowsOf(result) {
  /** @type {string[]} */
  const names = result.columnNames();
  const rows = [];
  for (const chunk of await result.fetchAllChunks()) {
    const vectors = names.map((_, at) => chunk.getColumnVector(at));
    for (let index = 0, count = chunk.rowCount; index < count; index += 1) {
      /** @type {Record<string, unknown>} */
      const row = {};
      for (let at = 0; at < names.length; at += 1) row[names[at] ?? ''] = vectors[at].getItem(index);
      rows.push(row);
    }
  }
  return rows;
}

/** @param {any[][]} answers @param {string[]} by @param {string[]} sums */
function summed(answers, by, sums) {
  const groups = new Map();
  const [only] = by.length === 1 ? by : [];
  for (const rows of answers) {
    for (const row of rows) {
      const key = only === undefined ? by.map((name) => row[name]).join('|') : row[only];
      const group = groups.get(key);
      if (group === undefined) groups.set(key, row);
      else for (const name of sums) add(group, name, row[name]);
    }
  }
  return [...groups.values()];
}

/** @param {any} group @param {string} name @param {any} value */
function add(group, name, value) {
  if (value === null) return;
  if (group[name] === null) group[name] = value;
  else if (typeof value === 'object') group[name].value += value.value;
  else group[name] += value;
}

/** Sorts and cuts, and only then turns decimals and dates into texts. @param {any[]} rows @param {Order[]} orderBy @param {number} [limit] */
function finished(rows, orderBy, limit) {
  const fields = orderBy.map((order) => (typeof order === 'string' ? { field: order, direction: 'asc' } : order));
  const bare = (/** @type {any} */ value) => (typeof value === 'object' ? (value.value ?? value.days) : value);
  if (fields.length > 0)
    rows.sort((a, b) => {
      for (const { field, direction } of fields) {
        const [x, y] = [bare(a[field]), bare(b[field])];
        if (x !== y) return x < y === (direction === 'asc') ? -1 : 1;
      }
      return 0;
    });
  const kept = rows.slice(0, limit);
  for (const row of kept) for (const name in row) if (typeof row[name] === 'object') row[name] &&= String(row[name]);
  return kept;
}

/** Makes the data, in a process that then gives its memory back. @param {{ scale: number, map: object }} options */
export async function generate({ scale, map }) {
  return { ready: await (await fromExample('tpch.js')).generate(scale, map) };
}
