import { refuseUnknown } from '@muster/base';
import { ofCalls, type CallOptions } from '../connector.ts';
import type { ObjectRef } from '../object-ref.ts';
import type { HoldContext } from './hold-token.ts';

/**
 * An object that will be stored later. Its reference can be sent before. `get` waits at the server until the value
 * exists, or until its timeout. It can be settled once, by anyone who has the future.
 */
export class Future<T> {
  readonly ref: ObjectRef<T>;
  readonly #ground: HoldContext;

  /** @internal */
  constructor(ground: HoldContext, ref: ObjectRef<T>) {
    this.#ground = ground;
    this.ref = ref;
  }

  /** Sets the value. @throws StoreError `settled` if it was already set or rejected */
  async fulfil(value: T, options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'fulfil');
    const { server, store } = this.#ground;
    await server.set(store.innerKey(this.ref.key), await store.pack(value), options);
  }

  /**
   * Rejects the future. Waiting and later readers get the error `rejected` with this reason, or with the message
   * of an error. @throws StoreError `settled`
   */
  async reject(reason: string | Error, options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'reject');
    const text = reason instanceof Error ? reason.message : reason;
    await this.#ground.server.reject(this.#ground.store.innerKey(this.ref.key), text, options);
  }

  /** Removes the future, even if it is settled. Waiting readers get the error `evicted`. */
  async cancel(options: CallOptions = {}): Promise<void> {
    await this.ref.drop(options);
  }
}
