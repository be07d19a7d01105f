// Tables that are Parquet, CSV or JSON files. One job lists, sniffs and types them for a statement, and the others get its list.
import { existsSync, type Stats, statSync } from 'node:fs';
import { mkdir, truncate } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { LruCache, orUndefined } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { clone } from '../files.ts';
import type { Declaration, FileSource } from './declaration.ts';
import type { Session } from './engine.ts';
import { readingOf, withReaderAdvice } from './file-advice.ts';
import { merged } from './file-cells.ts';
import {
  isBeingWritten,
  isUnfinished,
  isUnpacked,
  type LocalFile,
  newestOf,
  textAt,
  writingTime,
} from './file-ends.ts';
import { type Piece, queryOf, rangeOf } from './file-list.ts';
import { cachePathOf } from './file-cache.ts';
import { printed } from './file-options.ts';
import { findFiles } from './file-paths.ts';
import { parquetList, textList } from './file-types.ts';
import { type Description, type FileList, type KnownFiles, type ListedFile, type Read, Stale } from './messages.ts';
import { type Found, inspect, type Tables } from './storage.ts';
import { folded } from './tree.ts';

// Caches of lists and samples, by the names, sizes and times of the files.
const lists = new LruCache<string, FileList>(2 ** 25);
const samples = new LruCache<string, Found>(2 ** 24);

/** How much of a table is copied to keep it from changing. That costs far less than to send its rows. */
const snapshotBytes = 2 ** 28;

/** At most this many recently written files are expected to grow. Each needs a reader of its own. */
const maxGrowing = 16;

interface Seen {
  readonly list: FileList;
  readonly version?: string;
}

/** Whether the table is files that all nodes see. */
export const isShared = ({ files }: Declaration, table: string): boolean =>
  files.has(table) && typeof files.get(table)?.path !== 'function';

/** Adds what the own files of all shards have shown. One shard's dates may prove the format of another one's. */
export function withProofs(
  known: readonly KnownFiles[],
  tables: readonly string[],
  shards: readonly Description[],
): KnownFiles[] {
  return tables.map((table, at) => {
    const own = known.find((each) => each.table === table);
    const all = own?.list ? [] : shards.flatMap((shard) => shard.tables[at]?.reading?.cells ?? []);
    return { ...own, table, cells: merged(all, ({ fits, favoursComma }) => [fits, favoursComma]) };
  });
}

/** The files and lines that the shards have not read. Undefined: none. */
export function leftOutBy(shards: readonly Description[]): string[] | undefined {
  const all = shards.flatMap(({ tables }) => tables.flatMap(({ reading }) => reading?.leftOut ?? []));
  return all.length > 0 ? [...new Set(all)] : undefined;
}

export class FileTables implements Tables {
  readonly #declaration: Declaration;
  readonly #ctx: JobContext;
  readonly #session: Session;
  readonly #known: readonly KnownFiles[] | undefined;
  /** A fragment reads the files that were described, even if there are others by now. */
  readonly #seen = new Map<string, Seen>();
  /** The lists of an earlier run of the statement. */
  readonly #earlier = new Map<string, FileList>();
  /** By table and name. */
  readonly #local = new Map<string, ReadonlyMap<string, LocalFile>>();
  readonly #inPlace = new Set<LocalFile>();
  /** Files that are read in place up to their listed rows, so they may grow. */
  readonly #bounded = new Set<LocalFile>();
  /** DuckDB opens the only Parquet file of a table before the first row. */
  readonly #opened: Set<LocalFile> = new Set();
  readonly #copies = new Map<LocalFile, string>();
  #takesSnapshot = false;

  /** `known`: what the last stage has found out. Undefined: it cannot see the files. */
  constructor(declaration: Declaration, ctx: JobContext, session: Session, known?: readonly KnownFiles[]) {
    this.#declaration = declaration;
    this.#ctx = ctx;
    this.#session = session;
    this.#known = known;
  }

  /** Keeps the lists of files that have at most grown since `earlier` has read them, so that the rows are the same. */
  continueAfter(earlier: FileTables): void {
    for (const [table, { list }] of earlier.#seen)
      if (earlier.filesOf(table).every((file) => existsSync(file.path) && !hasOtherContent(file)))
        this.#earlier.set(table, list);
  }

  /** From now on it provides copies of the newest files, and only the listed rows of all that may grow. */
  takeSnapshot(): void {
    this.#takesSnapshot = true;
    this.#inPlace.clear();
  }

  async describe(table: string, key: string | undefined): Promise<Found> {
    const { list: given = this.#earlier.get(table), listedAt = 0 } = this.#knownOf(table) ?? {};
    if (given) {
      if (!stillHolds(given, listedAt, await this.#find(table))) throw new Stale();
      this.#seen.set(table, { list: given });
    }
    const list = given ?? (await this.list(table));
    const isOwn = !isShared(this.#declaration, table);
    const hasRows = list.files.some(({ length }) => length > 0);
    let found: Found = hasRows ? { columns: list.columns, hasNullKey: true } : { columns: list.columns };
    // Other shards may decide how an ambiguous key is read.
    const isClear = !list.cells?.some(({ name, fits = [] }) => folded(name) === folded(key ?? '') && fits.length > 1);
    if (hasRows && isOwn && key !== undefined && isClear) found = await this.#sample(table, key);
    if (this.#known) found = { ...found, reading: readingOf(list, this.#sourceOf(table).options) };
    if (isOwn) return found;
    // Without a list, equal names and sizes show that all shards share out the same files.
    const names = this.#known ? [] : this.filesOf(table).map(({ path, size }) => `${basename(path)} ${size}`);
    return { ...found, sharedFiles: names };
  }

  async list(table: string): Promise<FileList> {
    for (let tries = 1; ; tries += 1) {
      try {
        return await this.#list(table);
      } catch (error) {
        if (tries === 3 || !this.filesOf(table).some(isOutdated)) throw withReaderAdvice(error, table);
      }
    }
  }

  async provide(table: string, reads: readonly Read[], [index, count]: readonly [number, number]): Promise<string> {
    const { list } = this.#seen.get(table) as Seen;
    const known = this.#knownOf(table);
    let pieces: Piece[] = list.files.map((file) => ({ file }));
    if (isShared(this.#declaration, table) && this.#declaration.tables.get(table) !== undefined)
      pieces = this.#known ? rangeOf(list.files, index, count) : pieces.filter((_, at) => at % count === index);
    const snapshot = this.#takesSnapshot ? newestOf(this.filesOf(table), snapshotBytes) : undefined;
    const written = this.filesOf(table)
      .filter(isBeingWritten)
      .sort((a, b) => b.mtimeMs - a.mtimeMs);
    const growing = new Set(snapshot ? written : written.slice(0, maxGrowing));
    const placed = [];
    for (const piece of pieces.filter(({ file }) => file.length > 0)) {
      const file = this.#local.get(table)?.get(piece.file.name) as LocalFile;
      const { length, rows, cutFrom } = piece.file;
      const mayGrow =
        isUnpacked(file) && (file.size !== length || growing.has(file) || Boolean(snapshot && hasGrown(file)));
      // The list of version 0.6 has no count of rows to stop at.
      const isBounded = rows !== undefined && (mayGrow || cutFrom !== undefined);
      const isCopied = mayGrow ? !isBounded : snapshot?.has(file);
      const copy = isCopied ? await this.#copyOf(file, length) : undefined;
      if (copy === undefined) this.#inPlace.add(file);
      if (isBounded) this.#bounded.add(file);
      if (list.kind === 'parquet' && list.files.length === 1) this.#opened.add(file);
      placed.push({ ...piece, path: file.path, copy, isBounded });
    }
    // The files of other replicas may have widened a type.
    const wanted = new Map(reads.flatMap((read) => read.columns).map(({ name, type }) => [folded(name), type]));
    const widened = list.columns.map(({ name, type }) => ({ name, type: wanted.get(folded(name)) ?? type }));
    const columns = list.kind === 'parquet' ? list.columns : widened;
    const cells = [...(list.cells ?? []), ...(known?.cells ?? [])];
    const isRead = (name: string): boolean => reads.length === 0 || wanted.has(folded(name));
    return queryOf(table, { ...list, columns, cells }, placed, this.#sourceOf(table).options, isRead);
  }

  /** The files that `describe` has found. */
  filesOf(table: string): LocalFile[] {
    return [...(this.#local.get(table)?.values() ?? [])];
  }

  /** Whether a file that is read in place is no longer what was listed. That may be the cause of an error. */
  hasChanged(): boolean {
    return [...this.#inPlace].some((file) => isOutdated(file) && !(this.#bounded.has(file) && hasGrown(file)));
  }

  /** Whether such a file has other content, and has not just grown. DuckDB itself notices one that is gone before it opens it. */
  isReplaced(): boolean {
    return [...this.#inPlace].some((file) => hasOtherContent(file, this.#opened.has(file)));
  }

  /** Whether such a file has grown. DuckDB may then have met the beginning of a line. */
  hasGrown(): boolean {
    return [...this.#inPlace].some((file) => !this.#bounded.has(file) && hasGrown(file));
  }

  /** Whether others can replace a file before DuckDB opens it. */
  isExposed(): boolean {
    return [...this.#inPlace].some((file) => !this.#opened.has(file));
  }

  #sourceOf(table: string): FileSource {
    return this.#declaration.files.get(table) as FileSource;
  }

  #knownOf(table: string): KnownFiles | undefined {
    return this.#known?.find((known) => known.table === table);
  }

  async #find(table: string): Promise<ReadonlyMap<string, LocalFile>> {
    const files = await findFiles(table, this.#sourceOf(table), this.#ctx, this.#session);
    const local = new Map(files.map((file) => [file.name, file]));
    this.#local.set(table, local);
    return local;
  }

  async #list(table: string): Promise<FileList> {
    const all = [...(await this.#find(table)).values()];
    const kind = all[0]?.kind ?? 'parquet';
    // How much of a file is read depends on whether it may still be finished.
    const open = new Set<LocalFile>();
    for (const file of all.filter(isBeingWritten)) if (kind !== 'parquet' || (await isUnfinished(file))) open.add(file);
    const version = JSON.stringify([this.#declaration.id, table, all, [...open].map(({ name }) => name)]);
    let list = lists.get(version);
    if (list === undefined) {
      const { path, format, options: given } = this.#sourceOf(table);
      const { tmpDir, shard } = this.#ctx;
      const hasFormat = format !== undefined;
      const analyser = { session: this.#session, kind, given, table, hasFormat, tmpDir, shapes: new Map() };
      const identity = [table, typeof path === 'function' ? shard?.id : path, kind, printed(given)];
      list = await (kind === 'parquet'
        ? parquetList(analyser, all, open)
        : textList(analyser, all, cachePathOf(this.#cacheFolder(), identity)));
      lists.set(version, list, version.length + JSON.stringify(list).length);
    }
    this.#seen.set(table, { list, version });
    return list;
  }

  /** A node in production may have no folder that lasts. Its cache then goes with the process. */
  #cacheFolder(): string {
    return orUndefined(() => this.#ctx.dataDir) ?? dirname(this.#ctx.tmpDir);
  }

  async #sample(table: string, key: string): Promise<Found> {
    const { version = '' } = this.#seen.get(table) as Seen;
    let found = samples.get(version);
    if (found === undefined) {
      found = await inspect(this.#session, `(${await this.provide(table, [], [0, 1])})`, key);
      samples.set(version, found, version.length + JSON.stringify(found).length);
    }
    return found;
  }

  async #copyOf(file: LocalFile, length: number): Promise<string | undefined> {
    if (!this.#copies.has(file)) {
      // Folders may be partitions.
      const copy = join(this.#ctx.tmpDir, `copy-${crypto.randomUUID()}`, file.path.replace(/^\w:/, ''));
      await mkdir(dirname(copy), { recursive: true });
      await clone(file.path, copy).catch((error: Error) => Promise.reject(existsSync(file.path) ? error : new Stale()));
      if (statSync(copy).size < length || statOf(file)?.ino !== file.ino) throw new Stale();
      if (statSync(copy).size > length) await truncate(copy, length);
      this.#copies.set(file, copy);
    }
    return this.#copies.get(file);
  }
}

const statOf = ({ path }: LocalFile): Stats | undefined => statSync(path, { throwIfNoEntry: false });

const isOutdated = (file: LocalFile): boolean => statOf(file)?.ctimeMs !== file.ctimeMs;

const hasGrown = (file: LocalFile, now = statOf(file)): boolean =>
  now?.ino === file.ino && now.size > file.size && isUnpacked(file);

/** `isOpen`: a file that takes its name does not count. */
function hasOtherContent(file: LocalFile, isOpen: boolean = false): boolean {
  const now = statOf(file);
  if (now === undefined) return false;
  return now.ino === file.ino ? now.mtimeMs !== file.mtimeMs && !hasGrown(file, now) : !isOpen;
}

/** Whether this node has the files of a list. They may have grown since, and others may have arrived. */
function stillHolds({ files }: FileList, listedAt: number, local: ReadonlyMap<string, LocalFile>): boolean {
  const listed = new Map<string, ListedFile>(files.map((file) => [file.name, file]));
  const fits = (file: LocalFile): boolean => {
    const { name, path, size, ctimeMs, isCandidate } = file;
    const { length, cutFrom } = listed.get(name) ?? {};
    if (length === size || cutFrom === size || length === 0 || (length === undefined && isCandidate)) return true;
    if (ctimeMs < listedAt - writingTime) return false;
    return length === undefined || (isUnpacked(file) && /[\r\n]/.test(textAt(path, length - 1, length + 1)));
  };
  return [...local.values()].every(fits) && files.every(({ name, length }) => length === 0 || local.has(name));
}
