import { refuseUnknown } from '@muster/base';
import { ofCalls, type CallOptions } from '../connector.ts';
import { formatTicket, HoldToken } from './hold-token.ts';

/** A borrowed object. The borrow ends when it is given back, or some time after the borrower's process has died. */
export class Borrowed<T> extends HoldToken<T> implements AsyncDisposable {
  protected readonly held = 'lent';

  /** Replaces the value. @throws StoreError `not_owner` unless it was borrowed mutably */
  async update(value: T, options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'update');
    const { token } = this;
    await this.at(async ({ server, store }, inner) => {
      await server.update(inner, token, await store.pack(value), options);
      store.forget(this.key);
    });
  }

  /**
   * Passes on the borrow. The receiver uses `takeUp` with the returned ticket, a string under 180 bytes, before the
   * borrow expires. It is no longer borrowed here.
   */
  async handOn(options: CallOptions = {}): Promise<string> {
    refuseUnknown(options, ofCalls, 'handOn');
    const { token, ms } = this;
    await this.at(({ server }, inner) => server.renew(inner, token, { ...options, ms }));
    this.letGo('it was handed on');
    return formatTicket(this.key, token);
  }

  /** Ends the borrow. May be called twice. */
  async giveBack(options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'giveBack');
    if (this.hasEnded()) return;
    const { token } = this;
    await this.at(({ server }, inner) => server.giveBack(inner, token, options));
    this.letGo('it was given back');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.giveBack();
  }

  protected end(): Promise<void> {
    return this.giveBack();
  }
}
