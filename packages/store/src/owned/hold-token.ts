// `HoldToken`, the base class of `Owned` and `Borrowed`. It renews the hold at the object server while this process has
// it, passes the hold on in a message (`carry`), takes it back if the message is not sent, and warns of handles that
// leak. Also the format of tickets.

import { ClusterError, type Clock } from '@muster/base';
import type { ByteStore, CallOptions } from '../connector.ts';
import { StoreError } from '../errors.ts';
import type { ServerConnector } from '../server/server-connector.ts';
import type { Store } from '../store.ts';
import { storeNameOf } from '../store-names.ts';
import { holderOf } from './holders.ts';
import { warnOfLeak } from './own-process.ts';
import { Renewal } from './renewal.ts';
import { formatCarried, type Held } from './carried.ts';

/** The store of a held object, and the server that knows its holders. */
export interface HoldContext {
  readonly store: Store;
  readonly server: ServerConnector;
  readonly clock: Clock;
}

/** The connector's functions for owners. @throws ClusterError `bad_options` if it does not support them. */
export function serverOf(connector: ByteStore): ServerConnector {
  if ('promise' in connector && 'borrow' in connector) return connector as ServerConnector;
  const text = `The connector "${connector.name}" keeps no owners, leases or futures; an object server does.`;
  throw new ClusterError('bad_options', text);
}

/** Warns about objects that were garbage-collected without being dropped. This frees nothing. */
const leaks = new FinalizationRegistry<string>(warnOfLeak);

/** Lets a hold expire if it was taken back after a failed send, but the sender has already discarded the handle. */
const forgotten = new FinalizationRegistry<() => void>((expire) => expire());

/** Default time in ms for which an object is owned without a renewal. */
export const defaultOwner = 30_000;
/** Time in ms in which a moved or transferred object must be taken over. */
export const defaultMove = 60_000;

/** Holds an object with a secret token, until it is released once. */
export abstract class HoldToken<T> implements Disposable {
  /** Everyone can read the object with this key. */
  readonly key: string;
  readonly #context: HoldContext | Promise<HoldContext>;
  readonly #token: string;
  /** How long the object is held without a renewal, in ms. Undefined: until it is released. */
  protected readonly ms: number | undefined;
  #renewal: Renewal | undefined;
  /** Why the hold has ended. Undefined: it is still held. */
  #endReason: string | undefined;
  /** The text that it was sent as, the number of messages that have it, and whether the sender has dropped it since. */
  #sent: { readonly text: string; messages: number; isDropped: boolean } | undefined;
  /** Its final destination. Once set, it cannot be put into another message. */
  #goneTo: 'reply' | 'job' | undefined;

  /** `ground` is a promise if the store must be opened first, because the object arrived in a message. */
  constructor(ground: HoldContext | Promise<HoldContext>, key: string, token: string, ms: number | undefined) {
    this.key = key;
    this.#token = token;
    this.ms = ms;
    if (ground instanceof Promise) {
      this.#context = this.#takeUp(ground);
      this.#context.catch(() => {}); // The first use reports the error.
    } else {
      this.#context = ground;
      this.#startRenewal(ground);
    }
    leaks.register(this, key, this);
  }

  /** The current value, which may have changed. @throws StoreError */
  async get(options: CallOptions = {}): Promise<T> {
    return this.at(async ({ store }) => {
      store.forget(this.key);
      return (await store.get(this.key, options)) as T;
    });
  }

  /**
   * Releases the object without waiting, for `using`. If the server does not receive this, or the object is still lent,
   * it is released when its time expires.
   */
  [Symbol.dispose](): void {
    void this.disposed();
  }

  /** Like `Symbol.dispose`, but resolves when the server has answered or failed. @internal */
  async disposed(): Promise<void> {
    if (!this.hasEnded()) await this.end().catch(() => this.letGo('it was let go'));
  }

  /** Called when the message with this handle has arrived, but was refused. @internal */
  refused(): Promise<void> {
    return this.disposed();
  }

  /** Gives up the hold here, but keeps it alive for a minute, for the next job that gets the same message. @internal */
  async left(): Promise<void> {
    if (this.isOver) return;
    this.letGo('its message was refused');
    await this.renewSent();
  }

  /** Extends the hold by a minute for the receiver. If that fails, the previous expiry applies. @internal */
  async renewSent(): Promise<void> {
    const ms = Math.max(defaultMove, this.ms ?? 0);
    await this.at(({ server }, inner) => server.renew(inner, this.#token, { ms })).catch(() => {});
  }

  /** Renews the hold while it is in transit, until the returned function is called. @internal */
  keepSent(): () => void {
    let renewal: Renewal | undefined;
    let isOver = false;
    this.at(async ({ clock }) => {
      if (!isOver) renewal = new Renewal(clock, defaultMove, () => this.renewSent());
    }).catch(() => {}); // This process does not know the store, and only passes the object on.
    return () => {
      isOver = true;
      renewal?.stop();
    };
  }

  /**
   * Encodes the hold for a codec. It ends here, and belongs to whoever decodes the text, as long as that process lives.
   * The receiver has a minute, or as long as a `TransferPin` is open.
   * @internal
   * @throws ClusterError `not_serializable` if it was released or has another holder, or the store has no name
   */
  carry(): string {
    if (this.#goneTo === 'reply')
      throw unfit(`${this.key} was given away in an earlier row or reply. Send it once, and its key after that`);
    if (this.#sent !== undefined) {
      if (holderOf(this.#sent.text) !== undefined)
        throw unfit(`${this.key} was sent before, and has come back as another object. Send that one`);
      if (this.#goneTo === 'job') throw sentToJob(this.key);
      this.#sent.messages += 1;
      return this.#sent.text;
    }
    if (this.#endReason !== undefined) throw unfit(`${this.key} is not held here any more: ${this.#endReason}`);
    if (storeNameOf(this.key) === undefined)
      throw unfit('an owned or borrowed object can only be sent if its store has a name: see openStore()');
    const { token } = this;
    void this.renewSent();
    this.letGo('it was sent');
    const text = formatCarried({ held: this.held, token, ms: this.ms ?? defaultOwner, key: this.key });
    this.#sent = { text, messages: 1, isDropped: false };
    return text;
  }

  /** The text that it was sent as. Undefined: it was not sent. @internal */
  get sentAs(): string | undefined {
    return this.#sent?.text;
  }

  /** Marks it as given away for good, so that it cannot be put into another message. @internal */
  giveAway(to: 'reply' | 'job'): void {
    this.#goneTo = to;
  }

  /**
   * Undoes one `carry`, whose message never left. The object is held here again, unless another message has it.
   * @internal
   */
  takeBack(): void {
    const sent = this.#sent;
    if (sent === undefined || (sent.messages -= 1) > 0) return;
    this.#sent = this.#endReason = this.#goneTo = undefined;
    if (sent.isDropped) return this[Symbol.dispose]();
    this.at(async (ground, inner) => {
      if (this.isOver) return;
      this.#startRenewal(ground);
      forgotten.register(this, expiry(ground, inner, this.#token, this.#renewal), this);
      await ground.server.renew(inner, this.#token, { ms: this.ms });
    }).catch(() => {}); // The next use reports the error.
  }

  protected abstract readonly held: Held;
  /** Releases the object permanently. */
  protected abstract end(): Promise<void>;

  /** Calls `work` with the store, synchronously if it is known. `inner` is the connector's key. */
  protected at<R>(work: (ground: HoldContext, inner: string) => Promise<R>): Promise<R> {
    const begin = (ground: HoldContext): Promise<R> => work(ground, ground.store.innerKey(this.key));
    return this.#context instanceof Promise ? this.#context.then(begin) : begin(this.#context);
  }

  /** The token, to be sent to the next holder. @throws StoreError `not_owner` if it was released */
  protected get token(): string {
    if (this.#endReason !== undefined) throw new StoreError('not_owner', { key: this.key, detail: this.#endReason });
    return this.#token;
  }

  /** @internal */
  get isOver(): boolean {
    return this.#endReason !== undefined;
  }

  /** For calls that end the hold: whether nothing is left to do. If the object comes back later, it ends then. */
  protected hasEnded(): boolean {
    if (this.#sent !== undefined) this.#sent.isDropped = true;
    return this.isOver;
  }

  /** The object is no longer held, for this reason. */
  protected letGo(why: string): void {
    this.#endReason ??= why;
    this.#renewal?.stop();
    leaks.unregister(this);
    forgotten.unregister(this);
  }

  async #takeUp(arriving: Promise<HoldContext>): Promise<HoldContext> {
    const ground = await arriving;
    // If it was passed on at the same moment, the receiver takes it over.
    if (this.isOver) return ground;
    await ground.server.renew(ground.store.innerKey(this.key), this.#token, { ms: this.ms });
    if (!this.isOver) this.#startRenewal(ground);
    return ground;
  }

  /**
   * Starts the periodic renewal. The callback does not refer to `this`, so that a leaked handle can be collected and
   * reported.
   */
  #startRenewal({ store, server, clock }: HoldContext): void {
    const ms = this.ms;
    if (ms === undefined) return;
    this.#renewal?.stop();
    const [inner, token] = [store.innerKey(this.key), this.#token];
    this.#renewal = new Renewal(clock, ms, () => server.renew(inner, token, { ms }));
  }
}

/** Returns a function that lets the hold expire. It must not refer to the handle, or that could never be collected. */
function expiry({ server }: HoldContext, inner: string, token: string, renewal: Renewal | undefined): () => void {
  return () => {
    renewal?.stop();
    server.renew(inner, token, { ms: defaultMove }).catch(() => {});
  };
}

/** @internal */
export function sentToJob(key: string): ClusterError {
  return unfit(`${key} was sent to a job, and ends with it. To keep an object, send a borrow of it`);
}

function unfit(why: string): ClusterError {
  return new ClusterError('not_serializable', why);
}

/** `<token>.<key>`: printable text under 150 bytes. Any process that has it holds the object. */
export function formatTicket(key: string, token: string): string {
  return `${token}.${key}`;
}

/** @throws StoreError `bad_key` */
export function parseTicket(ticket: string): { readonly key: string; readonly token: string } {
  const [, token, key] = /^([A-Za-z0-9_-]{22})\.([!-~]{1,149})$/.exec(ticket) ?? [];
  if (token === undefined || key === undefined)
    throw new StoreError('bad_key', { key: ticket, detail: 'it is not a ticket' });
  return { token, key };
}
