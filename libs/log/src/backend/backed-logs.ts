// The part that all log stores share: opens, lists and removes logs on a `LogBackend`, and keeps the process alive
// while they are in use.
import { BackendError } from '@muster/backends';
import {
  holdProcess,
  messageOf,
  systemClock,
  systemEntropy,
  warn,
  type Clock,
  type Entropy,
  type Timer,
} from '@muster/base';
import { LogError } from '../errors.ts';
import { LogMetricsSource } from '../log-metrics-source.ts';
import type { Log, LogStore } from '../log.ts';
import { BackedLog } from './backed-log.ts';
import type { LogBackend } from './backend.ts';
import { checkName, checkPrefix } from './check.ts';
import { RecordIds } from './record.ts';
import { removeOnce } from './remove-once.ts';
import { backOff, bounded, isPassing } from './waiting.ts';

/** The dependencies that a store takes from its process rather than from its configuration. */
export interface LogSeams {
  /** Default: the system's. */
  readonly clock?: Clock | undefined;
  /** Default: the kernel's. */
  readonly entropy?: Entropy | undefined;
}

export interface BackedLogsOptions extends LogSeams, Pick<LogStore, 'name' | 'reach'> {
  readonly backend: LogBackend;
  /** The time limit of a call in ms. Default: none, for backends that always answer. */
  readonly timeout?: number | undefined;
  /** Default 1,000,000, which every bundled store can take. */
  readonly maxBytes?: number | undefined;
  /** The setting of a server that `maxBytes` follows from. Named in errors. */
  readonly limit?: string | undefined;
}

/** Converts the failure of a connection to a `LogError`. */
export function logErrorOf(cause: BackendError, store: string, log?: string): LogError {
  return new LogError(cause.code === 'full' ? 'full' : 'unavailable', { log, store, detail: cause.detail, cause });
}

/** Milliseconds between checks whether only a waiting follower keeps the process alive, which causes a warning. */
const aloneMs = 5_000;

/** Implements a store of logs on top of a `LogBackend`. */
export class BackedLogs implements LogStore {
  readonly name: string;
  readonly reach: LogStore['reach'];
  readonly maxBytes: number;
  readonly list?: (prefix?: string) => Promise<string[]>;
  readonly #backend: LogBackend;
  readonly #clock: Clock;
  readonly #entropy: Entropy;
  readonly #timeout: number | undefined;
  readonly #limit: string | undefined;
  readonly #metricsSource: LogMetricsSource;
  readonly #open: Set<Log> = new Set();
  readonly #removals: Set<Promise<unknown>> = new Set();
  readonly #closing: AbortController = new AbortController();
  readonly #reads: { count: number };
  #running = 0;
  #aloneTimer: Timer | undefined;
  #hasWarned = false;
  #release: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor({ name, reach, backend, clock, entropy, timeout, maxBytes = 1_000_000, limit }: BackedLogsOptions) {
    this.name = name;
    this.#metricsSource = new LogMetricsSource(name);
    this.reach = reach;
    this.maxBytes = maxBytes;
    this.#limit = limit;
    this.#backend = backend;
    this.#reads = backend.answers ?? { count: 0 };
    this.#clock = clock ?? systemClock;
    this.#entropy = entropy ?? systemEntropy;
    this.#timeout = timeout;
    const pages = backend.list?.bind(backend);
    if (pages) this.list = (prefix = '') => this.#list(pages, prefix);
  }

  get refusal(): string | undefined {
    return this.#backend.refusal;
  }

  open(name: string): Log {
    checkName(name);
    this.#refuseClosed();
    const log: Log = new BackedLog({
      log: name,
      backend: this.#backend,
      clock: this.#clock,
      ids: new RecordIds(this.#entropy.bytes(8)),
      timeout: this.#timeout,
      maxBytes: this.maxBytes,
      limit: this.#limit,
      metricsSource: this.#metricsSource,
      errorOf: (error) => this.#errorOf(error, name),
      begin: (mayBeForgotten) => this.#begin(mayBeForgotten),
      reads: this.#reads,
      closed: () => void this.#open.delete(log),
    });
    this.#open.add(log);
    return log;
  }

  async remove(name: string): Promise<void> {
    checkName(name);
    this.#refuseClosed();
    const done = this.#begin();
    const errorOf = (error: unknown): LogError => this.#errorOf(error, name);
    const timeLimit = { clock: this.#clock, timeout: this.#timeout, errorOf, answers: this.#backend.answers };
    const removal = removeOnce(this.#backend, name, timeLimit).finally(done);
    this.#removals.add(removal);
    await removal.finally(() => this.#removals.delete(removal));
  }

  /** The time limit is for each page, because a store may have millions of logs. After a failure, it begins again. */
  async #list(list: () => AsyncIterable<readonly string[]>, prefix: string): Promise<string[]> {
    checkPrefix(prefix);
    this.#refuseClosed();
    const [clock, timeout, signals] = [this.#clock, this.#timeout, [this.#closing.signal]];
    const done = this.#begin();
    try {
      for (let attempt = 0, until: number | undefined; ; attempt += 1) {
        const names = new Set<string>();
        let asked = clock.now();
        try {
          for (const pages = list()[Symbol.asyncIterator](); ; asked = clock.now()) {
            const page = await bounded(pages.next(), { clock, timeout, answers: this.#reads, signals });
            if (page.done === true) return [...names];
            for (const name of page.value) if (name.startsWith(prefix)) names.add(name);
          }
        } catch (error) {
          const failure = this.#errorOf(error);
          until ??= asked + (timeout ?? 0);
          if (!isPassing(failure) || clock.now() >= until) throw failure;
          await backOff(attempt, { clock, signals });
        }
      }
    } finally {
      done();
    }
  }

  close(): Promise<void> {
    this.#closed ??= this.#end();
    return this.#closed;
  }

  /** Writes finish, and reads end. */
  async #end(): Promise<void> {
    this.#closing.abort(new LogError('closed', { store: this.name }));
    await Promise.allSettled([...this.#removals, ...[...this.#open].map((log) => log.close())]);
    await this.#backend.close();
  }

  #begin(mayBeForgotten: boolean = false): () => void {
    this.#running += 1;
    if (this.#running === 1) this.#busy(true);
    if (mayBeForgotten && this.#release) this.#aloneTimer ??= this.#clock.after(aloneMs, () => this.#warnIfAlone());
    return () => {
      this.#running -= 1;
      if (this.#running === 0) this.#busy(false);
    };
  }

  /**
   * Keeps the process alive while calls are active. A retry's pause or a wait for another process has no socket for
   * that.
   */
  #busy(is: boolean): void {
    this.#release?.();
    this.#aloneTimer?.cancel();
    this.#aloneTimer = undefined;
    // Under virtual time, the call of a simulated process that was killed never ends.
    const isReal = this.reach !== 'process' && this.#clock === systemClock;
    this.#release = is && isReal ? holdProcess() : undefined;
    this.#backend.busy?.(is);
  }

  #warnIfAlone(): void {
    if (this.#hasWarned) return;
    // oxlint-disable-next-line no-restricted-globals -- only the process knows what keeps it alive
    this.#hasWarned = process.getActiveResourcesInfo().filter((kind) => !/^(?:Pipe|TTY)/.test(kind)).length === 1;
    if (!this.#hasWarned) this.#aloneTimer = this.#clock.after(aloneMs, () => this.#warnIfAlone());
    else
      warn(
        'Only a follower of a log keeps this process alive. Give `follow` `keepAlive: false` to exit, or `true` to wait.',
      );
  }

  #refuseClosed(): void {
    if (this.#closed !== undefined) throw new LogError('closed', { store: this.name });
  }

  #errorOf(error: unknown, log?: string): LogError {
    if (error instanceof LogError && error.log !== undefined) return error;
    const { name: store } = this;
    if (error instanceof LogError) return new LogError(error.code, { log, store, detail: error.detail, cause: error });
    if (error instanceof BackendError) return logErrorOf(error, store, log);
    const code = this.#backend.codeOf?.(error) ?? 'unavailable';
    return new LogError(code, {
      log,
      store,
      detail: messageOf(error),
      cause: error,
    });
  }
}
