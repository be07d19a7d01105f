// The driver for shards in SQLite files.
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { importPeer } from '@muster/backends';
import { aFunction, badOptions, checkOptions, messageOf } from '@muster/base';
import { checkNames } from './columns.ts';
import { busyTimeout } from './connections.ts';
import { Database } from './database.ts';
import type { Access, Connection, Row } from './driver.ts';
import { type FileOptions, inFiles, rightsOf, watchFile } from './files.ts';
import { codeOf, jsonOf, sql, type Sql } from './statement.ts';

/** The API that better-sqlite3 and node:sqlite have in common. */
interface Handle {
  exec(text: string): unknown;
  prepare(text: string): Prepared;
  close(): void;
}

interface Prepared {
  readonly sourceSQL?: string;
  safeIntegers?(on: true): void;
  setReadBigInts?(on: true): void;
  readonly reader?: boolean;
  columns(): { name: string; type: string | null }[];
  iterate(...values: unknown[]): Iterable<Row>;
  run(...values: unknown[]): unknown;
}

/**
 * Shards in SQLite files, through `better-sqlite3`, or else through `node:sqlite` of Node 22.16 and later. Both block their process, so the
 * jobs are `exclusive`. Writers switch a file to WAL mode.
 */
export function sqlite(options: FileOptions = {}): Database {
  checkOptions(options, { file: aFunction, setup: aFunction }, { of: 'sqlite' });
  const files = inFiles(options, 'sqlite', ['-wal', '-shm', '-journal']);
  return new Database({
    ...files,
    dialect: 'sqlite',
    isolation: { read: 'exclusive', write: 'exclusive' },
    nulls: { asc: 'first', desc: 'last' },
    binary: 'BINARY',
    maxValues: 32_766,
    tables: sql`SELECT schema, name FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'shadow') AND name NOT GLOB 'sqlite_*'`,
    isBusy: (error) => messageOf(error).includes('database is locked'),
    open: (replica, access) =>
      open(
        files.nameOf(replica),
        access,
        `${options.setup?.(replica) ?? ''}\n; PRAGMA query_only = ${access === 'read'}`,
      ),
    async dump(replica, file) {
      const source = await open(files.nameOf(replica), 'read');
      await source.run(sql`VACUUM INTO ${file}`).finally(() => source.close());
      // The copy has lost WAL mode, without which a slow reader would block writers.
      (await open(file, 'write')).close();
      return rightsOf(files.nameOf(replica));
    },
  });
}

async function handleOf(path: string): Promise<Handle> {
  type Opener = new (path: string) => Handle;
  try {
    const peer: { default: Opener } = await importPeer(
      'sqlite adapter',
      'better-sqlite3',
      // @ts-expect-error -- the package has no types
      () => import('better-sqlite3'),
    );
    return new peer.default(path);
  } catch (error) {
    const builtIn = process.getBuiltinModule('node:sqlite' as string) as
      { DatabaseSync: Opener; backup?: unknown } | undefined;
    // `backup` came together with `columns`.
    if (builtIn?.backup === undefined) throw error;
    return new builtIn.DatabaseSync(path);
  }
}

async function open(path: string, access: Access, setup = ''): Promise<Connection> {
  const isUnchanged = access === 'read' ? watchFile(path) : undefined;
  await mkdir(dirname(path), { recursive: true });
  const handle = await handleOf(path);
  try {
    handle.exec(`PRAGMA busy_timeout = ${busyTimeout}`);
    if (access === 'write') handle.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL');
    handle.exec(setup);
    return connectionOf(handle, access, isUnchanged ?? watchFile(path));
  } catch (error) {
    handle.close();
    throw error;
  }
}

/** Statements whose effect outlasts a transaction. Nothing resets that, so the connection is closed after its job. */
const lasting = /\b(?:pragma|attach|detach|create\s+temp(?:orary)?)\b|\btemp"?\s*\./i;

export function connectionOf(handle: Handle, access: Access, isUnchanged: () => boolean): Connection {
  let isClean = true;
  const changed = (): number => Number([...rowsOf(handle, sql`SELECT total_changes() AS n`)][0]?.['n']);
  return {
    isUsable: () => isClean && isUnchanged(),
    begin: async () => void handle.exec(access === 'write' ? 'BEGIN IMMEDIATE' : 'BEGIN'),
    end: async (how) => handle.exec(how),
    close: () => handle.close(),
    async run(statement) {
      isClean &&= !lasting.test(codeOf(statement));
      const [before, text] = [changed(), statement.texts.join('?')];
      if (/\bpragma\s+(\w+\.)?foreign_keys\s*[=(]/i.test(text))
        throw badOptions(
          'SQLite ignores PRAGMA foreign_keys in a transaction; make this job with another sqlite({ setup }) that runs it.',
        );
      const isScript =
        access === 'write' && statement.values.length === 0 && /;\s*\S/.test(text) && !/\breturning\b/i.test(text);
      if (isScript) handle.exec(text);
      return { rows: isScript ? [] : [...rowsOf(handle, statement)], changes: changed() - before };
    },
    *read(query) {
      isClean &&= !lasting.test(codeOf(query));
      const batch: Row[] = [];
      for (const row of rowsOf(handle, query)) if (batch.push(row) === 16) yield batch.splice(0);
      yield batch;
    },
    async describe(query) {
      isClean &&= !lasting.test(codeOf(query));
      // The result of min or max has no collation, so only the compiled statement shows how they compare.
      const steps = [...rowsOf(handle, sql`EXPLAIN ${query}`)];
      const hidesCollation = steps.some(({ opcode, p4 }) => opcode === 'CollSeq' && !String(p4).includes('BINARY'));
      // Any column can hold text, and most can hold both 1 and 1.0.
      return handle
        .prepare(query.texts.join('?'))
        .columns()
        .map(({ name, type }) => ({
          name,
          kind: 'text',
          hidesCollation,
          form: forms.find(([, declared]) => declared.test(type ?? ''))?.[0],
          canonical: /REAL|FLOA|DOUB|DECIMAL|NUMERIC/i.test(type ?? '') ? undefined : asInteger,
        }));
    },
  };
}

/** By the declared type, as SQLite finds the affinity. */
const forms = Object.entries({ bigint: /INT/i, text: /CHAR|CLOB|TEXT/i, number: /REAL|FLOA|DOUB|DECIMAL|NUMERIC/i });

function* rowsOf(handle: Handle, { texts, values }: Sql): Generator<Row> {
  const text = texts.join('?');
  const prepared = handle.prepare(text);
  // node:sqlite would ignore the rest.
  if (text.slice(prepared.sourceSQL?.length ?? text.length).trim() !== '')
    throw badOptions('The SQL has more than one statement; give db.write a list of them.');
  prepared.safeIntegers?.(true);
  prepared.setReadBigInts?.(true);
  const columns = prepared.reader === false ? [] : prepared.columns();
  const names = columns.map(({ name }) => name);
  // SQLite stores whole decimals as integers, and the others as reals.
  const decimals = columns.filter(({ type }) => /DECIMAL|NUMERIC/i.test(type ?? ''));
  checkNames(names);
  if (names.length === 0) prepared.run(...values.map(bound));
  else
    for (const row of prepared.iterate(...values.map(bound))) {
      for (const { name } of decimals)
        if (typeof row[name] === 'bigint' && Number.isSafeInteger(Number(row[name]))) row[name] = Number(row[name]);
      yield { ...row };
    }
}

const asInteger = (value: unknown): unknown => (Number.isInteger(value) ? BigInt(value as number) : value);

/** The drivers bind each number as a real, which a text column would store as '1.0'. */
function bound(value: unknown): unknown {
  if (value instanceof Date)
    throw badOptions(
      `SQLite has no type for the Date ${value.toISOString()}; pass a text or number in the form that the column has.`,
    );
  if (Array.isArray(value)) return jsonOf(value.map((item) => (item instanceof Date ? bound(item) : item)));
  return typeof value === 'boolean' || Number.isSafeInteger(value) ? BigInt(value as number) : value;
}
