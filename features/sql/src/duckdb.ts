// The driver for shards in DuckDB files. Many processes can read such a file, but none while one writes. So a writer changes a copy, which
// then replaces the file.
import { existsSync, rmSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type * as Api from '@duckdb/node-api';
import { aFunction, anObject, checkOptions, ClusterError, messageOf, orUndefined } from '@muster/base';
import { Database } from './database.ts';
import type { Connection } from './driver.ts';
import { ColumnCheckCache } from './duckdb-checks.ts';
import { bindingOf } from './duckdb-parameters.ts';
import { batchesOf, columnsOf } from './duckdb-values.ts';
import { clone, type FileOptions, inFiles, publish, rightsOf, setRights, watchFile } from './files.ts';
import { load, settingsForWriting } from './load-duckdb.ts';
import { codeOf, sql, type Sql, subquery } from './statement.ts';

type Settings = Readonly<Record<string, string>>;

interface DuckDbOptions extends FileOptions {
  /** DuckDB's settings for each open file, such as `memory_limit`. Default: one thread, since shards run side by side, and in DuckDB 2.0 no `async_threads`, with which a failed `COPY` can deadlock. */
  readonly settings?: Settings;
}

/** An open file with its cache. It is closed with its last connection. */
interface Instance {
  readonly opened: Promise<Api.DuckDBInstance>;
  users: number;
  /** A job has changed a setting, which may hold for all connections. */
  isSpoiled?: boolean;
}

function instanceOf(path: string, settings: Settings = {}): Instance {
  const own = { threads: '1', autoinstall_known_extensions: 'false', ...settings };
  const opened = load().then((api) => api.DuckDBInstance.create(path, { ...settingsForWriting(api), ...own }));
  return { opened, users: 0 };
}

/** Shards in DuckDB files, through `@duckdb/node-api` 2. Each job that writes copies its shard's file, so write in large batches. */
export function duckdb(options: DuckDbOptions = {}): Database {
  checkOptions(options, { file: aFunction, setup: aFunction, settings: anObject }, { of: 'duckdb' });
  const files = inFiles(options, 'duckdb', ['.wal', '.new.wal', '.lock']);
  const readers = new Map<string, Instance & { readonly isUnchanged: () => boolean }>();
  return new Database({
    ...files,
    dialect: 'duckdb',
    settings: options.settings,
    // File locks belong to a process, so each writer needs its own process. So does each reader, since a statement
    // holds one of the four threads of its process.
    isolation: { read: 'exclusive', write: 'exclusive' },
    nulls: { asc: 'last', desc: 'last' },
    binary: '"binary"',
    // DuckDB has no limit, but needs much memory for each value.
    maxValues: 300_000,
    tables: sql`SELECT schema_name AS schema, table_name AS name FROM duckdb_tables() WHERE database_name = current_database()`,
    isBusy: (error) => /Could not set lock|\.lock\b/.test(messageOf(error)),
    async open(replica, access) {
      const [path, setup] = [files.nameOf(replica), options.setup?.(replica)];
      // By default, all readers of a file would spill into the same temporary files.
      const spills = join(orUndefined(() => replica.dataDir) ?? tmpdir(), `duckdb-${crypto.randomUUID()}.tmp`);
      const settings = { temp_directory: spills, ...options.settings };
      if (access === 'write') return openCopy(path, settings, setup);
      let instance = readers.get(path);
      // A setup may attach a file, which works only once in an instance.
      if (!instance?.users || instance.isSpoiled || !instance.isUnchanged() || setup !== undefined) {
        instance = { isUnchanged: watchFile(path), ...instanceOf(path, { ...settings, access_mode: 'READ_ONLY' }) };
        readers.set(path, instance);
      }
      const { isUnchanged } = instance;
      const connection = await open(instance, setup);
      return { ...connection, isUsable: () => connection.isUsable() && isUnchanged() };
    },
    dump: (replica, file) => copy(files.nameOf(replica), file).then(() => rightsOf(files.nameOf(replica))),
  });
}

async function copy(path: string, to: string): Promise<void> {
  // Another program has left changes in the log. If it still has the file open, either way of opening fails.
  const hasLog = existsSync(`${path}.wal`);
  const source = await open(instanceOf(path, hasLog ? {} : { access_mode: 'READ_ONLY' }));
  try {
    if (hasLog) await source.run(sql`CHECKPOINT`);
    await clone(path, to);
  } finally {
    source.close();
  }
}

async function openCopy(path: string, settings: Settings, setup?: string): Promise<Connection> {
  await mkdir(dirname(path), { recursive: true });
  // Writers exclude each other by opening an empty database. The kernel frees its lock even after a kill.
  const lock = await instanceOf(`${path}.lock`).opened;
  try {
    for (const ending of ['.new', '.new.wal']) await rm(path + ending, { force: true });
    if (existsSync(path)) await copy(path, `${path}.new`);
    const draft = await open(instanceOf(`${path}.new`, settings), setup);
    return {
      ...draft,
      isUsable: () => false,
      async end(how) {
        await draft.end(how);
        await draft.run(sql`CHECKPOINT`);
        draft.close();
        if (existsSync(path)) await setRights(`${path}.new`, await rightsOf(path));
        await publish(path);
      },
      close() {
        draft.close();
        try {
          rmSync(`${path}.new`, { force: true });
        } finally {
          lock.closeSync();
        }
      },
    };
  } catch (error) {
    lock.closeSync();
    throw error;
  }
}

async function open(instance: Instance, setup = ''): Promise<Connection> {
  instance.users += 1;
  const opened = await instance.opened.catch((error: unknown) => {
    instance.users -= 1;
    throw error;
  });
  const connection = connectionOf(await load(), await opened.connect(), instance, () => {
    if (--instance.users === 0) opened.closeSync();
  });
  // All nodes must agree on when a day begins.
  await connection.run(sql.raw(`SET TimeZone = 'UTC'; ${setup}`)).catch((error: unknown) => {
    connection.close();
    throw error;
  });
  return connection;
}

/** Statements of a reader whose effect outlasts its transaction. */
const lasting = /(?:^|;)\s*(?:set|reset|use|pragma|call|attach|detach|load|prepare|create)\b/i;

function connectionOf(
  api: typeof Api,
  handle: Api.DuckDBConnection,
  instance: Instance,
  onClose: () => void,
): Connection {
  let isInterrupted = false;
  const checks = new ColumnCheckCache();
  const run = async (statement: Sql): Promise<Api.DuckDBResult> =>
    handle.run(...(await bindingOf(api, handle, statement)));
  return {
    begin: async () => void (await handle.run('BEGIN')),
    end(how) {
      checks.endTransaction();
      return handle.run(how);
    },
    describe: (query) =>
      checks.ask(sql`SELECT * FROM ${subquery(query)} LIMIT 0`, async (none) => columnsOf(api, await run(none))),
    inspect(query) {
      return checks.ask(query, () => this.run(query));
    },
    async run(statement) {
      const result = await run(statement);
      if (result.returnType !== api.ResultReturnType.QUERY_RESULT) return { changes: result.rowsChanged, rows: [] };
      const rows = [];
      for await (const batch of batchesOf(api, result)) rows.push(...batch);
      return { changes: result.statementType === api.StatementType.SELECT ? 0 : rows.length, rows };
    },
    async *read(query) {
      instance.isSpoiled ||= lasting.test(codeOf(query));
      const result = await handle.stream(...(await bindingOf(api, handle, query)));
      checks.confirm(columnsOf(api, result));
      yield* batchesOf(api, result);
      if (isInterrupted) throw new ClusterError('cancelled', 'The statement was interrupted.');
    },
    isUsable: () => !isInterrupted && !instance.isSpoiled,
    interrupt() {
      isInterrupted = true;
      handle.interrupt();
    },
    handle,
    close() {
      handle.closeSync();
      onClose();
    },
  };
}
