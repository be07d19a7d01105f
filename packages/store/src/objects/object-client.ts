import { ClusterError, Semaphore, type Clock } from '@muster/base';
import { ByteCache } from '../byte-cache.ts';
import type { CallOptions } from '../connector.ts';
import { StoreError, type StoreErrorContext } from '../errors.ts';
import { Exchange } from './exchange.ts';
import { formatObjectName, parseObjectKey, type ObjectKey } from './object-key.ts';
import type { ObjectPort } from './object-port.ts';
import { ObjectProbe } from './object-probe.ts';
import { ObjectReceiver } from './object-receiver.ts';
import { bounded, SingleFlight } from '../single-flight.ts';
import { defaultCredit, maxCredit, type AskingMachine, type ObjectAnswer, type ObjectAsk } from './transfer.ts';

/** Options for fetching objects from other nodes. */
export interface TransferOptions {
  /** Maximum number of unacknowledged bytes per object: 1 to 16 MiB. Default: 1 MiB. */
  readonly credit?: number;
  /** Timeout without an answer in ms. Default: 10 s. */
  readonly silence?: number;
  /** Maximum size of an object in bytes. Default: 1 GiB. */
  readonly largest?: number;
  /** Maximum number of simultaneous calls per link. More wait. Default: 64. */
  readonly transfers?: number;
}

export interface ObjectClientOptions extends TransferOptions {
  readonly clock: Clock;
  /** The cache for objects, which several clients can share. Default: its own with 64 MiB. */
  readonly cache?: ByteCache;
  /** Called once when the port has ended or was closed. The client can no longer be used then. */
  readonly ended?: () => void;
}

/** Fetches objects from one node: many at a time over one port, each key once, with a cache. */
export class ObjectClient {
  readonly #port: ObjectPort;
  readonly #clock: Clock;
  readonly #cache: ByteCache;
  readonly #ended: () => void;
  readonly #options: Required<TransferOptions>;
  readonly #gets: SingleFlight<Uint8Array>;
  readonly #slots: Semaphore;
  readonly #exchanges = new Map<number, Exchange<unknown>>();
  /** Cancellations that were not sent yet, with the functions that free their slots. */
  readonly #leaving = new Set<() => void>();
  #lastId = 0;
  /** The latest fetch of each key, unless its object was dropped meanwhile. */
  readonly #toCache = new Map<string, AbortSignal>();
  /** Why no more requests are possible. */
  #endReason: { readonly code: 'lost' | 'closed'; readonly reason: string } | undefined;

  /** @throws ClusterError `bad_options` for a credit out of range. */
  constructor(port: ObjectPort, { clock, cache = new ByteCache(), ended = () => {}, ...options }: ObjectClientOptions) {
    const { credit = defaultCredit, silence = 10_000, largest = 2 ** 30, transfers = 64 } = options;
    if (!(credit >= 1 && credit <= maxCredit)) {
      throw new ClusterError('bad_options', `The credit of a transfer must be 1 to ${maxCredit} bytes; got ${credit}.`);
    }
    this.#port = port;
    this.#clock = clock;
    this.#cache = cache;
    this.#ended = ended;
    this.#options = { credit, silence, largest, transfers };
    this.#gets = new SingleFlight(clock);
    this.#slots = new Semaphore(transfers);
    port.handle({ message: (message) => this.#take(message), ended: (reason) => this.#end('lost', reason) });
  }

  /**
   * Returns the bytes of the object, which are shared with the cache and must not be changed. Simultaneous calls use
   * one transfer.
   * @throws StoreError `missing`, `evicted`, `lost`, `full`, `timeout`, `cancelled`, `bad_key`, `corrupt` or `closed`.
   */
  async get(key: string, options: CallOptions = {}): Promise<Uint8Array> {
    const parsed = parseObjectKey(key);
    const cached = this.#cache.get(key);
    if (cached) return cached;
    return this.#gets.run(key, options, aboutKey(key, parsed), ({ signal }) => this.#fetch(key, parsed, signal));
  }

  /** Asks the node, never the cache. Objects of an earlier incarnation do not exist. */
  exists(key: string, options: CallOptions = {}): Promise<boolean> {
    return this.#probe(key, options, 'exists');
  }

  /** Drops the object. Returns false if it did not exist. @throws StoreError `foreign` if another session owns it. */
  drop(key: string, options: CallOptions = {}): Promise<boolean> {
    this.forget(key);
    return this.#probe(key, options, 'drop');
  }

  /** Removes the object only from the cache. @internal */
  forget(key: string): void {
    this.#toCache.delete(key);
    this.#cache.delete(key);
  }

  /** Running calls fail with `closed`, and the port is released. May be called twice. */
  close(): void {
    this.#end('closed', 'the connection to the node was closed');
    this.#port.close();
  }

  async #fetch(key: string, parsed: ObjectKey, signal: AbortSignal): Promise<Uint8Array> {
    const { credit, largest } = this.#options;
    const about = aboutKey(key, parsed);
    this.#toCache.set(key, signal);
    const receiver = { object: formatObjectName(parsed), size: parsed.size, about, credit, limit: largest };
    try {
      const bytes = await this.#ask((id) => new ObjectReceiver({ id, ...receiver }), about, signal);
      if (this.#toCache.get(key) === signal) this.#cache.set(key, bytes);
      return bytes;
    } finally {
      if (this.#toCache.get(key) === signal) this.#toCache.delete(key);
    }
  }

  async #probe(key: string, options: CallOptions, intent: 'exists' | 'drop'): Promise<boolean> {
    const parsed = parseObjectKey(key);
    const about = aboutKey(key, parsed);
    const object = formatObjectName(parsed);
    return bounded(options, { clock: this.#clock, about }, ({ signal }) =>
      this.#ask((id) => new ObjectProbe({ id, object, intent, about }), about, signal),
    );
  }

  /** One exchange with the node, after waiting for a slot. */
  async #ask<T>(make: (id: number) => AskingMachine<T>, about: StoreErrorContext, signal: AbortSignal): Promise<T> {
    await this.#slots.take(signal);
    try {
      if (this.#endReason) throw new StoreError(this.#endReason.code, { ...about, detail: this.#endReason.reason });
      return await this.#runExchange(make, signal);
    } finally {
      this.#slots.give();
    }
  }

  async #runExchange<T>(make: (id: number) => AskingMachine<T>, signal: AbortSignal): Promise<T> {
    const id = this.#nextId();
    const { silence } = this.#options;
    const send = (message: ObjectAsk): void => this.#send(message);
    const exchange = new Exchange<T>({ machine: make(id), clock: this.#clock, silence, send });
    const cancel = (): void => exchange.giveUp('cancelled');
    this.#exchanges.set(id, exchange as Exchange<unknown>);
    signal.addEventListener('abort', cancel);
    try {
      exchange.open();
      return await exchange.result;
    } finally {
      signal.removeEventListener('abort', cancel);
      this.#exchanges.delete(id);
    }
  }

  /**
   * New requests can overtake waiting cancellations, and the other side closes links with too many open transfers. So a
   * cancelled one keeps its slot until its cancellation was sent.
   */
  #send(message: ObjectAsk): void {
    if (this.#endReason || message.type !== 'object-end' || message.code !== 'cancelled')
      return this.#port.send(message);
    const left = (): void => {
      if (this.#leaving.delete(left)) this.#slots.give();
    };
    this.#slots.hold();
    this.#leaving.add(left);
    this.#port.send(message, left);
  }

  /** Late answers to cancelled requests are ignored. */
  #take(message: ObjectAnswer): void {
    this.#exchanges.get(message.id)?.take(message);
  }

  #end(code: 'lost' | 'closed', reason: string): void {
    if (this.#endReason) return;
    this.#endReason = { code, reason };
    for (const exchange of this.#exchanges.values()) exchange.giveUp(code, reason);
    for (const left of [...this.#leaving]) left();
    this.#ended();
  }

  /** From 1 to 2^32 - 1, then again from 1, without IDs that are in use. */
  #nextId(): number {
    do this.#lastId = (this.#lastId % 0xffff_ffff) + 1;
    while (this.#exchanges.has(this.#lastId));
    return this.#lastId;
  }
}

function aboutKey(key: string, { node }: ObjectKey): StoreErrorContext {
  return { key, store: node };
}
