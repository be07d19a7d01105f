// `Backend`, the small interface that each kind of storage implements for `BackendConnector`, and helpers for backends.

import { Semaphore } from '@muster/base';
import type { StoreErrorCode } from '../errors.ts';

/** Synchronous results are returned directly, because a promise would cost more than many a memory access. */
export type MaybePromise<T> = T | Promise<T>;

/**
 * The part of a connector that differs between backends. `BackendConnector` does the rest: keys, timeouts, cancelling,
 * batches, undoing failed writes, and closing. IDs are 22 characters of base64url from the connector.
 */
export interface Backend {
  /** Whether its calls ignore signals and always run to their end. Then only retries get signals. */
  readonly isUnstoppable?: boolean;
  /** Returns the bytes. Undefined: the object does not exist. `signal`: nobody waits any more. */
  read(id: string, signal: AbortSignal): MaybePromise<Uint8Array | undefined>;
  /**
   * Stores the bytes atomically for readers. Settles when nothing more can happen, also after an abort of `signal`,
   * because a failed or cancelled object is removed then. A synchronous error means that nothing was stored.
   * `isNew`: it is a put, so nothing else is ever stored under this ID.
   */
  write(id: string, bytes: Uint8Array, signal: AbortSignal, isNew?: boolean): MaybePromise<unknown>;
  /** Size of the object in bytes. Undefined: it does not exist. */
  size(id: string, signal: AbortSignal): MaybePromise<number | undefined>;
  /** Removes the object and the remains of an unfinished write. A missing object is not an error. */
  remove(id: string, signal: AbortSignal): MaybePromise<unknown>;
  /** Reads several objects, if that is faster than separate calls. Returns a result for each, in order. */
  readMany?(ids: readonly string[], signal: AbortSignal): Promise<PromiseSettledResult<Uint8Array | undefined>[]>;
  writeMany?(items: readonly BackendItem[], signal: AbortSignal): Promise<PromiseSettledResult<unknown>[]>;
  /**
   * Returns the ID for an object of this size. It may extend the given one with data that helps to find or remove the
   * object.
   */
  idFor?(id: string, size: number): string;
  /** Whether calls are running. Otherwise open connections should not keep the process alive. */
  busy?(is: boolean): void;
  /** Releases all resources of this process. No call is running then. */
  close(): Promise<void>;
  /** Whether another attempt may succeed after this error. Calls are then repeated for up to 6 s. */
  isTemporary?(error: unknown): boolean;
  /**
   * Whether a write has failed because something is missing, such as a directory. Then `prepare` creates it, and the
   * write is repeated.
   */
  isUnprepared?(error: unknown): boolean;
  prepare?(): Promise<unknown>;
  /**
   * Opens another connection for later calls, because the server has not answered within the timeout. Running calls may
   * keep the old one.
   */
  reconnect?(): Promise<unknown>;
  /** The error code for an error of this backend. Undefined: `lost`. */
  codeOf?(error: unknown): StoreErrorCode | undefined;
}

/** One object of a batch that a backend writes. */
export interface BackendItem {
  readonly id: string;
  readonly bytes: Uint8Array;
}

/** Continues with a result, synchronously if possible. */
export function after<T, R>(answer: MaybePromise<T>, then: (value: T) => R): MaybePromise<R> {
  return answer instanceof Promise ? answer.then(then) : then(answer);
}

/** Returns a result for each item, in order. At most `width` run at the same time. */
export function settleEach<I, T>(
  items: readonly I[],
  width: number,
  work: (item: I) => MaybePromise<T>,
): Promise<PromiseSettledResult<T>[]> {
  return new Promise((resolve) => {
    const outcomes: PromiseSettledResult<T>[] = [];
    let [next, running] = [0, 0];
    const settle = (at: number, outcome: PromiseSettledResult<T>): void => {
      outcomes[at] = outcome;
      running -= 1;
    };
    const fill = (): void => {
      while (next < items.length && running < width) {
        const at = next;
        next += 1;
        running += 1;
        try {
          const answer = work(items[at] as I);
          if (!(answer instanceof Promise)) settle(at, { status: 'fulfilled', value: answer });
          else
            answer.then(
              (value) => (settle(at, { status: 'fulfilled', value }), fill()),
              (reason: unknown) => (settle(at, { status: 'rejected', reason }), fill()),
            );
        } catch (reason) {
          settle(at, { status: 'rejected', reason });
        }
      }
      if (running === 0) resolve(outcomes);
    };
    fill();
  });
}

/** Starts work at once or when a slot is free. Work that was cancelled before does not start. */
type Limit = <T>(signal: AbortSignal, work: () => Promise<T>) => Promise<T>;

/** Limits simultaneous calls to `width`, for backends that use scarce resources such as open files. */
export function limitTo(width: number): Limit {
  const slots = new Semaphore(width);
  return async (signal, work) => {
    if (!slots.tryTake()) await slots.take(signal);
    try {
      return await work();
    } finally {
      slots.give();
    }
  };
}
