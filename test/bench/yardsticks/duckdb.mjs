// @ts-check
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fromExample, measurer } from '../harness/analytics.mjs';

/** @typedef {string | { field: string, direction: string }} Order */
/** @typedef {{ query: (args: unknown) => { texts: string[], values: any[] }, by?: string[], of?: object }} Job */

/**
 * All shards in one DuckDB of this process, each with a connection that stays open. They are asked at the same time, and a Map adds up
 * their groups. It does only what the ten queries need, on the driver's own values: a decimal is a bigint until it is returned.
 * @param {{ map: { shards: { id: string }[] }, folder: string }} options
 * @returns {Promise<import('../harness/child.mjs').Role>}
 */
export async function client({ map, folder }) {
  const { DuckDBInstance } = await import('@duckdb/node-api');
  const { quoted } = await fromExample('database.js');
  const duckDb = await DuckDBInstance.create(':memory:', { autoinstall_known_extensions: 'false' });
  const attach = async (/** @type {string} */ name) => {
    const connection = await duckDb.connect();
    await connection.run(`ATTACH ${quoted(join(folder, `${name}.duckdb`))} AS "${name}" (READ_ONLY)`);
    await connection.run(`SET search_path = 'small.main,"${name}".main'`);
    return connection;
  };
  const small = await attach('small');
  const shards = await Promise.all(map.shards.map(({ id }) => attach(id)));
  const verbsOf = (/** @type {Job} */ { query, by = [], of = {} }) => {
    /** @param {typeof shards} connections @param {unknown} [args] */
    const ask = (connections, args) => {
      const { texts, values } = query(args);
      const text = texts.reduce((all, next, at) => `${all}$${at}${next}`);
      const bound = values.length > 0 ? values : undefined;
      return Promise.all(connections.map(async (connection) => rowsOf(await connection.run(text, bound))));
    };
    const groups = async () => summed(await ask(shards), by, Object.keys(of));
    return {
      /** @param {unknown} _ @param {{ orderBy?: Order[], limit?: number }} options */
      reduce: async (_, { orderBy = by, limit }) =>
        finished(await groups(), orderBy, limit).map((value) => ({ key: by.map((name) => value[name]), value })),
      groups: () => ({ batches: () => [groups().then((rows) => rows.map((value) => ({ value })))] }),
      /** @param {unknown} _ @param {{ by: Order[], limit: number }} options */
      merge: (_, options) => ({ toArray: async () => finished((await ask(shards)).flat(), options.by, options.limit) }),
      /** @param {unknown} args */
      stream: (args) => ({ toArray: async () => finished((await ask([small], args)).flat(), []) }),
    };
  };
  const jobs = Object.entries(await fromExample('plain/jobs.js')).map(([name, job]) => [name, job && verbsOf(job)]);
  return { verbs: { measure: await measurer({ jobs: Object.fromEntries(jobs) }, folder) } };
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
  const tpch = await fromExample('tpch.js');
  const folder = await tpch.generate(scale, map);
  // They are too large for the arguments of a process.
  writeFileSync(join(folder, 'answers.json'), JSON.stringify(await tpch.officialAnswers(scale)));
  return { ready: { folder, texts: await tpch.officialQueries() } };
}
