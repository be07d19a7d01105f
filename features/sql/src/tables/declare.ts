// `declareTables`: validates the user's list of tables, and returns the job that runs every stage of a `query` over
// them.
import { anInteger, anObject, aText, badOptions, checkOptions, finiteMark, isObject, type Rules } from '@muster/base';
import { job, type Job, type JobContext } from '@muster/worker/jobs';
import { Database } from '../database.ts';
import type { Declaration, FileSource } from './declaration.ts';
import { checkedOptions } from './file-options.ts';
import type { Request } from './messages.ts';

/** Options of `declareTables`. */
export interface TablesOptions {
  /** Has the tables and views that are not in `files`. Default: none. */
  readonly database?: Database;
  /**
   * The tables whose rows are spread over the shards, each with its shard column, or null if any row may be anywhere. Rows with equal
   * values in these columns must be on the same shard, also across tables. With a ring, write each row with `key: String(value)`.
   */
  readonly sharded?: Readonly<Record<string, string | null>>;
  /** The tables of which each shard has all rows. */
  readonly whole?: readonly string[];
  /**
   * The tables that are Parquet, CSV or JSON files. A path may have wildcards, and begins at the working directory of jobs. All nodes must see
   * the same files there, and Muster shares them out; if all tables are like this, it needs no shard map. A function returns the files of one
   * replica, from `dataDir` on. A table that is named only here is sharded by no column.
   * `{ path, options }` gives options to DuckDB's `read_csv`, `read_json` or `read_parquet`, such as `{ dateformat: '%m/%d/%Y' }`.
   * `{ path, format }` says that the files are `'csv'`, `'json'` or `'parquet'`, whatever their names are.
   */
  readonly files?: Readonly<Record<string, FileSource['path'] | (Pick<FileSource, 'path'> & Partial<FileSource>)>>;
  /** How many bytes of Parquet one node may receive for a step of a statement. Default 1 GiB. */
  readonly maxBytes?: number;
  /** How many bytes of Parquet a node keeps on disk for other nodes, for all statements together. Further rows pass through the service. Default 16 GiB. */
  readonly maxDiskBytes?: number;
  /** DuckDB's settings for the last stage, and for shards that are no DuckDB databases, such as `memory_limit`. Default: UTC, and one thread unless a statement runs on the only node with its data and does not depend on the order of rows. */
  readonly settings?: Readonly<Record<string, string>>;
}

const isPath = (path: unknown): boolean => typeof path === 'function' || [path].flat().every(aText.holds);
const isSource = (source: unknown): boolean => {
  if (isPath(source) || !isObject(source)) return isPath(source);
  const { path, format = 'csv', options = {}, ...others } = source as Partial<FileSource>;
  const isFormat = ['csv', 'json', 'parquet'].includes(format);
  return isPath(path) && isFormat && anObject.holds(options) && Object.keys(others).length === 0;
};
const eachValue = (holds: (value: unknown) => boolean) => (value: unknown) =>
  isObject(value) && !Array.isArray(value) && Object.values(value).every(holds);

const finite = { [finiteMark]: true };

const rules: Rules<TablesOptions> = {
  database: { holds: (value) => value instanceof Database, is: 'what duckdb(), sqlite() or postgres() returns' },
  sharded: {
    holds: eachValue((column) => column === null || aText.holds(column)),
    is: "an object like { orders: 'customer', events: null }",
  },
  whole: { holds: (value) => Array.isArray(value) && value.every(aText.holds), is: 'a list of names' },
  files: {
    holds: eachValue(isSource),
    is: "an object like { events: 'events/*.parquet', sales: { path: 'sales', format: 'csv', options: { delim: ';' } } }",
  },
  maxBytes: anInteger(1),
  maxDiskBytes: anInteger(0),
  settings: anObject,
};

/**
 * Declares the tables that `query` may read. Export the result from your jobs module as `tables`. The nodes need `@duckdb/node-api` 2.
 * @example
 * export const tables = declareTables({ database: duckdb(), sharded: { orders: 'customer' }, whole: ['countries'] });
 */
export function declareTables(options: TablesOptions): Job<unknown, AsyncGenerator<unknown, void>> {
  checkOptions(options, rules, { of: 'declareTables' });
  const { database, sharded = {}, whole = [], maxBytes = 2 ** 30, maxDiskBytes = 2 ** 34, settings = {} } = options;
  const files = new Map<string, FileSource>();
  for (const [name, given] of Object.entries(options.files ?? {})) {
    const source = typeof given === 'object' && 'path' in given ? given : { path: given };
    files.set(name, { ...source, options: checkedOptions(source.options ?? {}) });
  }
  const listed = [...Object.keys(sharded), ...whole];
  const names = [...listed, ...[...files.keys()].filter((name) => !listed.includes(name))];
  const twice = names.find((name, at) => names.findIndex((other) => other.toLowerCase() === name.toLowerCase()) !== at);
  const nowhere = database === undefined ? names.find((name) => !files.has(name)) : undefined;
  if (names.length === 0) throw badOptions('declareTables needs a table in sharded, whole or files.');
  if (twice !== undefined) throw badOptions(`The table "${twice}" is declared twice; it is either sharded or whole.`);
  if (nowhere !== undefined) throw badOptions(`The table "${nowhere}" needs a database, or a path in files.`);
  const columns = new Map(Object.entries(sharded));
  const declaration: Declaration = {
    id: crypto.randomUUID(),
    tables: new Map(names.map((name) => [name, whole.includes(name) ? undefined : (columns.get(name) ?? null)])),
    files,
    connections: database && Database.connectionsOf(database),
    needsShards: database !== undefined || [...files.values()].some(({ path }) => typeof path === 'function'),
    maxBytes,
    maxDiskBytes,
    settings,
  };
  return job({
    // DuckDB holds a thread of its process, and SQLite the process itself.
    isolation: 'exclusive',
    idempotent: true,
    resumable: true,
    ...finite,
    async *run(request: unknown, ctx: JobContext) {
      const { runStage } = await import('./stages.ts');
      yield* runStage(declaration, request as Request, ctx);
    },
  });
}
