// `Owned`, the handle of an object's single owner, which can lend, update, move or drop the object.

import { ClusterError, isInteger, refuseUnknown } from '@muster/base';
import { ofCalls, ofHolds, type CallOptions } from '../connector.ts';
import { StoreError } from '../errors.ts';
import { Borrowed } from './borrowed.ts';
import { formatTicket, HoldToken, defaultMove, defaultOwner } from './hold-token.ts';

/** How long an object is held after the death of its holder's process. */
export interface OwnOptions extends CallOptions {
  /**
   * The object is removed this long after its owner's process has died, in ms. While the process lives, it renews the
   * ownership automatically. Default: 30,000. Infinity: until it is dropped.
   */
  readonly ms?: number | undefined;
}

/** Options of calls that borrow or move an owned object. */
export interface BorrowOptions extends CallOptions {
  /** The borrow ends this long after the borrower's process has died, in ms. Default: 10,000. */
  readonly ms?: number | undefined;
}

export const defaultBorrow = 10_000;

/**
 * The single owner of an object, which is removed when the owner drops it or its process dies.
 *
 * An owned or borrowed object can be part of a job's arguments, result or rows, and goes to one receiver. A request
 * that would bring it to several jobs fails with `bad_options`. Such a request is never hedged, and is retried only if
 * a node refused the job, or its process or node died. Sending the same handle twice, or putting it into a stored
 * value, a snapshot, a log line or progress, fails with `not_serializable`.
 *
 * If the object does not arrive:
 * - After a request that failed before it left your process, you own the object again.
 * - After a request that failed before a job began, you can send it again for 40 s. It expires after a minute.
 * - If a job may have begun, the object is released with that job. Do not send it again.
 * - In a result or row that nobody receives, it is released within a minute.
 */
export class Owned<T> extends HoldToken<T> implements AsyncDisposable {
  protected readonly held = 'owned';

  /**
   * Lends the object for reading, to any number of borrowers. @throws StoreError `borrowed` while it is borrowed
   * mutably
   */
  borrow(options: BorrowOptions = {}): Promise<Borrowed<T>> {
    return this.#lend(options, false);
  }

  /** Lends the object for changes, to one borrower while there are no others. @throws StoreError `borrowed` */
  borrowMutably(options: BorrowOptions = {}): Promise<Borrowed<T>> {
    return this.#lend(options, true);
  }

  /** Replaces the value. Earlier readers keep the old one. @throws StoreError `borrowed` while it is lent */
  async update(value: T, options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'update');
    const { token } = this;
    await this.at(async ({ server, store }, inner) => {
      await server.update(inner, token, await store.pack(value), options);
      store.forget(this.key);
    });
  }

  /** Creates a separate object with the same value and its own owner. */
  async clone(options: OwnOptions = {}): Promise<Owned<T>> {
    refuseUnknown(options, ofHolds, 'clone');
    void this.token;
    const ms = held(options.ms);
    return this.at(async (ground, inner) => {
      const owner = ground.server.newToken();
      const key = await ground.server.clone(inner, { ...calls(options), owner, ownerMs: ms });
      return new Owned<T>(ground, ground.store.wireKey(key), owner, ms);
    });
  }

  /**
   * Moves the object to another owner. The receiver uses `takeOver` with the returned ticket, a string under 180 bytes,
   * within `ms` (default 60 s). When this promise resolves, the object is no longer owned here. If the ticket is never
   * used, the object is removed. @throws StoreError `borrowed` while it is lent
   */
  async move(options: BorrowOptions = {}): Promise<string> {
    refuseUnknown(options, ofHolds, 'move');
    const { ms = defaultMove } = options;
    const { token } = this;
    const terms = { ...options, ms: checkedMs(ms), back: this.ms };
    return this.at(async ({ server }, inner) => {
      const to = server.newToken();
      await server.move(inner, token, to, terms);
      this.letGo('it was moved');
      return formatTicket(this.key, to);
    });
  }

  /** The object stays without an owner. @throws StoreError `borrowed` while it is lent */
  async release(options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'release');
    const { token } = this;
    await this.at(({ server }, inner) => server.release(inner, token, options));
    this.letGo('it was released');
  }

  /** Removes the object. May be called twice. @throws StoreError `borrowed` while it is lent */
  async drop(options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'drop');
    if (this.hasEnded()) return;
    const { token } = this;
    await this.at(async ({ server, store }, inner) => {
      await server.drop(inner, token, options);
      store.forget(this.key);
    });
    this.letGo('it was dropped');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end();
  }

  /** Keeps the object for a minute, in which the sender can send it again. @internal */
  override refused(): Promise<void> {
    return this.left();
  }

  protected async end(): Promise<void> {
    try {
      await this.drop();
    } catch (error) {
      if (!(error instanceof StoreError && error.code === 'borrowed')) throw error;
      const { token } = this;
      // Without an owner, it is removed when it is given back.
      await this.at(({ server }, inner) => server.renew(inner, token, { ms: 1 }));
      this.letGo('it was let go');
    }
  }

  async #lend(options: BorrowOptions, mutable: boolean): Promise<Borrowed<T>> {
    refuseUnknown(options, ofHolds, 'borrow');
    const { ms = defaultBorrow } = options;
    const { token } = this;
    const terms = { ...options, ms: checkedMs(ms), mutable };
    return this.at(async (ground, inner) => {
      const borrower = await ground.server.borrow(inner, token, terms);
      return new Borrowed<T>(ground, this.key, borrower, ms);
    });
  }
}

/** Validates `ms` and converts it for the server: Infinity becomes undefined. @throws ClusterError `bad_options` */
export function held(ms: number = defaultOwner): number | undefined {
  return ms === Infinity ? undefined : checkedMs(ms);
}

/** The server accepts whole milliseconds. @throws ClusterError `bad_options` */
export function checkedMs(ms: number): number {
  if (isInteger(ms, 1, 2 ** 48 - 1)) return ms;
  throw new ClusterError('bad_options', `ms must be a positive integer (milliseconds); got ${String(ms)}.`, {
    detail: 'ms',
  });
}

export function calls({ signal, timeout, deadline }: CallOptions): CallOptions {
  return { signal, timeout, deadline };
}
