// The `file` connector: stores each object as a file in a directory.

import { hash } from 'node:crypto';
import { lstat as lookAt, rename, unlink } from 'node:fs';
import { lstat, readdir, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { aSwitch, aText, retry, systemClock, systemEntropy } from '@muster/base';
import { flush, flushPath, privateDirectory, warnOnce } from '@muster/base/files';
import { os } from '@muster/base/os';
import type { Backend } from '../backend/backend.ts';
import { BackendConnector, type ConnectorSeams } from '../backend/backend-connector.ts';
import type { Connector } from '../connector.ts';
import { checkConnector } from '../backend/connector-rules.ts';
import { StoreError, type StoreErrorCode } from '../errors.ts';
import { Checksum } from '../backend/checksum.ts';
import { IdSource } from '../id-source.ts';
import { CheckedFiles } from './checked-files.ts';
import { limitTo } from '../backend/backend.ts';
import { checksumTime, fits, latestTime, timeOf, timesWith, writtenAt } from './checksum-time.ts';
import { sharedFlush } from './shared-flush.ts';
import {
  called,
  callsFor,
  createFile,
  flushFile,
  openFile,
  readStart,
  statsOf,
  writeAll,
  type FileCalls,
} from './whole-file.ts';

/** Options of `fileConnector`. */
export interface FileConnectorOptions extends ConnectorSeams {
  /** The directory for the objects. It must belong to the caller, and is created with mode 0700 if it is missing. */
  readonly directory: string;
  /** Named in keys and errors. Default `file`. */
  readonly name?: string;
  /** Whether a put has reached the disk when it returns; otherwise it survives the process but not the power. Default true. */
  readonly fsync?: boolean;
  /**
   * Whether each object gets a checksum, as a time of its file, by which damage is found after a power failure.
   * Default true.
   */
  readonly checksums?: boolean;
}

/** An unfinished file that has not changed for this many ms counts as abandoned by its writer. */
const abandoned = 3_600_000;
/** Errors of file systems that let nobody set times. Their objects have no checksums. */
const withoutTimes: ReadonlySet<unknown> = new Set(['EPERM', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP']);
/** Open files of one connector. Node works on 4 files at a time by default; many processes may open 1,024. */
const maxOpenFiles = 32;

/**
 * Stores objects as files in one directory, which any process of the machine may share. Files appear atomically, by a rename, and
 * are named by the hash of their id, so a listing reveals no key. A full disk or quota fails with `full`; nothing else limits the
 * directory. Closing deletes nothing.
 * @throws ClusterError `bad_options`, also for a directory that is open to others.
 */
export async function fileConnector(options: FileConnectorOptions): Promise<Connector> {
  checkConnector('file', options, { directory: aText, fsync: aSwitch, checksums: aSwitch }, ['directory']);
  const { name = 'file', fsync = true, checksums = true, directory: given, clock, entropy, report } = options;
  const directory = resolve(given);
  await prepare(directory, fsync);
  const calls = await callsFor(directory);
  const backend = new FileBackend({ directory, fsync, checksums, calls });
  await backend.collect();
  if (checksums && !calls.isLocal) await backend.checkTimes();
  return new BackendConnector({
    clock,
    entropy,
    report,
    backend,
    // Released versions do not know "checksums".
    config: { kind: 'file', name, directory, fsync, ...(checksums ? {} : { checksums }) },
    // The maximum size of one read in Node.
    capabilities: { reach: 'machine', durable: true, largest: 2 ** 31 - 1 },
  });
}

async function prepare(directory: string, fsync: boolean): Promise<void> {
  await privateDirectory(directory);
  if (fsync) await flushPath(directory);
}

interface FileBackendOptions {
  readonly directory: string;
  readonly fsync: boolean;
  readonly checksums: boolean;
  readonly calls: FileCalls;
}

class FileBackend implements Backend {
  readonly #directory: string;
  readonly #fsync: boolean;
  readonly #checksums: boolean;
  readonly #calls: FileCalls;
  /**
   * Uses the system's randomness, whatever the connector's ids use: no other process may guess the name of an unfinished file.
   */
  readonly #unfinished = new IdSource(systemEntropy);
  readonly #limited = limitTo(maxOpenFiles);
  readonly #flushDirectory = sharedFlush(() => flush(this.#directory));
  readonly #checked: CheckedFiles | undefined;
  /** By ID: resolves when a write that waits for the readers of its file has ended. */
  readonly #replacing = new Map<string, Promise<unknown>>();

  constructor({ directory, fsync, checksums, calls }: FileBackendOptions) {
    this.#directory = directory;
    this.#fsync = fsync;
    this.#checksums = checksums;
    this.#calls = calls;
    if (calls.isLocal) this.#checked = new CheckedFiles();
  }

  read(id: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#limited(signal, async () => {
      if (this.#replacing.size > 0) await this.#replacing.get(id);
      const descriptor = await orNothing(openFile(this.#pathOf(id)));
      if (descriptor === undefined) return this.#assertDirectoryExists();
      try {
        return await this.#readFile(descriptor);
      } finally {
        await this.#calls.close(descriptor);
      }
    });
  }

  /** @throws StoreError `corrupt` */
  async #readFile(descriptor: number): Promise<Uint8Array> {
    const file = statsOf(descriptor);
    const stored = this.#checksums && !this.#checked?.has(file) ? checksumTime(file) : undefined;
    const checksum = stored === undefined ? undefined : new Checksum(file.size);
    const bytes = await readStart(descriptor, { least: file.size, most: file.size, take: checksum?.add });
    if (checksum === undefined || stored === undefined) return bytes;
    if (!fits(stored, timeOf(checksum.end())))
      throw new StoreError('corrupt', { detail: `the ${bytes.length} stored bytes do not fit their checksum` });
    this.#checked?.add(file);
    return bytes;
  }

  write(id: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    return this.#limited(signal, () => this.#write(id, bytes, signal));
  }

  async #write(id: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    const unfinished = this.#newPath();
    try {
      await this.#writeFile(unfinished, bytes);
      signal.throwIfAborted();
      const replace = (): Promise<void> => called((done) => rename(unfinished, this.#pathOf(id), done));
      try {
        await replace();
      } catch (error) {
        if (!os.files.isBusy(error)) throw error;
        await this.#afterReaders(id, replace, signal);
      }
      if (this.#fsync) await this.#flushDirectory();
    } catch (error) {
      await rm(unfinished, { force: true }).catch(() => {}); // The next connector collects it.
      throw error;
    }
  }

  /**
   * Retries the rename, since Windows cannot replace an open file. New reads wait meanwhile, or a file that is read all
   * the time would never be free.
   */
  async #afterReaders(id: string, replace: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const replaced = retry(replace, {
      clock: systemClock,
      entropy: systemEntropy,
      signal,
      holdsProcess: true,
      backoff: { first: 2, max: 100 },
      isTemporary: (error, attempt) => attempt < 10 && os.files.isBusy(error),
    });
    const ended = replaced.catch(() => undefined);
    this.#replacing.set(id, ended);
    await ended;
    if (this.#replacing.get(id) === ended) this.#replacing.delete(id);
    await replaced;
  }

  /** Writes a file that will be renamed, with its checksum. */
  async #writeFile(unfinished: string, bytes: Uint8Array): Promise<void> {
    const descriptor = await createFile(unfinished);
    try {
      const checksum = this.#checksums ? new Checksum(bytes.length) : undefined;
      await writeAll(descriptor, bytes, checksum?.add);
      if (checksum) await this.#storeChecksum(descriptor, checksum.end());
      if (this.#fsync) await flushFile(descriptor);
    } finally {
      await this.#calls.close(descriptor);
    }
  }

  async #storeChecksum(descriptor: number, checksum: string): Promise<void> {
    try {
      await this.#calls.setTimes(descriptor, ...timesWith(timeOf(checksum), statsOf(descriptor)));
    } catch (error) {
      if (!withoutTimes.has((error as NodeJS.ErrnoException).code)) throw error;
    }
  }

  /** Uses a callback, because Node's promise for it costs a fifth of the total time. */
  size(id: string): Promise<number | undefined> {
    return new Promise((resolve, reject) => {
      lookAt(this.#pathOf(id), (error, found) => {
        if (error === null) resolve(found.isFile() ? found.size : undefined);
        else if (isAbsence(error)) resolve(this.#assertDirectoryExists());
        else reject(error);
      });
    });
  }

  /** Uses a callback for speed, like `size`. */
  remove(id: string): Promise<void> {
    return new Promise((resolve, reject) => {
      unlink(this.#pathOf(id), (error) => {
        if (error === null || isAbsence(error)) resolve();
        else reject(error);
      });
    });
  }

  /** The directory was removed while it was in use. */
  isUnprepared(error: unknown): boolean {
    return isAbsence(error);
  }

  prepare(): Promise<void> {
    return prepare(this.#directory, this.#fsync);
  }

  /** The rest of the process has too many files open, or Windows refuses because another process has this one open. */
  isTemporary(error: unknown): boolean {
    const { code } = error as NodeJS.ErrnoException;
    return code === 'EMFILE' || code === 'ENFILE' || os.files.isBusy(error);
  }

  async close(): Promise<void> {}

  codeOf(error: unknown): StoreErrorCode | undefined {
    const { code = '' } = error as NodeJS.ErrnoException;
    return code === 'ELOOP' || code === 'EISDIR' ? 'corrupt' : undefined;
  }

  /**
   * Removes unfinished files of dead writers. It uses the file system's clock, since other machines may share the
   * directory.
   */
  async collect(): Promise<void> {
    const unfinished = (await readdir(this.#directory)).filter((name) => name.startsWith('new-'));
    if (unfinished.length === 0) return;
    const now = await this.#now();
    for (const path of unfinished.map((name) => join(this.#directory, name))) {
      const found = await orNothing(lstat(path));
      if (found !== undefined && now - writtenAt(found) > abandoned) await rm(path, { force: true });
    }
  }

  /** Warns if the file system forgets checksums. If no file can be created, the first put reports why. */
  async checkTimes(): Promise<void> {
    const probe = this.#newPath();
    const isKept = await this.#keepsTime(probe).catch(({ code }: NodeJS.ErrnoException) => !withoutTimes.has(code));
    await rm(probe, { force: true }).catch(() => {});
    const text = `The file system of ${this.#directory} does not keep the times that are the checksums of objects, so damage to raw bytes is not found. Set checksums: false to accept that.`;
    if (!isKept) warnOnce(`times of ${this.#directory}`, text, 'MUSTER_CHECKSUMS');
  }

  async #keepsTime(probe: string): Promise<boolean> {
    await writeFile(probe, 'x', { flag: 'wx', mode: 0o600 });
    await utimes(probe, ...timesWith(latestTime - 86_400, await lstat(probe)));
    await readFile(probe);
    return checksumTime(await lstat(probe)) === latestTime - 86_400;
  }

  async #now(): Promise<number> {
    const probe = this.#newPath();
    const descriptor = await createFile(probe);
    try {
      return statsOf(descriptor).mtimeMs;
    } finally {
      await this.#calls.close(descriptor);
      await rm(probe, { force: true });
    }
  }

  /** Throws if the directory is gone: the objects are then lost, not merely missing. */
  async #assertDirectoryExists(): Promise<undefined> {
    if ((await orNothing(lstat(this.#directory))) === undefined) {
      throw new Error(`the directory ${this.#directory} was removed`);
    }
  }

  #newPath(): string {
    return `${this.#directory}/new-${this.#unfinished.next()}`;
  }

  #pathOf(id: string): string {
    return `${this.#directory}/${hash('sha256', id)}`;
  }
}

/** Resolves with undefined if the file does not exist. */
async function orNothing<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (isAbsence(error)) return undefined;
    throw error;
  }
}

function isAbsence(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT';
}
