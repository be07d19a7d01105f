// Two ways to drop several objects together: a `Scope` at the end of a block, and a `Lease` when it expires.

import { refuseUnknown } from '@muster/base';
import { ofCalls, type CallOptions, type PutOptions } from '../connector.ts';
import { StoreError } from '../errors.ts';
import type { ObjectRef } from '../object-ref.ts';
import type { Store } from '../store.ts';
import { calls, checkedMs } from './owned.ts';
import type { HoldContext } from './hold-token.ts';

/**
 * Drops several objects together at the end of a block: `await using scope = new Scope(store)`. Works with any
 * connector.
 */
export class Scope implements AsyncDisposable, Disposable {
  readonly #store: Store;
  readonly #keys = new Set<string>();
  #over = false;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Number of objects. */
  get size(): number {
    return this.#keys.size;
  }

  /** @throws StoreError `closed` after its end; errors of `store.put` */
  async put<T>(value: T, options: PutOptions = {}): Promise<ObjectRef<T>> {
    this.#mustBeOpen();
    const ref = await this.#store.put(value, options);
    if (!this.#over) return this.add(ref);
    await ref.drop();
    throw this.#closed();
  }

  /** Adds an existing object. @throws StoreError `closed` after its end */
  add<T>(ref: ObjectRef<T>): ObjectRef<T> {
    this.#mustBeOpen();
    this.#keys.add(ref.key);
    return ref;
  }

  /** Drops all objects, even if some fail. May be called twice. @throws AggregateError with the errors */
  async close(): Promise<void> {
    this.#over = true;
    const keys = [...this.#keys];
    const ends = await Promise.allSettled(keys.map((key) => this.#store.drop(key)));
    for (const [at, key] of keys.entries()) if (ends[at]?.status === 'fulfilled') this.#keys.delete(key);
    const errors = ends.flatMap((end) => (end.status === 'rejected' ? [end.reason as unknown] : []));
    if (errors.length > 0) throw new AggregateError(errors, `${errors.length} objects could not be dropped.`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Like `close` for `using`, but without waiting and without errors. */
  [Symbol.dispose](): void {
    this.close().catch(() => {});
  }

  #mustBeOpen(): void {
    if (this.#over) throw this.#closed();
  }

  #closed(): StoreError {
    return new StoreError('closed', { store: this.#store.name, detail: 'the scope of the object is over' });
  }
}

/**
 * Drops several objects together when a time at the server expires, even if their users still live. It does not keep
 * the process alive.
 */
export class Lease implements AsyncDisposable, Disposable {
  /** Any process with this ID can extend, fill and end the lease, see `Owners.joinLease`. */
  readonly id: string;
  readonly #ground: HoldContext;

  /** @internal */
  constructor(ground: HoldContext, id: string) {
    this.#ground = ground;
    this.id = id;
  }

  /** @throws StoreError `evicted` after its end */
  async put<T>(value: T, options: CallOptions = {}): Promise<ObjectRef<T>> {
    refuseUnknown(options, ofCalls, 'put');
    const { server, store } = this.#ground;
    const bytes = await store.pack(value);
    return store.ref<T>(store.wireKey(await server.keep(bytes, { ...calls(options), lease: this.id })));
  }

  /** Adds an existing object, unless it has an owner. @throws StoreError `evicted` after its end */
  async add(ref: ObjectRef, options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'add');
    const { server, store } = this.#ground;
    await server.attach(this.id, store.innerKey(ref.key), options);
  }

  /** Lets the lease end in `ms` milliseconds, which can also shorten it. @throws StoreError `evicted` after its end */
  async extend(ms: number, options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'extend');
    await this.#ground.server.extend(this.id, checkedMs(ms), options);
  }

  /** Ends the lease now, with its objects. May be called twice. */
  async end(options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'end');
    await this.#ground.server.end(this.id, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end();
  }

  /**
   * Like `end` for `using`, but without waiting. If the server does not receive it, the lease ends when its time
   * expires.
   */
  [Symbol.dispose](): void {
    this.end().catch(() => {});
  }
}
