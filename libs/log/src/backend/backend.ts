// The interface between the shared log code and each kind of store: LMDB, Redis, NATS, PostgreSQL and memory.
import type { LogErrorCode } from '../errors.ts';

/** The first and last position of a record in its log. */
export interface Span {
  readonly first: number;
  readonly last: number;
  /**
   * The id of the previous record, if the writer is fenced. Only backends with `removeAt` get it, and refuse the record
   * if another one precedes it.
   */
  readonly behind?: Uint8Array | undefined;
  /** Whether the writer has been told that the append has failed. A backend that has not sent the record by then keeps it back. */
  readonly isGivenUp?: () => boolean;
  /** Whether an attempt to store this record has failed. A backend that joins appends sends this one alone. */
  readonly isRetry?: boolean;
}

/**
 * The operations that each log store implements. `BackedLog` does the rest: batching, retries, fencing after a lost answer, and
 * the waiting of followers. A log is a chain of records, each of which starts after the last position of the previous one.
 */
export interface LogBackend {
  /**
   * Stores the record if the newest one ends right before it, whole or not at all; resolves when it is durable. False: the log ends
   * elsewhere.
   */
  append(log: string, record: Uint8Array, span: Span): Promise<boolean>;
  /** The newest record; undefined: the log is empty. Once `signal` is aborted, nobody needs the answer. */
  newest(log: string, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /**
   * Yields all records that end after `after`, in order and in pages. `seen` is the record that ended at `after` when
   * the reader got it: a store that can lose records fails with `conflict` if the log no longer continues from that
   * one.
   */
  read(log: string, after: number, seen?: Uint8Array, signal?: AbortSignal): AsyncIterable<readonly Uint8Array[]>;
  /**
   * Removes records that end at `upTo` or before; never the newest one. With `writer`, only if the newest record's id
   * has that prefix.
   */
  trim(log: string, upTo: number, writer?: Uint8Array): Promise<unknown>;
  remove(log: string): Promise<unknown>;
  /** Removes the log if its newest record ends at `last`, and has this id if one is given. */
  removeAt?(log: string, last: number, id?: Uint8Array): Promise<unknown>;
  /** The names of all logs, some at a time. Names may repeat. */
  list?(): AsyncIterable<readonly string[]>;
  /**
   * Calls `wake` after each append and removal, and whenever it may have missed one: also once it listens, if a read can come before
   * that. Returns a function that ends it. `refused`: the server does not let it listen, so the follower fails.
   */
  watch(log: string, wake: () => void, refused: (error: unknown) => void): () => void;
  /** Counts the server's answers, if one call can need several. While it grows, calls that are queued do not time out. */
  readonly answers?: { count: number };
  /** See `LogStore`. */
  readonly refusal?: string | undefined;
  /** Calls or followers are active: only then should a connection keep the process alive. */
  busy?(is: boolean): void;
  close(): Promise<void>;
  /** Classifies an error of this backend. Undefined, and without this: `unavailable`. */
  codeOf?(error: unknown): LogErrorCode | undefined;
}
