// Timeouts and cancellation for store calls (`bounded`, `waitFor`), and `SingleFlight`, which lets simultaneous calls
// for one key share their work.

import { badOptions, isObject, shown, within, type Clock } from '@muster/base';
import type { CallOptions } from './connector.ts';
import { StoreError, type StoreErrorContext } from './errors.ts';

/** The signal for calls that cannot be cancelled. */
export const nobodyLeaves: AbortSignal = new AbortController().signal;

/** The clock, and the context for errors. */
export interface WaitContext {
  readonly clock: Clock;
  readonly about: StoreErrorContext;
}

/**
 * Options for work that can be cancelled. The signal is created on first use, because that takes longer than many
 * requests.
 */
class LazyAbortOptions {
  readonly options: { readonly signal: AbortSignal };
  #controller: AbortController | undefined;
  #isOver = false;

  constructor() {
    const made = (): AbortSignal => this.#signal();
    this.options = {
      get signal() {
        return made();
      },
    };
  }

  abort(): void {
    this.#isOver = true;
    this.#controller?.abort();
  }

  #signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#isOver) this.#controller.abort();
    }
    return this.#controller.signal;
  }
}

/** Starts work whose signal is aborted when nobody waits for it any more. */
type Start<T> = (leaving: LazyAbortOptions['options']) => Promise<T>;

interface Flight<T> {
  readonly result: Promise<T>;
  readonly leaving: LazyAbortOptions;
  waiters: number;
}

/** Simultaneous calls for one key share the same work. After an error, the next call tries again. */
export class SingleFlight<T> {
  readonly #clock: Clock;
  readonly #flights = new Map<string, Flight<T>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Joins the running work for `key` or starts it. Each caller has its own signal and timeout. When all have left, the
   * signal of `start` is aborted.
   * @throws StoreError `timeout` or `cancelled`; errors of `start`
   */
  async run(key: string, options: CallOptions, about: StoreErrorContext, start: Start<T>): Promise<T> {
    refuseOver(options, { clock: this.#clock, about });
    const flight = this.#flights.get(key) ?? this.#begin(key, start);
    flight.waiters += 1;
    try {
      return await waitFor(flight.result, options, { clock: this.#clock, about });
    } finally {
      flight.waiters -= 1;
      if (flight.waiters === 0) this.#abandon(key, flight);
    }
  }

  #begin(key: string, start: Start<T>): Flight<T> {
    const leaving = new LazyAbortOptions();
    const flight: Flight<T> = { leaving, waiters: 0, result: begin(start, leaving) };
    this.#flights.set(key, flight);
    const over = (): void => void this.#forget(key, flight);
    flight.result.then(over, over);
    return flight;
  }

  /**
   * Removes the work before it is aborted, so that new callers do not join it. Completed work was already removed, and
   * is not aborted, because that would take longer than many requests.
   */
  #abandon(key: string, flight: Flight<T>): void {
    if (this.#forget(key, flight)) flight.leaving.abort();
  }

  #forget(key: string, flight: Flight<T>): boolean {
    return this.#flights.get(key) === flight && this.#flights.delete(key);
  }
}

/** Runs one call with a deadline. The signal of `start` is aborted when the caller has left or the call has failed. */
export async function bounded<T>(options: CallOptions, waiting: WaitContext, start: Start<T>): Promise<T> {
  refuseOver(options, waiting);
  const leaving = new LazyAbortOptions();
  try {
    return await waitFor(begin(start, leaving), options, waiting);
  } catch (error) {
    leaving.abort();
    throw error;
  }
}

/** Returns the result of `work`, unless the caller cancels or times out before. */
export function waitFor<T>(work: Promise<T>, options: CallOptions, { clock, about }: WaitContext): Promise<T> {
  const { signal } = options;
  const left = timeLeft(options, clock);
  if (signal === undefined && left === undefined) return work;
  return within(work, { ms: left, clock, signal }, (aborted) => {
    if (aborted) throw cancelled(aborted, about);
    throw new StoreError('timeout', { ...about, detail: `waited ${Math.round(left ?? 0)} ms` });
  });
}

/** Also turns synchronous errors of `start` into rejections. */
// oxlint-disable-next-line require-await
async function begin<T>(start: Start<T>, { options }: LazyAbortOptions): Promise<T> {
  return start(options);
}

/** The remaining time of a call in ms. Undefined: no limit. */
export function timeLeft({ timeout, deadline }: CallOptions, clock: Clock): number | undefined {
  if (deadline === undefined) return timeout;
  const left = Math.max(0, deadline - clock.now());
  return timeout === undefined ? left : Math.min(timeout, left);
}

/**
 * @throws StoreError `cancelled` or `timeout` if the call has already ended; ClusterError `bad_options` for invalid
 * options.
 */
export function refuseOver({ signal, timeout, deadline }: CallOptions, { clock, about }: WaitContext): void {
  if (signal !== undefined && !(isObject(signal) && typeof signal.aborted === 'boolean'))
    throw badOptions(`signal must be an AbortSignal; got ${shown(signal)}.`);
  if (!isTime(timeout)) throw badOptions(`timeout must be a number of milliseconds; got ${shown(timeout)}.`);
  if (!isTime(deadline))
    throw badOptions(`deadline must be a time like those of performance.now(); got ${shown(deadline)}.`);
  if (signal?.aborted) throw cancelled(signal, about);
  if (deadline !== undefined && deadline <= clock.now())
    throw new StoreError('timeout', { ...about, detail: 'the deadline had passed' });
}

function isTime(value: number | undefined): boolean {
  return value === undefined || (typeof value === 'number' && !Number.isNaN(value));
}

function cancelled(signal: AbortSignal | undefined, about: StoreErrorContext): StoreError {
  return new StoreError('cancelled', { ...about, cause: signal?.reason });
}
