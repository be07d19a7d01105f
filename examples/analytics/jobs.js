// What runs on the nodes. Each has the file small.duckdb, and one file for each of its shards.
import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { appendFile, link, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { job } from 'muster/jobs';
import { max, min, partials, sum } from 'muster/reduce';
import { connected, execute, openDuckDb, quoted, tableOf } from './duckdb.js';

const fileOf = ({ dataDir }, name) => join(dataDir, `${name}.duckdb`);

/**
 * Attaches a file once in each process, and returns its name in SQL. Several processes of a node open the same file, which DuckDB
 * allows only for reading. A file that was replaced is attached anew, and one that is gone is an error.
 */
async function attached(ctx, duckDb, name) {
  const file = fileOf(ctx, name);
  const { ino } = await stat(file);
  const run = (sql) => connected(duckDb, (connection) => connection.run(sql));
  const attach = async () => {
    const id = randomUUID();
    // Other queries may still read the file before this one, and DuckDB refuses a path twice. So it gets a second name for a moment.
    const path = `${file}.${id}`;
    await link(file, path);
    try {
      const kept = { alias: `"${id}"`, ino: (await stat(path)).ino };
      await run(`ATTACH ${quoted(path)} AS ${kept.alias} (READ_ONLY)`);
      return kept;
    } finally {
      await rm(path);
    }
  };
  const options = { valid: (kept) => kept.ino === ino, close: (kept) => run(`DETACH ${kept.alias}`) };
  return (await ctx.local(file, attach, options)).alias;
}

/** Refuses a result whose `columns` differ from those by which the service sorts and combines it. */
async function checkColumns(connection, { sql, values, columns }, result) {
  const types = result.columnTypes();
  if (
    columns === undefined ||
    columns ===
      result
        .columnNames()
        .map((name, at) => `${name} ${types[at]}`)
        .join()
  )
    return;
  // The driver spells a few types in another way.
  const described = await (await execute(connection, `DESCRIBE ${sql}`, values)).getRows();
  const found = described.map(([name, type]) => `${name} ${type}`).join();
  if (found !== columns)
    throw new Error(`This shard has other columns (${found}) than the first (${columns}); give all the same tables.`);
}

/** Runs SQL on the small tables, and on the job's shard if it has one. */
async function select(query, ctx) {
  // Shards run side by side, so further threads would compete. Allow more if a machine has more processors than shards.
  const duckDb = await ctx.local('duckdb', () => openDuckDb({ threads: '1' }));
  const names = ctx.shard === undefined ? ['small'] : ['small', ctx.shard.id];
  const aliases = await Promise.all(names.map((name) => attached(ctx, duckDb, name)));
  return connected(duckDb, async (connection) => {
    await connection.run(`SET search_path = ${quoted(aliases.map((alias) => `${alias}.main`).join())}`);
    ctx.signal.throwIfAborted();
    const interrupt = () => connection.interrupt();
    ctx.signal.addEventListener('abort', interrupt);
    try {
      const result = await execute(connection, query.sql, query.values);
      await checkColumns(connection, query, result);
      return await tableOf(result);
    } finally {
      ctx.signal.removeEventListener('abort', interrupt);
    }
  });
}

/** Yields up to `most` rows of a query, numbered in `#`. If a node dies, the other replica goes on after the last number, or `anew`. */
export const rows = job({
  idempotent: true,
  resumable: true,
  async *run({ anew, most = Infinity, ...query }, ctx) {
    const last = anew ? 0 : (ctx.startAfter?.['#'] ?? 0);
    // Muster goes on for as long as rows come. It cannot know that these are the same again, so they count their rounds.
    const round = anew ? { '#round': (ctx.startAfter?.['#round'] ?? 0) + 1 } : undefined;
    if (round?.['#round'] > 5)
      throw new Error('The query has failed midway five times; look at the logs of the nodes.');
    let number = 0;
    for (const row of (await select(query, ctx)).rows) {
      if (++number > most) return;
      if (number > last) yield { ...row, '#': number, ...round };
    }
  },
});

/** Yields the rows of a query as groups. The columns in `by` are the key, and those in `of` are measured. */
export const grouped = job({
  idempotent: true,
  async *run({ by, of, ...query }, ctx) {
    const { typeOf, rows } = await select(query, ctx);
    const measures = {};
    for (const [name, kind] of Object.entries(of)) {
      // As bytes, texts have the order of SQL.
      const value =
        typeOf(name) === 'VARCHAR' ? (row) => (row[name] === null ? null : Buffer.from(row[name])) : (row) => row[name];
      measures[name] = { sum, min, max }[kind](value, typeOf(name) === 'DECIMAL' ? { compare: 'number' } : {});
      // A sum of no values is 0 in Muster. This measure is null then, as the sum is in SQL.
      if (kind === 'sum') measures[`#${name}`] = max((row) => (row[name] === null ? null : true));
    }
    yield* partials(ctx, rows, { by: (row) => by.map((name) => row[name]), of: measures });
  },
});

/** Receives a file in pieces. It gets its name with the last one, so no query sees half a file. */
export async function receive({ name, pieces, first = false, last = false }, ctx) {
  const file = fileOf(ctx, name);
  if (first) await rm(`${file}.part`, { force: true });
  await appendFile(`${file}.part`, Buffer.concat(pieces), { flush: last });
  if (last) await rename(`${file}.part`, file);
}

// With these three jobs, Muster moves shards.

export async function* exportShard(_, ctx) {
  yield* createReadStream(fileOf(ctx, ctx.shard.id), { highWaterMark: 2 ** 19 });
}

export function importShard({ rows: pieces, last }, ctx) {
  return receive({ name: ctx.shard.id, pieces, last }, ctx);
}

export async function dropShard(_, ctx) {
  const file = fileOf(ctx, ctx.shard.id);
  for (const each of [file, `${file}.part`]) await rm(each, { force: true });
}
