import { refuseUnknown } from '@muster/base';
import { createHash } from 'node:crypto';
import { ofCalls, ofHolds, type CallOptions } from '../connector.ts';
import { StoreError } from '../errors.ts';
import { keyOf, type KeyLike } from '../object-ref.ts';
import type { Store } from '../store.ts';
import { Borrowed } from './borrowed.ts';
import { Future } from './future.ts';
import { parseTicket, serverOf, defaultMove, type HoldContext } from './hold-token.ts';
import { Lease } from './lifetimes.ts';
import { followTopic, openTopic, type FollowOptions, type Topic, type TopicOptions } from './topic.ts';
import { calls, checkedMs, held, Owned, defaultBorrow, type BorrowOptions, type OwnOptions } from './owned.ts';

/**
 * Objects with owners, borrowers, leases and futures. The object server tracks them, so everything that a process held
 * ends after its death. Requires a store with an object server as connector.
 */
export class Owners {
  readonly #ground: HoldContext;

  /** @throws ClusterError `bad_options` if the store's connector does not support owners */
  constructor(store: Store) {
    this.#ground = { store, server: serverOf(store.connector), clock: store.clock };
  }

  /** Stores a value that this process owns. @throws errors of `store.put` */
  async put<T>(value: T, options: OwnOptions = {}): Promise<Owned<T>> {
    refuseUnknown(options, ofHolds, 'put');
    const { server, store } = this.#ground;
    const owner = server.newToken();
    const ms = held(options.ms);
    const key = await server.keep(await store.pack(value), { ...calls(options), owner, ownerMs: ms });
    return new Owned<T>(this.#ground, store.wireKey(key), owner, ms);
  }

  /** Takes ownership of an object without an owner. @throws StoreError `not_owner` if it has one */
  async own<T>(from: KeyLike, options: OwnOptions = {}): Promise<Owned<T>> {
    refuseUnknown(options, ofHolds, 'own');
    const { server, store } = this.#ground;
    const key = keyOf(from);
    const token = server.newToken();
    const ms = held(options.ms);
    await server.own(store.innerKey(key), token, { ...calls(options), ms });
    return new Owned<T>(this.#ground, key, token, ms);
  }

  /**
   * Takes over an object with a ticket from `move`. When this resolves, the server has confirmed it, and the ticket is
   * void. If it was cancelled before, the ticket remains valid for another minute.
   * @throws StoreError `evicted` if the ticket has expired, `not_owner` if somebody else has used it
   */
  async takeOver<T>(ticket: string, options: OwnOptions = {}): Promise<Owned<T>> {
    refuseUnknown(options, ofHolds, 'takeOver');
    const { server, store } = this.#ground;
    const { key, token } = parseTicket(ticket);
    const ms = held(options.ms);
    const own = server.newToken();
    await server.move(store.innerKey(key), token, own, { ...calls(options), ms, back: defaultMove });
    return new Owned<T>(this.#ground, key, own, ms);
  }

  /** Takes over a borrow with a ticket from `handOn`. @throws StoreError `not_owner` if the borrow has expired */
  async takeUp<T>(ticket: string, options: BorrowOptions = {}): Promise<Borrowed<T>> {
    refuseUnknown(options, ofHolds, 'takeUp');
    const { ms = defaultBorrow } = options;
    const { key, token } = parseTicket(ticket);
    await this.#ground.server.renew(this.#ground.store.innerKey(key), token, { ...options, ms: checkedMs(ms) });
    return new Borrowed<T>(this.#ground, key, token, ms);
  }

  /** Creates an object whose value is set later. */
  async future<T>(options: CallOptions = {}): Promise<Future<T>> {
    refuseUnknown(options, ofCalls, 'future');
    const { server, store } = this.#ground;
    return new Future<T>(this.#ground, store.ref<T>(store.wireKey(await server.promise(options))));
  }

  /** The future of a reference, to settle it in another process. */
  futureOf<T>(from: KeyLike): Future<T> {
    return new Future<T>(this.#ground, this.#ground.store.ref<T>(keyOf(from)));
  }

  /**
   * Creates a topic: a sequence of values for everyone who follows its key. Values stay for `ms` (default 60,000) after
   * it was closed or its process has died. @throws ClusterError `bad_options`
   */
  topic<T>(options: TopicOptions = {}): Promise<Topic<T>> {
    refuseUnknown(options, [...ofHolds, 'batch'], 'topic');
    return openTopic<T>(this.#ground, options);
  }

  /**
   * Reads all values of a topic in order, until it is closed. Waits for new values without a limit, or up to `timeout`
   * for each part. @throws StoreError `evicted` if its sender has died, or it was closed too long ago
   */
  follow<T>(key: KeyLike, options: FollowOptions = {}): AsyncGenerator<T, void, undefined> {
    refuseUnknown(options, [...ofCalls, 'drop'], 'follow');
    return followTopic<T>(this.#ground, key, options);
  }

  /** Creates a lease at the server that ends after `ms` milliseconds. */
  async lease(ms: number, options: CallOptions = {}): Promise<Lease> {
    refuseUnknown(options, ofCalls, 'lease');
    return new Lease(this.#ground, await this.#ground.server.lease(checkedMs(ms), options));
  }

  /**
   * A lease with a name. The first caller creates it, and each call extends it to `ms` from now. Everyone with the
   * server's secret can use and end it.
   */
  async named(name: string, ms: number, options: CallOptions = {}): Promise<Lease> {
    refuseUnknown(options, ofCalls, 'named');
    checkedMs(ms);
    const id = createHash('sha256').update(name).digest().subarray(0, 16).toString('base64url');
    try {
      await this.#ground.server.lease(ms, { ...options, id });
    } catch (error) {
      if (!(error instanceof StoreError && error.code === 'settled')) throw error;
      await this.#ground.server.extend(id, ms, options);
    }
    return new Lease(this.#ground, id);
  }

  /** An existing lease by its ID. */
  joinLease(id: string): Lease {
    return new Lease(this.#ground, id);
  }
}
