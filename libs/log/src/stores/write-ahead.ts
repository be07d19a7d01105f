// A write-ahead log in front of LMDB, for a log store that has its directory for itself (`alone`). `WriteAhead`
// acknowledges a record once it is in one of two files; such a record is called safe. It commits safe records to the
// database in bulk: after a second, at 4 MiB, or before a read. After a crash, `recover` commits what is left in the
// files.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { BackendError, isFullDisk, reasonOf } from '@muster/backends';
import type { Clock, Timer } from '@muster/base';
import { flush } from '@muster/base/files';
import type { LogBackend, Span } from '../backend/backend.ts';
import { hasId, readRecord } from '../backend/record.ts';
import type { LogErrorCode } from '../errors.ts';
import { AheadFile, unpackFrames, type Frame } from './ahead-file.ts';

/** The database behind the write-ahead files. It takes the records of many logs at once. */
export interface LateBackend extends LogBackend {
  names(): string[];
  /** Whether `names` has this log. */
  has(log: string): boolean;
  /** @throws LogError if the file is gone, so that new entries would be lost at the close */
  checkFile(): void;
  /** Whether the lock was lost. Another store may then own the directory and the write-ahead files. */
  hasLostLock(): boolean;
  /** The last position of a log. 0: it is empty. */
  endOf(log: string): number;
  /** Whether the record that ends there has this id. No id: true. */
  hasRecord(log: string, last: number, id: Uint8Array | undefined): boolean;
  removeAt(log: string, last: number, id?: Uint8Array): Promise<unknown>;
  /** The number of the newest frame that it has taken. `endOf` answers for the same moment in this turn. */
  readonly taken: number;
  /** Stores all of them or none. None: `after` is given, and `taken` is no longer that number. */
  take(frames: readonly Frame[], after?: number): Promise<void>;
  /** Reserves space for a record until the returned function is called. @throws if there is none */
  reserveSpace(bytes: number): () => void;
  /** Tells those who watch a log that it has grown. */
  wake(log: string): void;
}

/** The database gets records after this time in ms, or when they have this many bytes. */
const [lateMs, maxBytes] = [1_000, 4 * 1024 * 1024];

const fileNames = ['ahead-1', 'ahead-2'];

/**
 * Commits the records that an earlier process has left in the write-ahead files. Other processes may be doing the same.
 * @throws BackendError `refused` if the files were written for another database, or a later state of this one
 */
export async function recover(directory: string, database: LateBackend): Promise<void> {
  const read = (name: string): Promise<Buffer> =>
    readFile(join(directory, name)).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? Buffer.alloc(0) : Promise.reject(error),
    );
  const left = (await Promise.all(fileNames.map(read))).flatMap((bytes) => [...unpackFrames(bytes)]);
  const { taken } = database;
  const frames = withoutFailed(left.filter(({ number }) => number > taken));
  const ends = new Map<string, number>();
  for (const { log, record } of frames) {
    const [{ first, last }, end] = [readRecord(record), ends.get(log) ?? database.endOf(log)];
    if (first !== end + 1)
      throw misfit(directory, `the log ${JSON.stringify(log)} ends at ${end}, and they go on at ${first}`);
    ends.set(log, last);
  }
  await database.take(frames, taken);
}

/** Sorts frames, and drops those of failed writes that reached the file anyway: a later frame has their position. */
function withoutFailed(frames: readonly Frame[]): Frame[] {
  const next = new Map<string, number>();
  const newestFirst = frames.toSorted((a, b) => b.number - a.number);
  const kept = newestFirst.filter(({ log, record }) => {
    const { first, last } = readRecord(record);
    if (last >= (next.get(log) ?? Infinity)) return false;
    next.set(log, first);
    return true;
  });
  return kept.toReversed();
}

function misfit(directory: string, where: string): BackendError {
  const what = `the files ${fileNames.join(' and ')} in ${directory} do not belong to its database (${where})`;
  return new BackendError(
    'refused',
    `${what}; restore the whole directory, or remove them to go on without their entries`,
  );
}

interface End {
  readonly last: number;
  readonly record: Uint8Array;
  readonly number: number;
}

interface UnflushedFrame {
  readonly frame: Frame;
  /** Where its log ended without it, unless the database knows. */
  readonly before: End | undefined;
  readonly resolve: (isStored: true) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Two files in front of a database that one process has for itself. The database flushes the disk twice for each
 * transaction; here a record is safe after one flush, which all logs share. The database gets it later, together with
 * many others. Meanwhile, new records go to the other file.
 *
 * With LMDB alone, a message of a durable actor takes about 30 % longer (`npm run bench -- actors --only actors/lmdb`).
 */
export class WriteAhead implements LogBackend {
  readonly #database: LateBackend;
  readonly #clock: Clock;
  #file: AheadFile;
  #other: AheadFile;
  /** Whether the database has everything that is in the other file. */
  #isOtherFree = true;
  #number: number;
  /** The number of the newest record that the database has. */
  #taken: number;
  /** The ends of logs with records that the database does not have. */
  readonly #ends: Map<string, End> = new Map();
  /** The newest safe record of each of these logs. */
  readonly #safe: Map<string, number> = new Map();
  /** Logs that are being removed. Their appends wait. */
  readonly #removing: Map<string, Promise<unknown>> = new Map();
  #waiting: UnflushedFrame[] = [];
  #writing: Promise<void> | undefined;
  #isWriting = false;
  /** Callbacks that must run between two writes. */
  readonly #between: (() => void)[] = [];
  /** Records in the files that the database does not have, and their bytes. */
  #kept: Frame[] = [];
  #bytes = 0;
  /** For each record, the function that releases its reserved space in the database. */
  readonly #reservations: Map<Frame, () => void> = new Map();
  #committing: Promise<void> | undefined;
  #hasFailed = false;
  #timer: Timer | undefined;

  private constructor(database: LateBackend, clock: Clock, files: readonly [AheadFile, AheadFile]) {
    this.#database = database;
    this.#clock = clock;
    [this.#file, this.#other] = files;
    this.#number = this.#taken = database.taken;
  }

  /** Opens the files in a directory, after `recover`. */
  static async open(
    directory: string,
    { database, clock, fsync }: { readonly database: LateBackend; readonly clock: Clock; readonly fsync: boolean },
  ): Promise<WriteAhead> {
    const files: AheadFile[] = [];
    try {
      for (const name of fileNames) files.push(await AheadFile.open(join(directory, name), fsync));
      if (fsync) await flush(directory);
      return new WriteAhead(database, clock, files as [AheadFile, AheadFile]);
    } catch (error) {
      await Promise.all(files.map((each) => each.close()));
      throw error;
    }
  }

  names(): string[] {
    return [...new Set([...this.#database.names(), ...this.#ends.keys()])].sort();
  }

  has(log: string): boolean {
    return this.#ends.has(log) || this.#database.has(log);
  }

  async append(log: string, record: Uint8Array, { first, last, behind }: Span): Promise<boolean> {
    this.#database.checkFile();
    // A full disk must not fill these files as well.
    if (this.#hasFailed) await this.#commit();
    while (this.#removing.has(log)) await this.#removing.get(log);
    const before = this.#ends.get(log);
    const isSame = before ? hasId(before.record, behind) : this.#database.hasRecord(log, first - 1, behind);
    if (!isSame || (before?.last ?? this.#database.endOf(log)) !== first - 1) {
      // The caller will look where the log ends, and sees only what is safe.
      await this.#written();
      return false;
    }
    // Without room for it, the database could neither be read nor emptied.
    const release = this.#database.reserveSpace(record.length);
    const frame = { number: (this.#number += 1), log, record };
    this.#reservations.set(frame, release);
    this.#ends.set(log, { last, record, number: frame.number });
    return new Promise<true>((resolve, reject) => {
      this.#waiting.push({ frame, before, resolve, reject });
      this.#writing ??= this.#write();
    });
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    await this.#settle(log);
    return this.#database.newest(log);
  }

  async *read(log: string, after: number, seen?: Uint8Array): AsyncGenerator<readonly Uint8Array[]> {
    await this.#settle(log);
    yield* this.#database.read(log, after, seen);
  }

  async trim(log: string, upTo: number, writer?: Uint8Array): Promise<void> {
    await this.#settle(log);
    await this.#database.trim(log, upTo, writer);
  }

  async *list(): AsyncGenerator<readonly string[]> {
    yield this.names();
  }

  remove(log: string): Promise<void> {
    return this.#withoutAppends(log, () => this.#database.remove(log));
  }

  removeAt(log: string, last: number, id?: Uint8Array): Promise<void> {
    return this.#withoutAppends(log, () => this.#database.removeAt(log, last, id));
  }

  async #withoutAppends(log: string, remove: () => Promise<unknown>): Promise<void> {
    while (this.#removing.has(log)) await this.#removing.get(log);
    const removal = this.#remove(log, remove).finally(() => this.#removing.delete(log));
    this.#removing.set(
      log,
      removal.catch(() => undefined),
    );
    await removal;
  }

  /** Drains the log's pending records first, since they would bring back its end without its beginning. */
  async #remove(log: string, remove: () => Promise<unknown>): Promise<void> {
    while (this.#ends.has(log)) await (this.#safe.has(log) ? this.#settle(log) : this.#written());
    await remove();
  }

  /** Resolves after the write that is under way, if there is one. */
  async #written(): Promise<void> {
    if (this.#writing !== undefined) await new Promise<void>((resolve) => void this.#between.push(resolve));
  }

  watch(log: string, wake: () => void, refused: (error: unknown) => void): () => void {
    return this.#database.watch(log, wake, refused);
  }

  async close(): Promise<void> {
    while (this.#writing !== undefined) await this.#writing;
    // Records that cannot be committed stay in the files.
    await this.#committing?.catch(() => undefined);
    if (this.#kept.length > 0) await this.#commit().catch(() => undefined);
    this.#timer?.cancel();
    // Empty files add nothing to a database that is restored later.
    const files = [this.#file, this.#other];
    if (this.#kept.length === 0 && !this.#database.hasLostLock())
      await Promise.allSettled(files.map((each) => each.empty()));
    await Promise.all(files.map((each) => each.close()));
    await this.#database.close();
  }

  codeOf(error: unknown): LogErrorCode | undefined {
    return this.#database.codeOf?.(error);
  }

  /** Runs one write at a time. Records that arrive meanwhile share the next one. */
  async #write(): Promise<void> {
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const some = this.#waiting.splice(0);
      this.#isWriting = true;
      try {
        await this.#store(some.map(({ frame }) => frame));
        for (const { frame, resolve } of some) {
          this.#kept.push(frame);
          this.#bytes += frame.record.length;
          this.#safe.set(frame.log, frame.number);
          resolve(true);
          this.#database.wake(frame.log);
        }
      } catch (error) {
        // The waiting records may follow one that has failed, so they fail too.
        this.#fail([...some, ...this.#waiting.splice(0)], error);
      }
      this.#isWriting = false;
      for (const run of this.#between.splice(0)) run();
      if (this.#bytes > maxBytes) this.#commit().catch(() => undefined);
    }
    this.#writing = undefined;
    this.#timer ??= this.#clock.after(lateMs, () => {
      this.#timer = undefined;
      this.#commit().catch(() => undefined);
    });
  }

  /** Writes frames. On a full disk, it empties the other file and tries again, since the database never shrinks. */
  #store(frames: readonly Frame[]): Promise<void> {
    return this.#file.write(frames).catch(async (error: unknown) => {
      if (!isFullDisk(error) || !this.#isOtherFree || this.#database.hasLostLock()) throw error;
      await this.#other.empty();
      await this.#file.write(frames);
    });
  }

  #fail(frames: readonly UnflushedFrame[], cause: unknown): void {
    // Nothing would end the retries on a broken disk.
    const error = isFullDisk(cause) ? cause : new BackendError('refused', reasonOf(cause), { cause });
    for (const { frame, before, reject } of frames.toReversed()) {
      this.#release(frame);
      if (before === undefined || before.number <= this.#taken) this.#ends.delete(frame.log);
      else this.#ends.set(frame.log, before);
      reject(error);
    }
  }

  /** Waits until the database has all safe records of the log. */
  async #settle(log: string): Promise<void> {
    const number = this.#safe.get(log) ?? 0;
    while (this.#taken < number) await this.#commit();
  }

  /** Commits all records to the database that are safe when it begins. */
  #commit(): Promise<void> {
    this.#committing ??= this.#commitAll().finally(() => (this.#committing = undefined));
    return this.#committing;
  }

  async #commitAll(): Promise<void> {
    const frames = await new Promise<readonly Frame[]>((resolve) => {
      if (this.#isWriting) this.#between.push(() => resolve(this.#cut()));
      else resolve(this.#cut());
    });
    for (const frame of frames) this.#release(frame);
    try {
      await this.#database.take(frames);
    } catch (error) {
      this.#hasFailed = true;
      this.#kept = [...frames, ...this.#kept];
      throw error;
    }
    this.#taken = frames.at(-1)?.number ?? this.#taken;
    this.#hasFailed = false;
    this.#isOtherFree = true;
    for (const { log, number } of frames) {
      if (this.#ends.get(log)?.number === number) this.#ends.delete(log);
      if (this.#safe.get(log) === number) this.#safe.delete(log);
    }
  }

  #release(frame: Frame): void {
    this.#reservations.get(frame)?.();
    this.#reservations.delete(frame);
  }

  /** Takes all safe records, and switches later ones to the other file, unless that is still needed. */
  #cut(): readonly Frame[] {
    const frames = this.#kept;
    [this.#kept, this.#bytes] = [[], 0];
    if (!this.#isOtherFree) return frames;
    [this.#file, this.#other] = [this.#other, this.#file];
    this.#file.rewind();
    this.#isOtherFree = false;
    return frames;
  }
}
