// One open log: implements the public `Log` on a `LogBackend`, with retries, paged reads and following. Writes go
// through `Appends`.
import { LogError } from '../errors.ts';
import type { AppendOptions, Log, LogEntry, LogFence, ReadOptions } from '../log.ts';
import type { AppendsOptions } from './appends.ts';
import { Appends } from './appends.ts';
import type { LogBackend } from './backend.ts';
import { checkAppend, checkFollow, checkPosition, checkRead } from './check.ts';
import { readRecord } from './record.ts';
import { abortedBy, backOff, bounded, counted, isPassing, retryWhileUnavailable } from './waiting.ts';

export interface BackedLogOptions extends AppendsOptions {
  /**
   * Marks an operation as active until the returned function is called. `mayBeForgotten`: it is a follower without
   * `keepAlive`.
   */
  readonly begin: (mayBeForgotten?: boolean) => () => void;
  /** The log was closed. */
  readonly closed: () => void;
}

/** How far a reader has come. */
interface ReadPosition {
  after: number | undefined;
  /** The record that ends there, if the reader has seen it. */
  seen?: Uint8Array | undefined;
}

/** Implements `Log` on top of a `LogBackend`: appends, reads and follows one log. */
export class BackedLog implements Log {
  readonly name: string;
  readonly #options: BackedLogOptions;
  readonly #appends: Appends;
  readonly #closing: AbortController = new AbortController();
  #closed: Promise<void> | undefined;
  /** The number of calls and followers that a close must end. If there are none, it need not create an error. */
  #waiters = 0;

  constructor(options: BackedLogOptions) {
    this.name = options.log;
    this.#options = options;
    this.#appends = new Appends(options);
  }

  async append(values: readonly Uint8Array[], options: AppendOptions = {}): Promise<number> {
    checkAppend(values, options);
    this.#refuseClosed();
    const done = this.#options.begin();
    return this.#appends.add(values, options.after).finally(done);
  }

  async end(): Promise<number> {
    if (!this.#appends.isGuarded) return this.#checkedEnd({ after: undefined });
    const end = await this.#call(() => this.#ownEnd());
    if (end !== undefined) return end;
    throw new LogError('conflict', { log: this.name, detail: 'it was removed, or another writer has appended' });
  }

  fence(): LogFence | undefined {
    const { backend } = this.#options;
    if (backend.removeAt === undefined) return undefined;
    this.#appends.fence();
    return {
      newest: () =>
        this.#call(async () => {
          const record = await backend.newest(this.name);
          if (record === undefined) return undefined;
          const { last, values } = readRecord(record);
          return { position: last, value: Buffer.from(values.at(-1) as Uint8Array) };
        }),
      removeAt: async (position) => {
        checkPosition('position', position);
        await this.#call(async () => backend.removeAt?.(this.name, position, await this.#appends.expected()));
      },
    };
  }

  /** Undefined: the newest record is not of this writer. */
  async #ownEnd(): Promise<number | undefined> {
    const record = await this.#options.backend.newest(this.name);
    return record && this.#options.ids.hasMade(record) ? readRecord(record).last : undefined;
  }

  async *read(options: ReadOptions = {}): AsyncGenerator<LogEntry> {
    checkRead(options);
    const cursor: ReadPosition = { after: options.after };
    const end = await this.#checkedEnd(cursor, options.signal);
    if (end === (options.after ?? 0)) return;
    for await (const entry of this.#entriesAfter(cursor, options.signal)) {
      yield entry;
      if (entry.position >= end) return;
    }
    throw new LogError('conflict', {
      log: this.name,
      detail: `it has lost the entries up to ${end} while it was read`,
    });
  }

  async *follow(options: Parameters<Log['follow']>[0] = {}): AsyncGenerator<LogEntry> {
    checkFollow(options);
    this.#refuseClosed();
    const { clock } = this.#options;
    const { keepAlive } = options;
    const begin = () => (keepAlive === false ? undefined : this.#options.begin(keepAlive === undefined));
    const wakeSignal = new WakeSignal();
    const refusal = new AbortController();
    const cursor: ReadPosition = { after: options.after };
    const stop = this.#watch(wakeSignal, refusal);
    const signals = [this.#closing.signal, options.signal, refusal.signal];
    let isChecked = (options.after ?? 0) === 0;
    let attempt = 0;
    this.#waiters += 1;
    try {
      for (;;) {
        const rung = wakeSignal.next();
        try {
          if (!isChecked) await this.#checkedEnd(cursor, options.signal);
          isChecked = true;
          for await (const entry of this.#entriesAfter(cursor, options.signal)) {
            attempt = 0;
            yield entry;
          }
          await bounded(rung, { clock, signals }).finally(begin());
        } catch (error) {
          if (!isPassing(this.#options.errorOf(error))) throw error;
          await backOff((attempt += 1), { clock, signals }).finally(begin());
        }
      }
    } finally {
      this.#waiters -= 1;
      stop();
    }
  }

  async trim(upTo: number): Promise<void> {
    checkPosition('upTo', upTo);
    await this.#call(async () => {
      const { backend, ids } = this.#options;
      const writer = this.#appends.isGuarded ? ids.writer : undefined;
      // Backends of users may not know `writer`.
      if (writer === undefined || (await this.#ownEnd()) !== undefined) await backend.trim(this.name, upTo, writer);
    });
  }

  close(): Promise<void> {
    this.#closed ??= this.#appends.settle().then(() => {
      if (this.#waiters > 0) this.#closing.abort(new LogError('closed', { log: this.name }));
      this.#options.closed();
    });
    return this.#closed;
  }

  #watch(wakeSignal: WakeSignal, refusal: AbortController): () => void {
    const { backend, errorOf } = this.#options;
    try {
      return backend.watch(
        this.name,
        () => wakeSignal.ring(),
        (error) => refusal.abort(errorOf(error)),
      );
    } catch (error) {
      throw errorOf(error);
    }
  }

  /**
   * Returns the log's end. Fails if the reader is beyond it: the store has lost entries, or they were another log's.
   */
  async #checkedEnd(cursor: ReadPosition, signal?: AbortSignal): Promise<number> {
    const { after = 0 } = cursor;
    const [end, newest] = await this.#call(async () => {
      const record = await this.#options.backend.newest(this.name, signal);
      return [record === undefined ? 0 : readRecord(record).last, record] as const;
    }, signal);
    if (end === after) cursor.seen = newest;
    if (end >= after) return end;
    throw new LogError('conflict', { log: this.name, detail: `it ends at ${end}, before ${after}` });
  }

  /** Yields the entries after a reader's position, and advances that. */
  async *#entriesAfter(cursor: ReadPosition, signal: AbortSignal | undefined): AsyncGenerator<LogEntry> {
    const pages = new Pages(this.#options.backend, this.name);
    try {
      for (;;) {
        const page = await this.#call(() => pages.next(cursor, signal), signal);
        if (page === undefined) return;
        for (const bytes of page) {
          if (signal?.aborted) throw abortedBy(signal);
          // A copy: the reader may change its values, and the store may still need these bytes.
          const { first, last, values } = readRecord(Buffer.from(bytes));
          const at = cursor.after;
          if (cursor.seen && first <= (at ?? 0))
            throw new LogError('conflict', { log: this.name, detail: `the entries up to ${at} were replaced` });
          if (at !== undefined && first > at + 1)
            throw new LogError('trimmed', { log: this.name, detail: `${at + 1} to ${first - 1} are gone` });
          for (const [n, value] of values.entries()) if (first + n > (at ?? 0)) yield { position: first + n, value };
          [cursor.after, cursor.seen] = [last, bytes];
        }
      }
    } finally {
      pages.close();
    }
  }

  async #call<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    this.#refuseClosed();
    const done = this.#options.begin();
    this.#waiters += 1;
    try {
      const { clock, timeout, errorOf, reads: answers } = this.#options;
      return await retryWhileUnavailable(counted(work, answers), {
        clock,
        timeout,
        errorOf,
        answers,
        signals: [this.#closing.signal, signal],
      });
    } finally {
      this.#waiters -= 1;
      done();
    }
  }

  #refuseClosed(): void {
    if (this.#closed !== undefined) throw new LogError('closed', { log: this.name });
  }
}

/** Reads a log's records page by page. After a failure, it resumes at the reader's position. */
class Pages {
  readonly #backend: LogBackend;
  readonly #log: string;
  #reading: AsyncIterator<readonly Uint8Array[]> | undefined;

  constructor(backend: LogBackend, log: string) {
    this.#backend = backend;
    this.#log = log;
  }

  async next({ after = 0, seen }: ReadPosition, signal?: AbortSignal): Promise<readonly Uint8Array[] | undefined> {
    const reading = (this.#reading ??= this.#backend.read(this.#log, after, seen, signal)[Symbol.asyncIterator]());
    try {
      const { done, value } = await reading.next();
      return done === true ? undefined : value;
    } catch (error) {
      this.#reading = undefined;
      throw error;
    }
  }

  /** Does not wait, since a pending read may never answer. */
  close(): void {
    void this.#reading?.return?.().catch(() => undefined);
  }
}

/** Wakes a follower. A ring is not lost while the follower reads. */
class WakeSignal {
  #ring: () => void = () => undefined;

  /** Resolves with the next ring from now on. */
  next(): Promise<void> {
    return new Promise((resolve) => (this.#ring = resolve));
  }

  ring(): void {
    this.#ring();
  }
}
