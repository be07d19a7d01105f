// Tables that are Parquet or CSV files.
import { statSync } from 'node:fs';
import { basename, join, resolve, sep } from 'node:path';
import { badOptions, ClusterError, LruCache } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { replicaOf } from '../connections.ts';
import type { Declaration } from './declaration.ts';
import type { Session } from './engine.ts';
import type { Read } from './messages.ts';
import { noRows, projection } from './schema.ts';
import { type Found, inspect, type Tables } from './storage.ts';
import { folded, literal, quoted } from './tree.ts';

/** By the names, sizes and times of the files. To describe them, DuckDB reads from each one. */
const described = new LruCache<string, Found>(2 ** 24);

const untyped = '"NULL"';
const isCsv = (file: string): boolean => /\.[ct]sv(\.gz|\.zst)?$/i.test(file);

/** DuckDB takes each path for a pattern. */
const escaped = (path: string): string => path.replace(/[*?[]/g, '[$&]');

/** Writers keep unfinished files and their own records under such names. It counts only if the pattern does not ask for it. */
function isHidden(file: string, pattern: string): boolean {
  const isAsked = (name: string): boolean =>
    pattern.split(sep).some((part) => part === name || (part[0] === name[0] && /[*?[]/.test(part)));
  return file.split(sep).some((name) => /^[._][^=]*$/.test(name) && !isAsked(name));
}

function readerOf(files: readonly string[], options = ''): string {
  const reader = files.every(isCsv) ? 'read_csv' : 'read_parquet';
  return `${reader}([${files.map(escaped).map(literal).join(', ')}], union_by_name = true${options})`;
}

export class FileTables implements Tables {
  readonly #declaration: Declaration;
  readonly #ctx: JobContext;
  readonly #session: Session;
  /** A fragment reads the files that were described, even if there are others by now. */
  readonly #seen = new Map<string, { readonly files: readonly string[]; readonly found: Found }>();

  constructor(declaration: Declaration, ctx: JobContext, session: Session) {
    this.#declaration = declaration;
    this.#ctx = ctx;
    this.#session = session;
  }

  async describe(table: string, key: string | undefined): Promise<Found> {
    const files = await this.#filesOf(table);
    const found = await this.#describe(files, this.#isShared(table) ? undefined : key);
    this.#seen.set(table, { files, found });
    // Nodes may have mounted them in different places.
    return this.#isShared(table)
      ? { ...found, sharedFiles: this.filesOf(table).map(({ path, size }) => `${basename(path)} ${size}`) }
      : found;
  }

  async provide(table: string, reads: readonly Read[], [index, count]: readonly [number, number]): Promise<string> {
    const { files: all = [], found: { columns = [] } = {} } = this.#seen.get(table) ?? {};
    const isSharedOut = this.#isShared(table) && this.#declaration.tables.get(table) !== undefined;
    const files = isSharedOut ? all.filter((_, at) => at % count === index) : all;
    const own = files.length === all.length ? columns : (await this.#describe(files)).columns;
    if (own.every(({ type }) => type === untyped))
      return columns.length > 0 ? noRows(columns) : 'SELECT NULL WHERE false';
    // Cells are read with the type of the whole table. A number that became text afterwards would have lost its zeros.
    const wanted = new Map(
      [...columns, ...reads.flatMap((read) => read.columns)].map(({ name, type }) => [folded(name), type]),
    );
    const types = own.map(({ name }) => `${literal(name)}: ${literal(wanted.get(folded(name)) ?? 'VARCHAR')}`);
    const reader = readerOf(files, files.every(isCsv) ? `, types = {${types.join(', ')}}` : '');
    if (files.length === all.length) return `FROM ${reader}`;
    const has = new Set(own.map(({ name }) => folded(name)));
    return `${projection(columns, ({ name }) => (has.has(folded(name)) ? quoted(name) : undefined))} FROM ${reader}`;
  }

  /** The files that `describe` has found. */
  filesOf(table: string): { path: string; size: number }[] {
    return (this.#seen.get(table)?.files ?? []).map((path) => ({ path, size: statSync(path).size }));
  }

  #isShared(table: string): boolean {
    return typeof this.#declaration.files.get(table) !== 'function';
  }

  async #filesOf(table: string): Promise<string[]> {
    const given = this.#declaration.files.get(table) ?? [];
    const [base, paths] = typeof given === 'function' ? [this.#ctx.dataDir, given(replicaOf(this.#ctx))] : ['.', given];
    const files = new Set<string>();
    for (const path of [paths].flat().map((each) => resolve(base, each))) {
      const stats = statSync(path, { throwIfNoEntry: false });
      const isFolder = stats?.isDirectory();
      const rows = await this.#session.rows<{ file: string }>('SELECT file FROM glob($1) ORDER BY file', [
        isFolder ? join(escaped(path), '**') : stats ? escaped(path) : path,
      ]);
      const found = rows.filter(
        ({ file }) => !isHidden(file, path) && (!isFolder || isCsv(file) || /\.parquet$/i.test(file)),
      );
      // A replica that lacks its files must not pass for an empty one.
      if (found.length === 0)
        throw new ClusterError(
          'unavailable',
          `The table "${table}" has no file at ${path}. ${this.#isShared(table) ? 'Relative paths begin in the directory of jobs (the option directory, or --directory)' : 'For a shard without rows, let its function return []'}.`,
        );
      for (const { file } of found) files.add(file);
    }
    if (new Set([...files].map(isCsv)).size > 1)
      throw badOptions(`The table "${table}" has both CSV and other files; give it a path for one kind.`);
    return [...files];
  }

  async #describe(files: readonly string[], key?: string): Promise<Found> {
    if (files.length === 0) return { columns: [] };
    const version = JSON.stringify([
      key,
      files,
      files.map((file) => statSync(file)).map(({ size, ctimeMs }) => [size, ctimeMs]),
    ]);
    let found = described.get(version);
    if (found === undefined) {
      // A header alone would make text of every column, also for the other files and shards.
      const filled = [];
      for (const file of files)
        if (!isCsv(file) || (await this.#session.value<boolean>(`EXISTS (FROM ${readerOf([file])})`)))
          filled.push(file);
      found = await inspect(this.#session, readerOf(filled.length > 0 ? filled : files), key);
      if (filled.length === 0) found = { columns: found.columns.map(({ name }) => ({ name, type: untyped })) };
      described.set(version, found, version.length + JSON.stringify(found).length);
    }
    return found;
  }
}
