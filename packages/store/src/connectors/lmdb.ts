// The `lmdb` connector: stores objects in an embedded LMDB database.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { BackendError } from '@muster/backends';
import { LmdbConnection } from '@muster/backends/lmdb';
import { aSwitch, aText, ClusterError, systemClock, type Clock } from '@muster/base';
import { privateDirectory } from '@muster/base/files';
import type { Backend } from '../backend/backend.ts';
import { BackendConnector, plainKeys, type ConnectorSeams } from '../backend/backend-connector.ts';
import type { Connector } from '../connector.ts';
import { checkConnector, someBytes } from '../backend/connector-rules.ts';
import { StoreError, type StoreErrorCode } from '../errors.ts';

/** Options of `lmdbConnector`. */
export interface LmdbConnectorOptions extends ConnectorSeams {
  /** The directory for the database. It must belong to the caller, and is created with mode 0700 if it is missing. */
  readonly directory: string;
  /** Named in errors. Default `lmdb`. */
  readonly name?: string;
  /** Maximum bytes of pages in use, above which a put is refused; checked by each process for itself. Default: the disk. */
  readonly budget?: number;
  /** Whether a put has reached the disk when it returns. Default true; puts of one tick share the write. */
  readonly fsync?: boolean;
}

/**
 * Stores objects in an embedded database on disk. Processes of one machine may share it. Needs the package `lmdb`. A read copies
 * the bytes out of the mapped file, because they could change once the object is removed. Keeping a transaction open instead
 * would block the reuse of its pages and of all pages freed later. Closing deletes nothing.
 * @throws ClusterError `bad_options`, also for a directory that is open to others or that a process with the same id uses in
 * another container, or if `lmdb` is not installed. StoreError `full`.
 */
export async function lmdbConnector(options: LmdbConnectorOptions): Promise<Connector> {
  checkConnector('lmdb', options, { directory: aText, budget: someBytes, fsync: aSwitch }, ['directory']);
  const { name = 'lmdb', budget, fsync = true, directory: given, clock = systemClock, entropy, report } = options;
  const directory = resolve(given);
  const open = async (): Promise<LmdbConnection> => {
    await privateDirectory(directory);
    return LmdbConnection.open('lmdb connector', { path: join(directory, 'objects.mdb'), fsync });
  };
  const connection = await open().catch((cause: unknown) => {
    if (!(cause instanceof BackendError)) throw cause;
    if (cause.code === 'full') throw new StoreError('full', { store: name, detail: cause.detail, cause });
    throw new ClusterError('bad_options', `The lmdb connector is refused: ${cause.detail}.`, { cause });
  });
  return new BackendConnector({
    clock,
    entropy,
    report,
    keys: plainKeys,
    backend: new LmdbBackend({ name, directory, connection, open, budget, clock }),
    config: { kind: 'lmdb', name, directory, fsync, ...(budget === undefined ? {} : { budget }) },
    capabilities: { reach: 'machine', durable: true, largest: Math.min(budget ?? 2 ** 30, 2 ** 30) },
  });
}

/** Milliseconds between two checks of whether the database was removed, while reads find their objects. */
const pollEvery = 1_000;

interface LmdbBackendOptions {
  readonly name: string;
  readonly directory: string;
  readonly connection: LmdbConnection;
  /** Opens the database again, in a new directory if necessary. */
  readonly open: () => Promise<LmdbConnection>;
  readonly budget: number | undefined;
  readonly clock: Clock;
}

class LmdbBackend implements Backend {
  readonly isUnstoppable = true;
  readonly #name: string;
  readonly #options: LmdbBackendOptions;
  #connection: LmdbConnection;
  readonly #budget: number | undefined;
  #nextPoll = 0;
  #isRemoved = false;
  #reopening: Promise<void> | undefined;
  /** Bytes handed over and not committed yet. */
  #pending = 0;

  constructor(options: LmdbBackendOptions) {
    this.#options = options;
    this.#name = options.name;
    this.#connection = options.connection;
    this.#budget = options.budget;
  }

  read(id: string): Uint8Array | undefined {
    return this.#current().getBinary(id) ?? this.#missing();
  }

  write(id: string, bytes: Uint8Array): Promise<unknown> {
    if (this.#isGone()) return this.#reopen().then(() => this.write(id, bytes));
    if (this.#budget !== undefined) return this.#writeWithin(this.#budget, id, bytes);
    return this.#put(id, bytes);
  }

  async #writeWithin(budget: number, id: string, bytes: Uint8Array): Promise<void> {
    this.#refuseAbove(budget, bytes.length);
    this.#pending += bytes.length;
    try {
      await this.#put(id, bytes);
    } finally {
      this.#pending -= bytes.length;
    }
  }

  #put(id: string, bytes: Uint8Array): Promise<unknown> {
    return this.#connection.commit({ entries: 1, bytes: bytes.length }, () => this.#connection.database.put(id, bytes));
  }

  size(id: string): number | undefined {
    return this.#current().getBinaryFast(id)?.length ?? this.#missing();
  }

  remove(id: string): Promise<unknown> {
    // If a copy has replaced the database, the object must be removed from that copy.
    if (this.#isGone())
      return existsSync(this.#connection.path) ? this.#reopen().then(() => this.remove(id)) : Promise.resolve();
    return this.#connection.commit({ entries: 1 }, () => this.#connection.database.remove(id));
  }

  async close(): Promise<void> {
    await this.#reopening?.catch(() => undefined);
    await this.#connection.close();
  }

  /** Whether somebody has removed the database or its lock file while it was in use. */
  #isGone(): boolean {
    return (this.#isRemoved ||= this.#connection.isRemoved() || this.#connection.hasLostLock());
  }

  #checkThere(): void {
    if (this.#isGone()) throw new Error(`the directory ${this.#options.directory} was removed, or a file in it`);
    this.#nextPoll = this.#options.clock.now() + pollEvery;
  }

  /** Called on a miss. Throws if the database was removed, since its replacement may have the object. */
  #missing(): undefined {
    this.#checkThere();
  }

  /** The database with all that other processes have committed. By itself, lmdb shows that only after a timer. */
  #current(): LmdbConnection['database'] {
    if (this.#isRemoved || this.#options.clock.now() >= this.#nextPoll) this.#checkThere();
    this.#connection.database.resetReadTxn();
    return this.#connection.database;
  }

  /**
   * Reopens the database, once for simultaneous writes. It closes first, because one of the old files may still exist.
   */
  #reopen(): Promise<void> {
    this.#reopening ??= (async () => {
      await this.#connection.close();
      this.#connection = await this.#options.open();
      this.#isRemoved = false;
    })().finally(() => (this.#reopening = undefined));
    return this.#reopening;
  }

  codeOf(error: unknown): StoreErrorCode | undefined {
    return error instanceof BackendError && error.code === 'full' ? 'full' : undefined;
  }

  #refuseAbove(budget: number, length: number): void {
    const used = this.#connection.usedBytes() + this.#pending;
    if (used + length <= budget) return;
    const detail = `${length} bytes more than ${used} exceed the budget of ${budget}`;
    throw new StoreError('full', { store: this.#name, detail });
  }
}
