import type { Clock, ErrorCode } from '@muster/base';
import { backoffDelay, ClusterError, JobError, onAbort } from '@muster/base';
import type { RowSource } from '../../row-reader.ts';
import { Items } from './items.ts';
import { ResultBuffer } from './result-buffer.ts';
import type { MapRunOptions } from './map-options.ts';

// Runs `cluster.map`: calls a job for each item of a source, with bounded concurrency and buffering. Its steps:
//
//   pull      the reader is done with its results, and wants more
//   #advance  after every event: starts calls while slots are free, takes items while the buffer has capacity, and wakes the reader
//   #add      puts an item into the open batch, or makes it a call of its own
//   #start    makes the call. It goes to another node by itself, if the job allows that
//   #settle   puts the outcome of an item into the result buffer, or queues it again after a pause
//
// The unfinished items of a batch go back to the front of the queue: items that have not run together, and others one by one if
// they may run twice.

/** The value of an item, or why it has none. */
export type Settled = { readonly value: unknown; readonly error?: undefined } | { readonly error: ClusterError };

/**
 * The cluster functions that a map needs. `index`: of the first item, for progress. Calls reject with a `ClusterError`, and never
 * throw.
 */
export interface MapPort {
  readonly clock: Clock;
  /** The default concurrency, which may change during the map. */
  concurrency(): number;
  /** How many calls may be under way now, if that differs from the default. */
  window?(): number;
  call(item: unknown, index: number, signal: AbortSignal, retry: Retries | undefined): Promise<unknown>;
  /** Returns the outcomes of the first items, at least one. Absent: each item travels alone. */
  readonly batch?: (
    items: readonly Uint8Array[],
    index: number,
    signal: AbortSignal,
    retry: Retries,
  ) => Promise<readonly Settled[]>;
  /** Whether the items of a batch that has failed with this error may run again without `retry`. Default: no. */
  mayRepeat?(error: ClusterError): boolean;
  /** Undefined: this item must travel alone, and only once. */
  pack(item: unknown): Uint8Array | undefined;
  unpack(packed: Uint8Array): unknown;
  /** Aborted when no call can be made any more. */
  readonly closed?: AbortSignal;
  /** Keeps the process alive until the returned function is called. */
  hold?(): () => void;
  /** Frees results that nobody will read. */
  release?(rows: readonly unknown[]): void;
}

/** The options that a map reads itself. */
export type MappingOptions = MapRunOptions & { readonly signal?: AbortSignal; readonly retry?: Retries };

/** The progress of a map. */
export interface MapStats {
  /** Items that were taken from the source. */
  readonly taken: number;
  /** Items that have a value, and items that have failed for good. */
  readonly done: number;
  readonly failed: number;
  /** Items that were sent again one by one, because their batch has failed as a whole. */
  readonly repeated: number;
}

interface Entry {
  readonly index: number;
  readonly item: unknown;
  /** A copy from when it was taken, since a source may use its objects again. Only for batches and retries. */
  readonly packed: Uint8Array | undefined;
  /** How often its job has thrown. */
  readonly failures: number;
}

/** A batch with this many bytes is full. */
const batchBytes = 2 ** 20;

const pauses = { first: 50, max: 500 };

/** No later item would fare better, so these errors end a map also with `partial`. */
const fatal: ReadonlySet<ErrorCode> = new Set(['closed', 'cancelled', 'bad_options', 'unknown_job']);

/** Runs a job for each item of a source. It begins when it is first read. */
export class Mapping<Result> implements RowSource<Result> {
  readonly job: string;
  /** Resolves when the source is closed, as far as one can wait for that. */
  closed: Promise<void> | undefined;
  readonly #items: Items;
  readonly #options: MappingOptions;
  readonly #port: MapPort;
  readonly #retries: ReturnType<typeof retriesOf>;
  readonly #results: ResultBuffer<unknown>;
  readonly #stop: AbortController = new AbortController();
  readonly #counts = { done: 0, failed: 0, repeated: 0 };
  /** `draining`: it takes no more items. `over`: nothing runs, and only ready results are left. */
  #state: 'new' | 'taking' | 'draining' | 'over' = 'new';
  /** The error to throw after the last result. */
  #failure: { readonly error: unknown } | undefined;
  #batch: number;
  #open: Entry[] = [];
  #openBytes = 0;
  #stopWaiting: (() => void) | undefined;
  /** Calls that wait for a slot. */
  readonly #queue: (readonly Entry[])[] = [];
  #running = 0;
  /** Whether it waits for the source. */
  #awaitsSource = false;
  #wake: (() => void) | undefined;
  #unlisten: (() => void) | undefined;

  /** The options must be valid. @throws ClusterError `bad_options` if the items are not iterable */
  constructor(job: string, items: unknown, options: MappingOptions, port: MapPort) {
    this.job = job;
    this.#items = new Items(job, items);
    this.#options = options;
    this.#port = port;
    this.#results = new ResultBuffer(options.ordered !== false);
    this.#batch = port.batch === undefined ? 1 : (options.batch ?? 1);
    this.#retries = retriesOf(options.retry);
  }

  get stats(): MapStats {
    return { taken: this.#results.taken, ...this.#counts };
  }

  async pull(): Promise<readonly Result[] | undefined> {
    const results = this.#results;
    if (this.#state === 'new') this.#begin();
    results.release();
    this.#advance();
    if (!results.hasReady && this.#state !== 'over') await new Promise<void>((resolve) => (this.#wake = resolve));
    // Results count as held until the next pull. If the reader had all, nothing would run while it works.
    if (results.hasReady) return results.take(Math.ceil(this.#capacity() / 4)) as Result[];
    await this.closed;
    const failure = this.#failure;
    this.end();
    if (failure !== undefined) throw failure.error;
    return undefined;
  }

  end(unread: readonly unknown[] = []): void {
    this.#unlisten?.();
    this.#port.release?.([...unread, ...this.#results.take(Infinity)]);
    this.#finish(undefined);
  }

  #begin(): void {
    this.#state = 'taking';
    const { closed } = this.#port;
    if (closed !== undefined)
      onAbort(
        this.#stop.signal,
        onAbort(closed, () => this.#advance()),
      );
    const { signal } = this.#options;
    if (signal === undefined) return;
    const cancel = (): void => {
      this.end();
      const error = new ClusterError('cancelled', 'The caller cancelled.', { job: this.job, cause: signal.reason });
      this.#failure = { error };
    };
    if (signal.aborted) cancel();
    else this.#unlisten = onAbort(signal, cancel);
  }

  #concurrency(): number {
    return this.#options.concurrency ?? this.#port.concurrency();
  }

  #window(): number {
    return this.#options.concurrency ?? this.#port.window?.() ?? this.#port.concurrency();
  }

  /** The most items that it may hold. */
  #capacity(): number {
    const { buffer } = this.#options;
    const calls = this.#concurrency();
    return buffer === undefined ? 4 * Math.max(calls, this.#window()) * this.#batch : calls * this.#batch + buffer;
  }

  #advance(): void {
    const [results, window, room] = [this.#results, this.#window(), this.#capacity()];
    while (this.#state !== 'over' && this.#running < window) {
      const entries = this.#queue.shift();
      if (entries !== undefined) this.#start(entries);
      else if (this.#state === 'taking' && results.held < room && !this.#awaitsSource) this.#take();
      else break;
    }
    if (this.#open.length > 0)
      this.#stopWaiting ??= this.#after(this.#options.batchWait ?? 10, () => this.#closeBatch());
    if (this.#state === 'draining' && results.isComplete) this.#finish(this.#failure);
    // A map that only waits for its source has no call that would fail when the handle closes.
    if (this.#awaitsSource && this.#state === 'taking' && this.#running === 0 && this.#port.closed?.aborted === true)
      this.#finish({ error: new ClusterError('closed', 'The cluster handle was closed.', { job: this.job }) });
    if (results.hasReady) this.#wakeReader();
  }

  #take(): void {
    try {
      const step = this.#items.next();
      if (!(step instanceof Promise)) return this.#add(step);
      void this.#await(step);
    } catch (error) {
      this.#drain({ error });
    }
  }

  async #await(step: Promise<IteratorResult<unknown>>): Promise<void> {
    this.#awaitsSource = true;
    try {
      this.#add(await step);
    } catch (error) {
      this.#drain({ error });
    }
    this.#awaitsSource = false;
    this.#advance();
  }

  #add({ done, value: item }: IteratorResult<unknown>): void {
    if (this.#state !== 'taking') return;
    if (done === true) return this.#drain(undefined);
    const packed = this.#batch > 1 || this.#retries.thrown > 0 ? this.#port.pack(item) : undefined;
    const entry = { index: this.#results.taken, item, packed, failures: 0 };
    this.#results.taken += 1;
    if (packed === undefined) return void this.#queue.push([entry]);
    if (this.#openBytes + packed.length > batchBytes) this.#closeBatch();
    this.#open.push(entry);
    this.#openBytes += packed.length;
    if (this.#open.length >= this.#batch || this.#openBytes >= batchBytes) this.#closeBatch();
  }

  #closeBatch(): void {
    if (this.#open.length > 0) this.#queue.push(this.#open);
    this.#open = [];
    this.#openBytes = 0;
    this.#stopWaiting?.();
    this.#stopWaiting = undefined;
  }

  #start(entries: readonly Entry[]): void {
    const [first] = entries;
    if (first === undefined || first.index > this.#results.endsAt) return;
    const port = this.#port;
    const { signal } = this.#stop;
    const { index, item, packed } = first;
    this.#running += 1;
    if (entries.length > 1 && port.batch !== undefined) {
      const items = entries.map((entry) => entry.packed as Uint8Array);
      return void port.batch(items, index, signal, this.#retries.ofBatch).then(
        (outcomes) => (this.#answered(entries, outcomes), this.#ended()),
        (error: ClusterError) => (this.#split(entries, error), this.#ended()),
      );
    }
    port.call(packed === undefined ? item : port.unpack(packed), index, signal, this.#retries.ofCall).then(
      (value) => (this.#settle(first, { value }), this.#ended()),
      // A call may fail without any I/O. With `partial`, a source of such items would keep timers and sockets waiting.
      (error: ClusterError) => port.clock.soon(() => (this.#settle(first, { error }), this.#ended())),
    );
  }

  #ended(): void {
    this.#running -= 1;
    this.#advance();
  }

  #answered(entries: readonly Entry[], outcomes: readonly Settled[]): void {
    for (const [at, outcome] of outcomes.entries()) this.#settle(entries[at] as Entry, outcome);
    if (outcomes.length < entries.length) this.#queue.unshift(entries.slice(outcomes.length));
  }

  /** A batch has failed as a whole, and nobody knows which of its items is to blame. */
  #split(entries: readonly Entry[], error: ClusterError): void {
    if (this.#state === 'over') return;
    const asked = this.#options.retry?.[error.code];
    const mayRepeat = asked === undefined ? this.#port.mayRepeat?.(error) === true : asked > 0;
    if (fatal.has(error.code) || !mayRepeat) {
      for (const entry of entries) this.#settle(entry, { error });
      return;
    }
    this.#counts.repeated += entries.length;
    this.#queue.unshift(...entries.map((entry) => [entry]));
  }

  #settle(entry: Entry, outcome: Settled): void {
    const { index, item, packed, failures } = entry;
    const isPartial = this.#options.partial === true;
    if (outcome.error === undefined) {
      const { value } = outcome;
      if (this.#state === 'over') return this.#port.release?.([value]);
      this.#counts.done += 1;
      return this.#results.add(index, isPartial ? { index, item, value } : value);
    }
    if (this.#state === 'over') return;
    if (outcome.error.code === 'job_failed' && failures < this.#retries.thrown && packed !== undefined) {
      const again = (): void => void this.#queue.unshift([{ ...entry, failures: failures + 1 }]);
      return void this.#after(backoffDelay(pauses, failures), again);
    }
    this.#counts.failed += 1;
    const error = errorOfItem(outcome.error, index, item);
    if (fatal.has(error.code)) return this.#finish({ error });
    if (isPartial) return this.#results.add(index, { index, item, error });
    if (index > this.#results.endsAt) return;
    this.#results.endsAt = index;
    this.#drain(undefined);
    this.#failure = { error };
  }

  /** Stops taking items, and finishes those that it has. */
  #drain(failure: { readonly error: unknown } | undefined): void {
    if (this.#state !== 'taking') return;
    this.#state = 'draining';
    this.#failure = failure;
    this.#closeBatch();
  }

  #finish(failure: { readonly error: unknown } | undefined): void {
    this.#failure = failure;
    if (this.#state === 'over') return;
    this.#state = 'over';
    this.#closeBatch();
    this.#queue.length = 0;
    this.#stop.abort();
    this.#port.release?.(this.#results.dropEarly());
    this.closed = this.#items.close();
    this.#wakeReader();
  }

  /**
   * Runs `run` after `ms`, and keeps the process alive meanwhile, since no call may be running. The returned function
   * cancels it, and so does the end of the map.
   */
  #after(ms: number, run: () => void): () => void {
    const release = this.#port.hold?.();
    const timer = this.#port.clock.after(ms, () => (cancel(), run(), this.#advance()));
    const cancel = (): void => (timer.cancel(), unlisten(), release?.());
    const unlisten = onAbort(this.#stop.signal, cancel);
    return cancel;
  }

  #wakeReader(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}

/** Copies the error, and adds the item that it is about. */
function errorOfItem(error: ClusterError, index: number, item: unknown): ClusterError {
  const { code, job, node, ref, detail, trace, retryAfter, cause } = error;
  const known = { job, node, ref, detail, trace, retryAfter, cause };
  const text = `Item ${index}: ${error.text}`;
  const told = code === 'job_failed' ? new JobError(text, known) : new ClusterError(code, text, known);
  // Not enumerable: an item may be large or secret, and errors are logged.
  return Object.defineProperties(told, { index: { value: index, enumerable: true }, item: { value: item } });
}

type Retries = { readonly [Code in ErrorCode]?: number };

/** How the retries of a map are divided between the map and its calls. */
interface RetrySplit {
  /** The map repeats an item whose job has thrown. A call would ask every node for each retry. */
  readonly thrown: number;
  readonly ofCall: Retries | undefined;
  /** A batch only goes to another node if its own is lost or does not take it. */
  readonly ofBatch: Retries;
}

function retriesOf(retry: Retries = {}): RetrySplit {
  const { job_failed: thrown = 0, ...others } = retry;
  const never = Object.fromEntries(Object.entries(others).filter(([, times]) => times === 0));
  return {
    thrown,
    ofCall: Object.keys(others).length === 0 ? undefined : others,
    ofBatch: { ...never, executor_lost: 0, timeout: 0 },
  };
}
