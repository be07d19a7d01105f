import { join } from 'node:path';
import { flush } from '@muster/backends';
import type { Clock, Timer } from '@muster/base';
import type { LogBackend, Span } from '../backend/backend.ts';
import type { LogErrorCode } from '../errors.ts';
import { AheadFile, type Frame } from './ahead-file.ts';

/** A database that takes records of many logs at once. */
export interface LateBackend extends LogBackend {
  names(): string[];
  /** The last position of a log. 0: it is empty. */
  endOf(log: string): number;
  /** The number of the newest frame that it has taken. */
  readonly taken: number;
  /** Stores all of them or none. */
  take(frames: readonly Frame[]): Promise<void>;
  /** Tells those who watch a log that it has grown. */
  wake(log: string): void;
}

/** The database gets records after this time in ms, or when they have so many bytes. */
const [lateMs, mostBytes] = [1_000, 4 * 1024 * 1024];

interface UnflushedFrame {
  readonly frame: Frame;
  readonly resolve: (isStored: true) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Two files in front of a database that one process has for itself. The database flushes the disk twice for each
 * transaction; here a record is safe after one flush, which all logs share. The database gets it later, together with
 * many others. Meanwhile, new records go to the other file.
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
  readonly #ends: Map<string, { readonly last: number; readonly number: number }> = new Map();
  /** The newest safe record of each of these logs. */
  readonly #safe: Map<string, number> = new Map();
  #waiting: UnflushedFrame[] = [];
  #writing: Promise<void> | undefined;
  #isWriting = false;
  /** What has to happen between two writes. */
  readonly #between: (() => void)[] = [];
  /** Records in the files that the database does not have, and their bytes. */
  #kept: Frame[] = [];
  #bytes = 0;
  #bringing: Promise<void> | undefined;
  #hasFailed = false;
  #timer: Timer | undefined;

  private constructor(database: LateBackend, clock: Clock, files: readonly [AheadFile, AheadFile]) {
    this.#database = database;
    this.#clock = clock;
    [this.#file, this.#other] = files;
    this.#number = this.#taken = database.taken;
  }

  /** Opens the files in a directory. What the last process has left there is in the database afterwards. */
  static async open(
    directory: string,
    { database, clock, fsync }: { readonly database: LateBackend; readonly clock: Clock; readonly fsync: boolean },
  ): Promise<WriteAhead> {
    const files: AheadFile[] = [];
    try {
      for (const name of ['ahead-1', 'ahead-2']) files.push(await AheadFile.open(join(directory, name), fsync));
      if (fsync) await flush(directory);
      const left = (await Promise.all(files.map((each) => each.frames()))).flat();
      const missing = left.filter(({ number }) => number > database.taken).sort((a, b) => a.number - b.number);
      if (missing.length > 0) await database.take(missing);
      return new WriteAhead(database, clock, files as [AheadFile, AheadFile]);
    } catch (error) {
      await Promise.all(files.map((each) => each.close()));
      throw error;
    }
  }

  names(): string[] {
    return [...new Set([...this.#database.names(), ...this.#ends.keys()])].sort();
  }

  async append(log: string, record: Uint8Array, { first, last }: Span): Promise<boolean> {
    // A full disk must not fill these files as well.
    if (this.#hasFailed) await this.#bring();
    const before = this.#ends.get(log);
    if ((before?.last ?? this.#database.endOf(log)) !== first - 1) {
      // The caller will look where the log ends, and sees only what is safe.
      if (this.#writing !== undefined) await new Promise<void>((resolve) => void this.#between.push(resolve));
      return false;
    }
    const frame = { number: (this.#number += 1), log, record };
    this.#ends.set(log, { last, number: frame.number });
    try {
      return await new Promise<true>((resolve, reject) => {
        this.#waiting.push({ frame, resolve, reject });
        this.#writing ??= this.#write();
      });
    } catch (error) {
      if (before === undefined) this.#ends.delete(log);
      else this.#ends.set(log, before);
      throw error;
    }
  }

  async newest(log: string): Promise<Uint8Array | undefined> {
    await this.#settle(log);
    return this.#database.newest(log);
  }

  async *read(log: string, after: number): AsyncGenerator<readonly Uint8Array[]> {
    await this.#settle(log);
    yield* this.#database.read(log, after);
  }

  async trim(log: string, upTo: number): Promise<void> {
    await this.#settle(log);
    await this.#database.trim(log, upTo);
  }

  async remove(log: string): Promise<void> {
    await this.#settle(log);
    await this.#database.remove(log);
  }

  watch(log: string, wake: () => void, refused: (error: unknown) => void): () => void {
    return this.#database.watch(log, wake, refused);
  }

  async close(): Promise<void> {
    while (this.#writing !== undefined) await this.#writing;
    // What cannot be brought stays in the files.
    await this.#bringing?.catch(() => undefined);
    if (this.#kept.length > 0) await this.#bring().catch(() => undefined);
    this.#timer?.cancel();
    await Promise.all([this.#file.close(), this.#other.close()]);
    await this.#database.close();
  }

  codeOf(error: unknown): LogErrorCode | undefined {
    return this.#database.codeOf?.(error);
  }

  /** One write at a time. What comes meanwhile shares the next one. */
  async #write(): Promise<void> {
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const some = this.#waiting.splice(0);
      this.#isWriting = true;
      try {
        await this.#file.write(some.map(({ frame }) => frame));
        for (const { frame, resolve } of some) {
          this.#kept.push(frame);
          this.#bytes += frame.record.length;
          this.#safe.set(frame.log, frame.number);
          resolve(true);
          this.#database.wake(frame.log);
        }
      } catch (error) {
        for (const { reject } of some) reject(error);
      }
      this.#isWriting = false;
      for (const run of this.#between.splice(0)) run();
      if (this.#bytes > mostBytes) this.#bring().catch(() => undefined);
    }
    this.#writing = undefined;
    this.#timer ??= this.#clock.after(lateMs, () => {
      this.#timer = undefined;
      this.#bring().catch(() => undefined);
    });
  }

  /** The database has all records of the log that are safe. */
  async #settle(log: string): Promise<void> {
    const number = this.#safe.get(log) ?? 0;
    while (this.#taken < number) await this.#bring();
  }

  /** Brings all records to the database that are safe when it begins. */
  #bring(): Promise<void> {
    this.#bringing ??= this.#bringAll().finally(() => (this.#bringing = undefined));
    return this.#bringing;
  }

  async #bringAll(): Promise<void> {
    const frames = await new Promise<readonly Frame[]>((resolve) => {
      if (this.#isWriting) this.#between.push(() => resolve(this.#cut()));
      else resolve(this.#cut());
    });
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

  /** All records that are safe. Later ones go to the other file, unless it is still needed. */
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
