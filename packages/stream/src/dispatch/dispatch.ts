import {
  aFunction,
  anInteger,
  anObject,
  backoffDelay,
  checkOptions,
  ClusterError,
  MusterError,
  pause,
  systemClock,
  type Clock,
  type Rules,
  type Timer,
} from '@muster/base';
import PQueue from 'p-queue';
import type { StreamConsumer } from '../consumer/stream-consumer.ts';
import type { StreamEvent } from '../consumer/stream-event.ts';

/** A job of a cluster, such as `cluster.jobs.resize`, or any function like it. */
export type DispatchedJob<Args, Result> = (
  args: Args,
  options: { readonly signal: AbortSignal },
) => PromiseLike<Result>;

export interface DispatchProgress {
  /** Events whose job has succeeded. */
  readonly done: number;
  /** Events that went to the dead letters. */
  readonly failed: number;
  /** Further attempts. */
  readonly retried: number;
  /** Jobs that run now. */
  readonly running: number;
  /** Events that the consumer's group has not acknowledged. */
  readonly behind: number;
}

export interface DispatchOptions<T, Args, Result> {
  /** Jobs at a time. Default 8. */
  readonly concurrency?: number | undefined;
  /** Makes the job's arguments. Default: the reference of a large value, and a small value itself. */
  readonly args?: ((event: StreamEvent<T>) => Args | Promise<Args>) | undefined;
  /** Events with the same key run one after another, in order. Default: in any order. */
  readonly key?: ((event: StreamEvent<T>) => string | undefined) | undefined;
  /** Attempts of one event, before it goes to the dead letters. Errors that pass, as when no node has room, do not count. Default 5. */
  readonly attempts?: number | undefined;
  /** Milliseconds before the second attempt; twice as many before each further one, up to a minute. Default 200. */
  readonly backoff?: number | undefined;
  /** Takes each result. The event is acknowledged afterwards; if this throws, the job runs again. */
  readonly onResult?: ((result: Result, event: StreamEvent<T>) => void | Promise<void>) | undefined;
  /** Called every second, and at the end. */
  readonly onProgress?: ((progress: DispatchProgress) => void) | undefined;
  /** Ends it: running jobs are killed, and their events handed back. */
  readonly signal?: AbortSignal | undefined;
  readonly clock?: Clock | undefined;
}

const rules: Rules<DispatchOptions<unknown, unknown, unknown>> = {
  concurrency: anInteger(1),
  args: aFunction,
  key: aFunction,
  attempts: anInteger(1),
  backoff: { holds: (value) => Number(value) >= 0, is: 'a number of milliseconds' },
  onResult: aFunction,
  onProgress: aFunction,
  signal: anObject,
  clock: anObject,
};

/**
 * Runs a job for each event of a stream. Jobs get references, so a large value goes directly from its store to the node that runs the
 * job. An event is acknowledged when its job has succeeded. Resolves when the stream has ended, or was aborted by `signal`.
 * @throws ClusterError `bad_options`, and what the consumer throws
 */
export async function dispatch<T, Args, Result>(
  stream: StreamConsumer<T>,
  job: DispatchedJob<Args, Result>,
  options: DispatchOptions<T, Args, Result> = {},
): Promise<DispatchProgress> {
  checkOptions(options, rules, { of: 'dispatch' });
  return new Dispatch(stream, job, options).run();
}

const longestPause = 60_000;

class Dispatch<T, Args, Result> {
  readonly #stream: StreamConsumer<T>;
  readonly #job: DispatchedJob<Args, Result>;
  readonly #options: DispatchOptions<T, Args, Result>;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #queue: PQueue;
  readonly #handling = new Set<Promise<void>>();
  /** The last event of each key. */
  readonly #lastOf = new Map<string, Promise<void>>();
  #done = 0;
  #failed = 0;
  #retried = 0;
  #timer: Timer | undefined;
  /** What ends it early. */
  #failure: { readonly error: unknown } | undefined;

  constructor(stream: StreamConsumer<T>, job: DispatchedJob<Args, Result>, options: DispatchOptions<T, Args, Result>) {
    const { clock = systemClock, concurrency = 8, signal = new AbortController().signal } = options;
    this.#stream = stream;
    this.#job = job;
    this.#options = options;
    this.#clock = clock;
    this.#signal = signal;
    this.#queue = new PQueue({ concurrency });
    // Events that wait here are missed by other consumers of the group. Only where keys decide, later events may overtake.
    if (options.key === undefined) stream.window = Math.min(stream.window, 4 * concurrency);
  }

  async run(): Promise<DispatchProgress> {
    if (this.#options.onProgress) this.#report();
    try {
      for (;;) {
        if (this.#options.key === undefined) await this.#slot();
        const event = this.#failure || this.#signal.aborted ? undefined : await this.#stream.receive(this.#signal);
        if (event === undefined) break;
        this.#begin(event);
      }
    } finally {
      await Promise.all(this.#handling);
      this.#timer?.cancel();
    }
    if (this.#failure) throw this.#failure.error;
    const progress = await this.#progress();
    this.#options.onProgress?.(progress);
    return progress;
  }

  /** Resolves when another job can run at once. */
  async #slot(): Promise<void> {
    const queue = this.#queue;
    while (queue.pending >= queue.concurrency) await new Promise((resolve) => void queue.once('next', resolve));
  }

  #begin(event: StreamEvent<T>): void {
    const key = this.#options.key?.(event);
    const before = key === undefined ? undefined : this.#lastOf.get(key);
    const handled = this.#handle(event, before).catch((error: unknown) => void (this.#failure ??= { error }));
    this.#handling.add(handled);
    if (key !== undefined) this.#lastOf.set(key, handled);
    void handled.then(() => {
      this.#handling.delete(handled);
      if (key !== undefined && this.#lastOf.get(key) === handled) this.#lastOf.delete(key);
    });
  }

  async #handle(event: StreamEvent<T>, before: Promise<void> | undefined): Promise<void> {
    await before;
    const { attempts = 5, backoff = 200 } = this.#options;
    for (let attempt = event.attempt, passing = 0; !this.#signal.aborted;) {
      const error = await this.#queue.add(() => this.#try(event));
      if (error === undefined) {
        this.#done += 1;
        return event.acknowledge();
      }
      if (this.#signal.aborted) return;
      if (isPassing(error)) passing += 1;
      else if (attempt >= attempts) {
        this.#failed += 1;
        return event.reject(error, attempt);
      } else attempt += 1;
      this.#retried += 1;
      const tries = attempt - event.attempt + passing;
      const delay = backoffDelay({ first: backoff, max: longestPause }, tries - 1);
      await pause(delay, { clock: this.#clock, signal: this.#signal, holdsProcess: true });
    }
  }

  /** Runs the job once. @returns why it has failed */
  async #try(event: StreamEvent<T>): Promise<Error | undefined> {
    try {
      const { args, onResult } = this.#options;
      const given = args ? await args(event) : ((event.ref ?? (await event.get())) as Args);
      const result = await this.#job(given, { signal: this.#signal });
      await onResult?.(result, event);
      return undefined;
    } catch (error) {
      return error instanceof Error ? error : new Error(String(error));
    }
  }

  async #progress(): Promise<DispatchProgress> {
    const behind = await this.#stream.behind().catch(() => Number.NaN);
    return {
      done: this.#done,
      failed: this.#failed,
      retried: this.#retried,
      running: this.#queue.pending,
      behind,
    };
  }

  #report(): void {
    this.#timer = this.#clock.after(1_000, () => {
      void this.#progress().then((progress) => this.#options.onProgress?.(progress));
      this.#report();
    });
  }
}

/** Errors of the cluster that say that the same call may well succeed later. */
function isPassing(error: Error): boolean {
  // A store that stays full or lost must not keep an event from the dead letters for ever. Their own mark is hidden; a user's is not.
  const isHidden = Object.getOwnPropertyDescriptor(error, 'retryable')?.enumerable === false;
  if (error instanceof MusterError && !(error instanceof ClusterError) && isHidden) return false;
  return 'retryable' in error && error.retryable === true;
}
