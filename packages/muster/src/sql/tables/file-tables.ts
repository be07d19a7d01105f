// Tables that are Parquet, CSV or JSON files. One job lists, sniffs and types them for a statement, and the others get its list.
import { existsSync, type Stats, statSync } from 'node:fs';
import { mkdir, truncate } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { LruCache } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { clone } from '../files.ts';
import type { Declaration, FileSource } from './declaration.ts';
import type { Session } from './engine.ts';
import { readingOf, withReaderAdvice } from './file-advice.ts';
import { finishedLength, hasLines, isBeingWritten, newestOf, textAt, writingTime } from './file-ends.ts';
import { provenBy } from './file-layouts.ts';
import { type Piece, queryOf, rangeOf } from './file-list.ts';
import { findFiles, type LocalFile } from './file-paths.ts';
import { listOf } from './file-types.ts';
import { type Description, type FileList, type KnownFiles, type Read, Stale } from './messages.ts';
import { type Found, inspect, type Tables } from './storage.ts';
import { folded } from './tree.ts';

// By the names, sizes and times of the files.
const lists = new LruCache<string, FileList>(2 ** 25);
const samples = new LruCache<string, Found>(2 ** 24);

/** How much of a table is copied to keep it from changing. That costs far less than to send its rows. */
const snapshotBytes = 2 ** 28;

interface Seen {
  readonly list: FileList;
  readonly version?: string;
}

/** Whether the table is files that all nodes see. */
export const isShared = ({ files }: Declaration, table: string): boolean =>
  files.has(table) && typeof files.get(table)?.path !== 'function';

/** Adds the formats of days that the own files of any shard have proven. */
export function withProofs(
  known: readonly KnownFiles[],
  tables: readonly string[],
  shards: readonly Description[],
): KnownFiles[] {
  return tables.map((table, at) => ({
    ...known.find((each) => each.table === table),
    table,
    proven: [...new Set(shards.flatMap((shard) => shard.tables[at]?.reading?.proven ?? []))],
  }));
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
  /** DuckDB opens the only Parquet file of a table before the first row. */
  readonly #opened: Set<LocalFile> = new Set();
  readonly #copies = new Map<LocalFile, string>();
  #takesSnapshot = false;

  /** `known`: what the last stage has found out. Undefined: it, or one of its shards, is of version 0.5. */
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

  /** From now on it provides copies of the newest files, and of all that have grown. */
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
    if (hasRows && isOwn && key !== undefined) found = await this.#sample(table, key);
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
    const placed = [];
    for (const piece of pieces.filter(({ file }) => file.length > 0)) {
      const file = this.#local.get(table)?.get(piece.file.name) as LocalFile;
      const copy = await this.#copyOf(file, piece.file.length, snapshot && (snapshot.has(file) || hasGrown(file)));
      if (copy === undefined) this.#inPlace.add(file);
      if (list.kind === 'parquet' && list.files.length === 1) this.#opened.add(file);
      placed.push({ ...piece, path: file.path, copy });
    }
    // The files of other replicas may have widened a type.
    const wanted = new Map(reads.flatMap((read) => read.columns).map(({ name, type }) => [folded(name), type]));
    const widened = list.columns.map(({ name, type }) => ({ name, type: wanted.get(folded(name)) ?? type }));
    const columns = list.kind === 'parquet' ? list.columns : widened;
    const proven = [...provenBy(list.layouts), ...(known?.proven ?? [])];
    return queryOf({ ...list, columns }, placed, this.#sourceOf(table).options, proven);
  }

  /** The files that `describe` has found. */
  filesOf(table: string): LocalFile[] {
    return [...(this.#local.get(table)?.values() ?? [])];
  }

  /** Whether a file that is read in place is no longer what was listed. That may be the cause of an error. */
  hasChanged(): boolean {
    return [...this.#inPlace].some(isOutdated);
  }

  /** Whether such a file has other content, and has not just grown. DuckDB itself notices one that is gone before its turn. */
  isReplaced(): boolean {
    return [...this.#inPlace].some((file) => hasOtherContent(file, this.#opened.has(file)));
  }

  /** Whether such a file has grown. DuckDB may then have met the beginning of a line. */
  hasGrown(): boolean {
    return [...this.#inPlace].some((file) => hasGrown(file));
  }

  /** Whether DuckDB will open a file that others can replace before its turn. */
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
    const local = await this.#find(table);
    const hasQuotes = this.#sourceOf(table).options['quote'] !== '';
    const found = await Promise.all(
      [...local.values()].map(async (file) => ({ file, length: await finishedLength(file, hasQuotes) })),
    );
    const version = JSON.stringify([this.#declaration.id, table, found]);
    let list = lists.get(version);
    if (list === undefined) {
      const measured = [];
      for (const { file, length } of found)
        measured.push({ ...file, length, source: (await this.#copyOf(file, length)) ?? file.path });
      list = await listOf(this.#session, measured, this.#sourceOf(table).options);
      lists.set(version, list, version.length + JSON.stringify(list).length);
    }
    this.#seen.set(table, { list, version });
    return list;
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

  /** DuckDB reads a file to its end, so one that is growing is copied up to its listed length. Undefined: it is read in place. */
  async #copyOf(file: LocalFile, length: number, isWanted = false): Promise<string | undefined> {
    const mayGrow = hasLines(file.path) && (file.size !== length || isBeingWritten(file));
    if ((isWanted || mayGrow) && !this.#copies.has(file)) {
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
  now?.ino === file.ino && now.size > file.size && hasLines(file.path);

/** `isOpen`: a file that takes its name does not count. */
function hasOtherContent(file: LocalFile, isOpen: boolean = false): boolean {
  const now = statOf(file);
  if (now === undefined) return false;
  return now.ino === file.ino ? now.mtimeMs !== file.mtimeMs && !hasGrown(file, now) : !isOpen;
}

/** Whether this node has the files of a list. They may have grown since, and others may have arrived. */
function stillHolds({ files }: FileList, listedAt: number, local: ReadonlyMap<string, LocalFile>): boolean {
  const lengths = new Map(files.map(({ name, length }) => [name, length]));
  const fits = ({ name, path, size, ctimeMs }: LocalFile): boolean => {
    const length = lengths.get(name);
    if (length === size || length === 0) return true;
    if (ctimeMs < listedAt - writingTime) return false;
    return length === undefined || (hasLines(path) && /[\r\n]/.test(textAt(path, length - 1, length + 1)));
  };
  return [...local.values()].every(fits) && files.every(({ name, length }) => length === 0 || local.has(name));
}
