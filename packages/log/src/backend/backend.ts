import type { LogErrorCode } from '../errors.ts';

/** Where a record lies in its log. */
export interface Span {
  readonly first: number;
  readonly last: number;
}

/**
 * What a store does itself; the rest is the same for all and `BackedLog`'s: batching, retries, fencing after a lost answer, and
 * the waiting of followers. A log is a chain of records, each behind the last position of the one before.
 */
export interface LogBackend {
  /**
   * Stores the record if the newest one ends right before it, whole or not at all; resolves when it is durable. False: the log ends
   * elsewhere.
   */
  append(log: string, record: Uint8Array, span: Span): Promise<boolean>;
  /** The newest record; undefined: the log is empty. */
  newest(log: string): Promise<Uint8Array | undefined>;
  /**
   * All records that end behind `after`, in order, some at a time. `seen` is the record that ended at `after` when the reader got it:
   * a store that can lose records fails with `conflict` if the log no longer goes on from that one.
   */
  read(log: string, after: number, seen?: Uint8Array): AsyncIterable<readonly Uint8Array[]>;
  /** Removes records that end at `upTo` or before; never the newest one. */
  trim(log: string, upTo: number): Promise<unknown>;
  remove(log: string): Promise<unknown>;
  /**
   * Calls `wake` once it listens, after each append from then on, and whenever it may have missed one. Returns a function that ends
   * that. `isAnew`: the log was removed, or has begun; for stores whose `read` cannot tell that from a trim. `refused`: the server does
   * not let it listen, so the follower fails.
   */
  watch(log: string, wake: (isAnew?: boolean) => void, refused: (error: unknown) => void): () => void;
  /** Calls or followers are under way: only then should a connection keep the process alive. */
  busy?(is: boolean): void;
  close(): Promise<void>;
  /** What an error of this backend means. Undefined, and without this: `unavailable`. */
  codeOf?(error: unknown): LogErrorCode | undefined;
}
