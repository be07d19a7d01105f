/**
 * `dispatch`, which runs a job for each event of a `StreamConsumer`, with limited concurrency, retries and order by
 * key.
 *
 * In the class `Dispatch`, `#receive` takes events while a job could start. `#begin` chains each event behind the last
 * one of its key. `#handle` runs its attempts, and then acknowledges or rejects it. After a stop, `#finish` hands
 * unfinished events back. The functions at the end drain streamed results and classify errors.
 */
import { setMaxListeners } from 'node:events';
import { Duplex, Readable } from 'node:stream';
import { isDeepStrictEqual, types } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import {
  aFunction,
  anInteger,
  badOptions,
  checkOptions,
  ClusterError,
  delayAfter,
  isInterruption,
  JobError,
  messageOf,
  MusterError,
  orUndefined,
  pause,
  shown,
  systemClock,
  untilAborted,
  whenAborted,
  type Clock,
  type Rules,
  type Timer,
} from '@muster/base';
import { RowReader } from '@muster/rexi';
import { StoreError } from '@muster/store';
import PQueue from 'p-queue';
import { aClock, amountOf, anAmount, aSignal, aSyncFunction, mustBe, snapshotOf } from '../arguments.ts';
import { controlsOf, type Controls, type StreamConsumer } from '../consumer/stream-consumer.ts';
import type { StreamEvent } from '../consumer/stream-event.ts';
import { endsWithin, Pending } from '../stopping.ts';
import { warn } from '../warning.ts';
import { LookAhead } from './look-ahead.ts';

/** A job of a cluster, such as `cluster.jobs.resize`, or any function like it. */
export type DispatchedJob<Args, Result> = (
  args: Args,
  options: { readonly signal: AbortSignal },
) => PromiseLike<Result>;

/** The counts of the events that a `dispatch` has handled, and of those that are left. */
export interface DispatchProgress {
  /** Events whose job has succeeded, unless `onResult` has retried or rejected them. */
  readonly done: number;
  /** Events that went to the dead letters. */
  readonly failed: number;
  /** Further attempts. */
  readonly retried: number;
  /** Jobs that run now. */
  readonly running: number;
  /** Events that the consumer's group has not acknowledged. NaN if the event system does not answer. */
  readonly behind: number;
}

/** Options of `dispatch`. */
export interface DispatchOptions<T, Args, Result> {
  /** Jobs at a time. Default 8. */
  readonly concurrency?: number | undefined;
  /**
   * Makes the job's arguments. If it retries or rejects the event, no job runs. Default: the reference of a large value, and a small
   * value itself.
   */
  readonly args?: ((event: StreamEvent<T>) => Args | Promise<Args>) | undefined;
  /**
   * Events with the same key run one after another, in order. Default: in any order, unless the consumer has `ordered: true`. An object is refused.
   *
   * This holds within one `dispatch`. Only `event.retry({ after })` lets later events of a key go first. While too
   * few keys run, up to 10,000 events or 64 MiB wait beyond the default window.
   */
  readonly key?: ((event: StreamEvent<T>) => string | undefined) | undefined;
  /**
   * Attempts of one event, before it goes to the dead letters. Temporary errors, as when no node has space or a
   * deployment is under way, do not count; the death of the job's process does. Default 5.
   *
   * They are counted in memory, so a restart forgets them.
   */
  readonly attempts?: number | undefined;
  /** Milliseconds before the second attempt; twice as many before each further one, up to a minute. Default 1,000. */
  readonly backoff?: number | undefined;
  /**
   * Takes each result. The event is acknowledged afterwards; if this throws, the job runs again.
   * Default: reads a generator or a stream to its end.
   */
  readonly onResult?: ((result: Result, event: StreamEvent<T>) => void | Promise<void>) | undefined;
  /** Called every second, and at the end. */
  readonly onProgress?: ((progress: DispatchProgress) => void) | undefined;
  /** Ends it within 10 s: running jobs are killed, and their events handed back without counting an attempt. */
  readonly signal?: AbortSignal | undefined;
  readonly clock?: Clock | undefined;
}

const rules: Rules<DispatchOptions<unknown, unknown, unknown>> = {
  concurrency: anInteger(1),
  args: aFunction,
  key: aSyncFunction,
  attempts: anInteger(1),
  backoff: anAmount('milliseconds'),
  onResult: aFunction,
  onProgress: aFunction,
  signal: aSignal,
  clock: aClock,
};

/**
 * Runs a job for each event of a stream. Jobs get references, so a large value goes directly from its store to the node that runs the
 * job. An event is acknowledged when its job has succeeded. Resolves when the stream has ended, `signal` was aborted, or the consumer
 * was closed. In the last case running jobs get 5 s to finish.
 * @throws ClusterError `bad_options`; `closed` if the job's cluster or store was closed; what `key` or the consumer throws
 */
export async function dispatch<T, Args, Result>(
  stream: StreamConsumer<T>,
  job: DispatchedJob<Args, Result>,
  options: DispatchOptions<T, Args, Result> = {},
): Promise<DispatchProgress> {
  checkOptions(options, rules, { of: 'dispatch' });
  mustBe('The job of dispatch', job, aFunction);
  const { key = controlsOf(stream).isOrdered ? () => '' : undefined, ...others } = snapshotOf(options, rules);
  return new Dispatch(stream, job, { ...others, key, backoff: amountOf(options.backoff) }).run();
}

/** Milliseconds for which a dispatch that stops waits for its jobs. */
const patience = 5_000;
/** Milliseconds for which it then waits for the event system. Both together stay below the 10 s that are promised. */
const lastTimeout = 4_000;

/** A run of the job that has failed. */
interface Failure {
  readonly error: Error;
  /** No other job has run meanwhile. */
  readonly wasAlone: boolean;
}

class Dispatch<T, Args, Result> {
  readonly #stream: StreamConsumer<T>;
  readonly #controls: Controls<T>;
  readonly #job: DispatchedJob<Args, Result>;
  readonly #options: DispatchOptions<T, Args, Result>;
  readonly #clock: Clock;
  /** No further job starts. */
  readonly #stop = new AbortController();
  /** Kills the jobs that run. Only after `#stop`. */
  readonly #kill = new AbortController();
  readonly #queue: PQueue;
  /** Jobs that have lost their process run one at a time, so that an event that kills it does not take the same others along again. */
  readonly #crashed = new PQueue({ concurrency: 1 });
  readonly #handling = new Pending();
  /** Events that are not done with, in their order. */
  readonly #events = new Set<StreamEvent<T>>();
  /** The events in `#events` that have failed or were retried, with the last error if it is known. */
  readonly #repeated = new Map<StreamEvent<T>, unknown>();
  /** The last event of each key. */
  readonly #lastOf = new Map<string, Promise<void>>();
  readonly #lookAhead = new LookAhead();
  /** Events that wait for their next attempt. */
  #pausing = 0;
  #started = 0;
  #done = 0;
  #failed = 0;
  #retried = 0;
  #hasFailedLate = false;
  /** For the next report. Undefined: there is none. */
  #timer: Timer | undefined;
  /** The error that ends it early. */
  #failure: { readonly error: unknown } | undefined;

  constructor(stream: StreamConsumer<T>, job: DispatchedJob<Args, Result>, options: DispatchOptions<T, Args, Result>) {
    const { clock = systemClock, concurrency = 8 } = options;
    this.#stream = stream;
    this.#controls = controlsOf(stream);
    this.#job = job;
    this.#options = options;
    this.#clock = clock;
    this.#queue = new PQueue({ concurrency });
    // Each running job may listen.
    setMaxListeners(0, this.#kill.signal);
  }

  async run(): Promise<DispatchProgress> {
    const { key, signal, onProgress } = this.#options;
    // Events that wait here are missed by other consumers of the group. Only where keys decide, later events may overtake.
    const maxWindow = key === undefined ? 4 * this.#queue.concurrency : Infinity;
    const undo = [
      this.#controls.enter(this.#queue.concurrency, maxWindow),
      whenAborted(signal, () => this.#abort(signal?.reason)),
      whenAborted(this.#controls.closing, () => this.#controls.expect(this.#drain())),
    ];
    if (onProgress) this.#report();
    await this.#receive().catch((error: unknown) => this.#fail(error));
    const behind = await this.#finish();
    this.#controls.widen(0);
    for (const forget of undo) forget();
    if (this.#failure) throw this.#failure.error;
    const progress = this.#progress(behind);
    onProgress?.(progress);
    return progress;
  }

  #abort(reason: unknown): void {
    this.#stop.abort(reason);
    this.#kill.abort(reason);
  }

  /** The consumer closes, and will give the events of unfinished jobs to others. */
  async #drain(): Promise<void> {
    this.#stop.abort();
    if (await endsWithin(this.#handling.settled(), patience, this.#clock)) return;
    this.#abort(
      new ClusterError('cancelled', `The consumer was closed, and the job did not end within ${patience} ms.`),
    );
    this.#reportPendingRetries(this.#events);
  }

  /** These events get no further attempt here. Without a group, nobody else would make it. */
  #reportPendingRetries(events: Iterable<StreamEvent<T>>): void {
    for (const event of events) {
      const error = this.#repeated.get(event);
      if (this.#repeated.delete(event)) this.#controls.owe(event, error);
    }
  }

  async #receive(): Promise<void> {
    const [queue, { signal }] = [this.#queue, this.#stop];
    let wake = (): void => {};
    queue.on('next', () => wake());
    whenAborted(signal, () => wake());
    for (;;) {
      while (queue.pending >= queue.concurrency && !signal.aborted)
        await new Promise<void>((resolve) => (wake = resolve));
      const wasIdle = this.#handling.isEmpty;
      const event = await this.#stream.receive(signal);
      if (event) {
        this.#begin(event);
        continue;
      }
      // A broadcast topic ends while jobs run, and their events may still be retried.
      await untilAborted(this.#handling.settled(), signal).catch(() => {});
      if (wasIdle || signal.aborted) return;
    }
  }

  /** Waits for the jobs, and hands back what a stop has left. @returns how far behind the group is then */
  async #finish(): Promise<number> {
    const handled = this.#handling.settled();
    await untilAborted(handled, this.#kill.signal).catch(() => endsWithin(handled, patience, this.#clock));
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#reportPendingRetries(this.#events);
    let behind = Number.NaN;
    const back = this.#stop.signal.aborted ? this.#controls.handBack([...this.#events]) : Promise.resolve();
    await endsWithin(
      back.then(async () => (behind = await this.#behind())),
      lastTimeout,
      this.#clock,
    );
    return behind;
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#stop.abort(error);
  }

  #begin(event: StreamEvent<T>): void {
    const key = this.#keyOf(event);
    this.#events.add(event);
    const owed = this.#controls.wasOwed(event);
    if (owed || event.cameWith > 1) this.#repeated.set(event, owed?.error);
    if (key !== undefined) this.#controls.retryInPlace(event);
    const before = key === undefined ? undefined : this.#lastOf.get(key);
    const handled = this.#handle(event, before)
      // A consumer that closes has handed the event back, and says what it could not store.
      .catch((error: unknown) => void (this.#controls.closing.aborted || this.#fail(error)))
      .then(() => {
        if (this.#repeated.size > 0) this.#reportPendingRetries([event]);
        if (event.state.is === 'settled') this.#events.delete(event);
        if (key !== undefined && this.#lastOf.get(key) === handled) this.#lastOf.delete(key);
        if (key !== undefined) this.#widen();
      });
    void this.#handling.add(handled);
    if (key === undefined) return;
    this.#lastOf.set(key, handled);
    this.#widen();
  }

  /** Widens the window while too few keys can run, so that events which wait for their key do not fill it. */
  #widen(): void {
    const hasRoom = this.#lastOf.size - this.#pausing < this.#queue.concurrency && !this.#stop.signal.aborted;
    this.#controls.widen(hasRoom ? this.#lookAhead.size : 0);
  }

  /** @throws what `key` throws. The event has then used an attempt, so that it cannot stop every restart. */
  #keyOf(event: StreamEvent<T>): string | undefined {
    try {
      const key = this.#options.key?.(event);
      if (typeof key !== 'object' || key === null) return key;
      if (types.isPromise(key)) (key as Promise<unknown>).catch(() => {}); // The refusal says more.
      throw badOptions(`"key" of dispatch must return a string, since equal objects keep no order; got ${shown(key)}.`);
    } catch (error) {
      this.#handling.add(event.retry({ error, after: 0 })).catch(() => {}); // The error of `key` says more.
      throw error;
    }
  }

  async #handle(event: StreamEvent<T>, before: Promise<void> | undefined): Promise<void> {
    if (before) {
      const bytes = event.size;
      this.#lookAhead.add(bytes);
      await before;
      this.#lookAhead.remove(bytes);
    }
    const { signal } = this.#stop;
    const run = (): Promise<Failure | 'done' | 'stopped'> => this.#queue.add(() => this.#try(event));
    let hasCrashed = false;
    for (let attempt = event.attempt, tries = 0; !signal.aborted; tries += 1) {
      if (tries > 0) Object.assign(event, { attempt }); // Users must not write it.
      const ran: Failure | 'done' | 'stopped' = await (hasCrashed ? this.#crashed.add(run) : run());
      const asked = this.#controls.takeRetry(event);
      const outcome: Failure | 'done' | 'stopped' = asked ? { error: errorOf(asked.error), wasAlone: true } : ran;
      const { attempts = 5, backoff } = asked ?? this.#options;
      // The user's callbacks may have decided.
      const { state } = event;
      if (state.is === 'settled') {
        if (state.as === 'rejected') this.#failed += 1;
        else if (state.as === 'retried') this.#retried += 1;
        else if (outcome === 'done') this.#done += 1;
        else if (outcome !== 'stopped' && state.as === 'acknowledged') this.#failedLate(event, outcome.error);
        return state.stored;
      }
      if (outcome === 'done') {
        this.#done += 1;
        return event.acknowledge();
      }
      // After a kill, the error is the job's answer to that.
      if (outcome !== 'stopped' && !this.#kill.signal.aborted) this.#repeated.set(event, outcome.error);
      if (outcome === 'stopped' || signal.aborted) break;
      const { error, wasAlone } = outcome;
      if (isClosed(error)) return this.#fail(error);
      const counts = isCrash(error) ? wasAlone || hasCrashed : !this.#controls.excuses(error) && !isPassing(error);
      hasCrashed ||= isCrash(error);
      if (counts && attempt >= attempts) {
        this.#failed += 1;
        return event.reject(error, attempt);
      }
      if (counts) attempt += 1;
      this.#retried += 1;
      const delay = delayAfter(tries + 1, backoff);
      this.#pausing += 1;
      this.#widen();
      await pause(delay, { clock: this.#clock, signal, holdsProcess: true });
      this.#pausing -= 1;
    }
  }

  #failedLate({ id, topic }: StreamEvent<T>, error: Error): void {
    if (this.#hasFailedLate || this.#kill.signal.aborted) return;
    this.#hasFailedLate = true;
    warn(`The event ${id} of "${topic}" has failed after acknowledge(), so it is not tried again: ${error.message}`);
  }

  /** Runs the job once. */
  async #try(event: StreamEvent<T>): Promise<Failure | 'done' | 'stopped'> {
    const { args, onResult } = this.#options;
    const { signal } = this.#kill;
    if (this.#stop.signal.aborted) return 'stopped';
    const [number, isFirst] = [(this.#started += 1), this.#queue.pending === 1];
    try {
      const given = args ? await args(event) : ((event.ref ?? (await event.get())) as Args);
      const { state } = event;
      const isDecided = this.#controls.hasRetry(event) || (state.is === 'settled' && state.as !== 'acknowledged');
      if (signal.aborted || isDecided) return 'stopped';
      const result = await this.#job(given, { signal });
      // A job may answer its signal by returning, with its work half done. So may anything that still works in its result.
      if (signal.aborted) return (discard(result), 'stopped');
      await (onResult ? onResult(result, event) : readToEnd(result, signal));
      return signal.aborted && !isPlainData(result) ? 'stopped' : 'done';
    } catch (error) {
      return { error: errorOf(error), wasAlone: isFirst && number === this.#started };
    }
  }

  #behind(): Promise<number> {
    return this.#stream.behind().catch(() => Number.NaN);
  }

  #progress(behind: number): DispatchProgress {
    return { done: this.#done, failed: this.#failed, retried: this.#retried, running: this.#queue.pending, behind };
  }

  #report(): void {
    this.#timer = this.#clock.after(1_000, () => {
      this.#behind()
        .then((behind) => this.#timer && this.#options.onProgress?.(this.#progress(behind)))
        .catch((error: unknown) => this.#fail(error));
      this.#report();
    });
  }
}

/** A value that equals its copy hides no pending work, at any depth. */
function isPlainData(result: unknown): boolean {
  return orUndefined(() => isDeepStrictEqual(result, deserialize(serialize(result)))) ?? false;
}

/** Neither `onResult` nor `readToEnd` will get this result, so its error may have no listener. */
function discard(result: unknown): void {
  if (types.isProxy(result)) return;
  if (result instanceof Readable && result.listenerCount('error') === 0) result.on('error', () => {});
  if (!isUnread(result)) return;
  if (result instanceof Readable) result.destroy();
  else if (result instanceof ReadableStream) result.cancel().catch(() => {});
}

/** Drains a result that is a generator or a stream, since its work has only begun when the job returns it. */
async function readToEnd(result: unknown, signal: AbortSignal): Promise<void> {
  // Inspecting a lazy value would fetch it.
  if (types.isProxy(result) || !isUnread(result)) return;
  let rows = result as AsyncIterable<unknown>;
  try {
    const iterator = rows[Symbol.asyncIterator]?.();
    if (iterator) rows = { [Symbol.asyncIterator]: () => iterator };
  } catch (error) {
    if (result instanceof RowReader) return; // The job has read it.
    throw error;
  }
  for await (const _ of rows) signal.throwIfAborted();
}

/** Sockets, queues and streams that have a reader may belong to others, and may never end. */
function isUnread(result: unknown): boolean {
  if (result instanceof Readable) {
    const isGivenUp = result.destroyed && !result.errored;
    return isReadOnly(result) && !isGivenUp && !result.readableDidRead && result.readableFlowing === null;
  }
  if (result instanceof ReadableStream) return !result.locked;
  return types.isGeneratorObject(result) || result instanceof RowReader;
}

/** `compose` and `Duplex.from` make a `Duplex` of a source. Nothing public tells that from a socket whose writing has ended. */
function isReadOnly(stream: Readable & { readonly _writableState?: { readonly writable?: boolean } }): boolean {
  const { _writableState: state } = stream;
  return !(stream instanceof Duplex) || state?.writable === false;
}

function errorOf(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(messageOf(thrown), { cause: thrown });
}

/** A handle of this process was closed. No event is to blame, and none can succeed. */
function isClosed(error: Error): boolean {
  const isLocal = error instanceof StoreError || (error instanceof ClusterError && !(error instanceof JobError));
  return isLocal && error.code === 'closed';
}

/** The job's process has died under it. */
function isCrash(error: Error): boolean {
  return error instanceof ClusterError && error.code === 'executor_lost' && !isInterruption(error);
}

/** Errors of the cluster that say that the same call may well succeed later. */
function isPassing(error: Error): boolean {
  if (error instanceof ClusterError) return isInterruption(error);
  // A store that stays full or lost must not keep an event from the dead letters for ever. Their own mark is hidden; a user's is not.
  const isHidden = Object.getOwnPropertyDescriptor(error, 'retryable')?.enumerable === false;
  if (error instanceof MusterError && isHidden) return false;
  return 'retryable' in error && error.retryable === true;
}
