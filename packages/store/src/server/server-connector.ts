// The client of an object server. `ServerConnector` inherits the plain connector calls, which reach the server through
// `ServerBackend`, and adds those for owners, borrows, leases and futures.
// New objects go to its own ("home") server, or to that server's successor. Other calls go to the server in the key.

import { orUndefined, within } from '@muster/base';
import { shown } from '@muster/rexi';
import type { Backend } from '../backend/backend.ts';
import { BackendConnector, type ConnectorSeams } from '../backend/backend-connector.ts';
import type { CallOptions, ConnectorConfig, PutOptions, Reply } from '../connector.ts';
import { StoreError } from '../errors.ts';
import { nobodyLeaves } from '../single-flight.ts';
import type { ServerAnswer, ServerCall, ServerPort } from './calls.ts';
import type { ObjectServerCoreStats, Terms } from './object-server-core.ts';
import { keysOf, parseServerKey, type ServerKey } from './server-key.ts';

/** The connections of a connector to servers. */
export interface ServerPorts {
  /** The connector's own server. */
  readonly home: { readonly instance: string; readonly address: string | undefined };
  /**
   * This instance of the own server has ended. Switches to the next server with its name. Returns false if there is
   * none.
   */
  next?(instance: string): Promise<boolean>;
  /** Sets whether calls are running, because only then do connections keep the process alive. */
  busy?(is: boolean): void;
  /**
   * The connection to the server of a key, opened if necessary. @throws StoreError `server_gone` if the instance no
   * longer exists
   */
  to(key: Pick<ServerKey, 'instance' | 'address'>, signal: AbortSignal): Promise<ServerPort> | ServerPort;
  close(): Promise<void>;
}

export interface ServerConnectorOptions extends ConnectorSeams {
  readonly config: ConnectorConfig;
  readonly ports: ServerPorts;
  /** Maximum size of an object in bytes. */
  readonly largest: number;
  /** Default timeout for calls in ms. Absent: they wait while the server sends heartbeats. */
  readonly timeout?: number | undefined;
}

/** Options for an object with an owner or a lease. */
export interface KeepOptions extends CallOptions, Terms {}

/** How long an object is held without a renewal, in ms. Without it, an owner holds it until its release. */
export interface HoldOptions extends CallOptions {
  readonly ms?: number | undefined;
}

/**
 * Stores bytes in an object server, which all processes of the machine share, and others can use if it has an address.
 * The server also tracks owners, borrows, leases and futures. Tokens and leases are texts of 22 characters from
 * `newToken()`. Everyone who has one can use it with any connector. All calls throw `server_gone` for keys of a server
 * that has ended.
 */
export class ServerConnector extends BackendConnector {
  readonly #ports: ServerPorts;
  /** Aborted by `close`, which lets other calls finish, but cannot wait for objects that may never come. */
  readonly #waits = new AbortController();

  constructor({ ports, config, largest, timeout, clock, entropy, report }: ServerConnectorOptions) {
    const { home } = ports;
    const own = keysAt(ports);
    const ask = (key: string, signal: AbortSignal, make: (id: string) => ServerCall): Promise<ServerAnswer> =>
      askAt(ports, key, signal, make);
    super({
      clock,
      entropy,
      report,
      config,
      timeout,
      backend: new ServerBackend(ports, ask),
      capabilities: { reach: home.address === undefined ? 'machine' : 'network', durable: false, largest },
      keys: {
        keyOf: (id) => own().keyOf(id),
        idOf: (key) => own().idOf(key) ?? (isReachable(parseOrNothing(key), ports.home) ? key : undefined),
      },
    });
    this.#ports = ports;
  }

  /** The instance of the server for new objects. */
  get instance(): string {
    return this.#ports.home.instance;
  }

  /** Creates a token for an owner, a borrower or a lease, which cannot be guessed. */
  newToken(): string {
    return this.newId();
  }

  override put(bytes: Uint8Array, options: PutOptions = {}): Promise<string> {
    return this.#withFailover(options, () => super.put(bytes, options));
  }

  override async putBatch(objects: readonly Uint8Array[], options: PutOptions = {}): Promise<Reply<string>[]> {
    const { instance } = this;
    const replies = await super.putBatch(objects, options);
    const isGone = replies.some((reply) => !reply.ok && reply.error.code === 'server_gone');
    return isGone && (await this.#next(instance, options)) ? super.putBatch(objects, options) : replies;
  }

  /** A key of a server that has ended can no longer get an object. New keys belong to the next server. */
  override set(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<void> {
    return this.#withFailover(options, () => super.set(key, bytes, options));
  }

  /** Stores an object with an owner or a lease. @throws StoreError like `put`; `evicted` if the lease has ended */
  async keep(bytes: Uint8Array, { owner, ownerMs, lease, ...options }: KeepOptions): Promise<string> {
    const terms = { owner, ownerMs, lease };
    return this.#withFailover(options, () =>
      this.#make({ ...terms, ...options }, (id) => ({ op: 'put', id, bytes, ...terms })),
    );
  }

  /**
   * Creates a key for a later object, which is stored with `set`, once. Others can `wait` for it. @throws StoreError
   * like `keep`
   */
  async promise({ owner, ownerMs, lease, ...options }: KeepOptions = {}): Promise<string> {
    const terms = { owner, ownerMs, lease };
    return this.#withFailover(options, () =>
      this.#make({ ...terms, ...options }, (id) => ({ op: 'promise', id, ...terms })),
    );
  }

  /**
   * Creates a future under the key of a name, unless there is an object or future already. Others can `wait` for it.
   * The own server may have changed since.
   */
  async promiseFor(name: string, options: CallOptions = {}): Promise<string> {
    return this.#withFailover(options, async () => {
      const key = this.keyFor(name);
      await this.#at(key, options, (id) => ({ op: 'promise', id })).catch((error: unknown) => {
        if (!(error instanceof StoreError && error.code === 'settled')) throw error;
      });
      return key;
    });
  }

  /**
   * Returns the bytes, or an error with the reason. @throws StoreError `missing`, `evicted`, `pending` or `rejected`
   */
  async fetch(key: string, options: CallOptions = {}): Promise<Uint8Array> {
    return (await this.#at(key, options, (id) => ({ op: 'get', id }))) as Uint8Array;
  }

  /**
   * Returns the bytes of an object as soon as it exists. The server waits until `timeout`. @throws StoreError
   * `timeout`, `rejected`, `missing` or `evicted`; `closed` if the connector is closed meanwhile
   */
  async wait(key: string, options: CallOptions & { readonly timeout: number }): Promise<Uint8Array> {
    this.#parse(key);
    const about = { key, store: this.name };
    await this.call(options, about, (signal) => {
      const answer = askAt(this.#ports, key, signal, (id) => ({ op: 'wait', id, ms: options.timeout }));
      return within(answer, { signal: this.#waits.signal }, () => {
        throw new StoreError('closed', { ...about, detail: 'it was closed' });
      });
    });
    return this.fetch(key, options);
  }

  override close(): Promise<void> {
    this.#waits.abort();
    return super.close();
  }

  /** Rejects a future. @throws StoreError `settled`, `missing` or `evicted` */
  async reject(key: string, reason: string, options: CallOptions = {}): Promise<void> {
    // A `catch` passes on whatever was thrown, and readers must not wait in vain because of that.
    const text = (typeof reason === 'string' ? reason : shown(reason)).slice(0, 1_000);
    await this.#at(key, options, (id) => ({ op: 'reject', id, reason: text }));
  }

  /**
   * Takes ownership of an object without an owner. With `ms`, it is removed unless that is renewed. @throws StoreError
   * `not_owner`, `missing` or `evicted`
   */
  async own(key: string, token: string, { ms, ...options }: HoldOptions = {}): Promise<void> {
    const undo = (id: string): ServerCall => ({ op: 'release', id, token });
    await this.#at(key, options, (id) => ({ op: 'own', id, token, ms }), undo);
  }

  /**
   * Extends the hold of `token` to `ms` from now. @throws StoreError `not_owner` for a void token, `missing` or
   * `evicted`
   */
  async renew(key: string, token: string, { ms, ...options }: HoldOptions = {}): Promise<void> {
    await this.#at(key, options, (id) => ({ op: 'renew', id, token, ms }));
  }

  /** Ends the ownership; the object stays. @throws StoreError `not_owner`, `borrowed`, `missing` or `evicted` */
  async release(key: string, token: string, options: CallOptions = {}): Promise<void> {
    await this.#at(key, options, (id) => ({ op: 'release', id, token }));
  }

  /** Removes an owned object. A missing one is not an error. @throws StoreError `not_owner` or `borrowed` */
  async drop(key: string, token: string, options: CallOptions = {}): Promise<void> {
    await this.#at(key, options, (id) => ({ op: 'drop', id, token }));
  }

  /**
   * Transfers the ownership from `token` to `to` in one step, which is complete when this resolves. With `ms`, the new
   * owner must `renew` it within that time, otherwise the object is removed. After an error, `token` remains the owner
   * for `back` ms. @throws StoreError `not_owner`, `borrowed`, `missing` or `evicted`
   */
  async move(
    key: string,
    token: string,
    to: string,
    { ms, back, ...options }: HoldOptions & { readonly back?: number | undefined } = {},
  ): Promise<void> {
    const undo = (id: string): ServerCall => ({ op: 'move', id, token: to, to: token, ms: back });
    await this.#at(key, options, (id) => ({ op: 'move', id, token, to, ms }), undo);
  }

  /**
   * Lends an owned object for `ms`. Returns the borrower's token. @throws StoreError `not_owner`, `borrowed`, `missing`
   * or `evicted`
   */
  async borrow(
    key: string,
    token: string,
    { ms, mutable = false, ...options }: CallOptions & { readonly ms: number; readonly mutable?: boolean },
  ): Promise<string> {
    const borrower = this.newToken();
    await this.#at(key, options, (id) => ({ op: 'borrow', id, token, borrower, mutable, ms }));
    return borrower;
  }

  /** Ends a borrow. An expired one is not an error. */
  async giveBack(key: string, borrower: string, options: CallOptions = {}): Promise<void> {
    await this.#at(key, options, (id) => ({ op: 'return', id, borrower }));
  }

  /**
   * Replaces the bytes, as the owner or a mutable borrower. Caches elsewhere are not updated. @throws StoreError
   * `not_owner`, `borrowed`, `full`, …
   */
  async update(key: string, token: string, bytes: Uint8Array, options: CallOptions = {}): Promise<void> {
    await this.#at(key, options, (id) => ({ op: 'update', id, token, bytes }));
  }

  /**
   * Copies an object to the own server, which fetches it from another one if necessary.
   * @throws StoreError like `get` there and `keep` here
   */
  async clone(key: string, { owner, ownerMs, lease, ...options }: KeepOptions = {}): Promise<string> {
    const parsed = this.#parse(key);
    const terms = { owner, ownerMs, lease };
    const isHere = parsed.instance === this.instance;
    return this.#make({ ...terms, ...options }, (id) =>
      isHere ? { op: 'clone', id, from: parsed.id, ...terms } : { op: 'copy', id, from: key, ...terms },
    );
  }

  /**
   * Creates a lease of `ms` at the own server for several objects. `id`: a common name for it.
   * @throws StoreError `full`; `settled` if the ID exists already
   */
  async lease(ms: number, { id, ...options }: CallOptions & { readonly id?: string } = {}): Promise<string> {
    const lease = id ?? this.newToken();
    await this.#withFailover(options, () => this.#ask(options, { op: 'lease', lease, ms }));
    return lease;
  }

  /** Lets the lease end in `ms` from now, which can also shorten it. @throws StoreError `evicted` if it has ended */
  async extend(lease: string, ms: number, options: CallOptions = {}): Promise<void> {
    await this.#ask(options, { op: 'extend', lease, ms });
  }

  /**
   * The object will be removed with the lease, unless it has an owner then. @throws StoreError `missing` or `evicted`,
   * also for the lease
   */
  async attach(lease: string, key: string, options: CallOptions = {}): Promise<void> {
    await this.#at(key, options, (id) => ({ op: 'attach', lease, id }));
  }

  /** Ends a lease with its objects. An expired one is not an error. */
  async end(lease: string, options: CallOptions = {}): Promise<void> {
    await this.#ask(options, { op: 'end', lease });
  }

  /** Keeps the own server running for `ms` from now, even if its owner ends. 0: no longer for this `holder`. */
  async hold(holder: string, ms: number, options: CallOptions = {}): Promise<void> {
    await this.#ask(options, { op: 'hold', holder, ms });
  }

  /** Statistics of the own server for all clients. */
  async stats(options: CallOptions = {}): Promise<ObjectServerCoreStats> {
    const answer = await this.call(options, { store: this.name }, (signal) => this.#askHome({ op: 'stats' }, signal));
    return JSON.parse(Buffer.from(answer as Uint8Array).toString()) as ObjectServerCoreStats;
  }

  /** Runs a call that creates something. If the own server has ended, repeats it on the next one. */
  #withFailover<T>(options: CallOptions, make: () => Promise<T>): Promise<T> {
    const { instance } = this;
    return make().catch(async (error: unknown) => {
      const isGone = error instanceof StoreError && error.code === 'server_gone';
      if (isGone && (await this.#next(instance, options))) return make();
      throw error;
    });
  }

  #next(instance: string, options: CallOptions): Promise<boolean> {
    return this.call(options, { store: this.name }, () => this.#ports.next?.(instance) ?? false);
  }

  async #make(options: KeepOptions, call: (id: string) => ServerCall): Promise<string> {
    const id = this.newId();
    const undo = (): void => void this.#undoCreate(id, options.owner);
    await this.call(options, { store: this.name }, (signal) => this.#askHome(call(id), signal), undo);
    return this.keyOf(id);
  }

  /** Errors are ignored, because an object that cannot be removed has ended with its server. */
  async #undoCreate(id: string, token: string | undefined): Promise<void> {
    const call: ServerCall = token === undefined ? { op: 'evict', id } : { op: 'drop', id, token };
    await this.#askHome(call, nobodyLeaves).catch(() => {});
  }

  async #ask(options: CallOptions, call: ServerCall): Promise<void> {
    await this.call(options, { store: this.name }, (signal) => this.#askHome(call, signal));
  }

  async #askHome(call: ServerCall, signal: AbortSignal): Promise<ServerAnswer> {
    const port = await this.#ports.to(this.#ports.home, signal);
    return port.ask(call, signal);
  }

  /**
   * Sends a call to the server of `key`. `undo` is sent after an error, because the first call may have had an effect.
   */
  async #at(
    key: string,
    options: CallOptions,
    make: (id: string) => ServerCall,
    undo?: (id: string) => ServerCall,
  ): Promise<ServerAnswer> {
    this.#parse(key);
    const undone = undo && ((): void => void this.#at(key, {}, undo).catch(() => {}));
    return this.call(options, { key, store: this.name }, (signal) => askAt(this.#ports, key, signal, make), undone);
  }

  #parse(key: string): ServerKey {
    const parsed = parseOrNothing(key);
    if (parsed && isReachable(parsed, this.#ports.home)) return parsed;
    throw new StoreError('bad_key', { key, store: this.name, detail: 'no object server made it' });
  }
}

/** The key format of the current own server. */
function keysAt(ports: ServerPorts): () => ReturnType<typeof keysOf> {
  let { home } = ports;
  let keys = keysOf(home);
  return () => {
    if (home !== ports.home) keys = keysOf((home = ports.home));
    return keys;
  };
}

type Ask = (key: string, signal: AbortSignal, make: (id: string) => ServerCall) => Promise<ServerAnswer>;

/** The common part of all connectors. IDs of objects on other servers are full keys here. */
class ServerBackend implements Backend {
  readonly #ports: ServerPorts;
  readonly #ask: Ask;

  constructor(ports: ServerPorts, ask: Ask) {
    this.#ports = ports;
    this.#ask = ask;
  }

  async read(id: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    try {
      return (await this.#ask(id, signal, (own) => ({ op: 'get', id: own }))) as Uint8Array;
    } catch (error) {
      if (error instanceof StoreError && isAbsence(error.code)) return undefined;
      throw error;
    }
  }

  write(id: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    return this.#ask(id, signal, (own) => ({ op: 'put', id: own, bytes })) as Promise<undefined>;
  }

  async size(id: string, signal: AbortSignal): Promise<number | undefined> {
    try {
      return (await this.#ask(id, signal, (own) => ({ op: 'stat', id: own }))) as number | undefined;
    } catch (error) {
      if (error instanceof StoreError && error.code === 'server_gone') return undefined;
      throw error;
    }
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    try {
      await this.#ask(id, signal, (own) => ({ op: 'evict', id: own }));
    } catch (error) {
      if (!(error instanceof StoreError && error.code === 'server_gone')) throw error;
    }
  }

  busy(is: boolean): void {
    this.#ports.busy?.(is);
  }

  close(): Promise<void> {
    return this.#ports.close();
  }
}

/** Sends a call to the server of a key, or to the own server for an ID. */
function askAt(
  ports: ServerPorts,
  key: string,
  signal: AbortSignal,
  make: (id: string) => ServerCall,
): Promise<ServerAnswer> {
  const isHome = key.length === 22;
  const at = isHome ? ports.home : parseOrNothing(key);
  if (at === undefined) throw new StoreError('bad_key', { key });
  const call = make(isHome ? key : (at as ServerKey).id);
  const port = ports.to(at, signal);
  // The connection usually exists, so the call is sent without delay.
  return port instanceof Promise ? port.then((dialled) => dialled.ask(call, signal)) : port.ask(call, signal);
}

function isAbsence(code: string): boolean {
  return code === 'missing' || code === 'evicted' || code === 'pending';
}

function parseOrNothing(key: string): ServerKey | undefined {
  return orUndefined(() => parseServerKey(key));
}

/** False for a key that names the own server with another address, since that key was manipulated. */
function isReachable(key: ServerKey | undefined, home: ServerPorts['home']): boolean {
  return key !== undefined && (key.instance !== home.instance || key.address === home.address);
}
