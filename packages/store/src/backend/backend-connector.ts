// The base of the built-in connectors. A `Backend` only reads, writes and removes bytes by ID; `BackendConnector` adds
// keys, batches, timeouts, cancellation, error codes and closing.
// Every operation goes through `call`. `RetryingBackend` retries it, and `FailedPutCleaner` removes the objects of puts
// that failed.

import { isFullDisk, Outage, reasonOf } from '@muster/backends';
import { types } from 'node:util';
import {
  ClusterError,
  shown,
  systemClock,
  systemEntropy,
  warn as warnAs,
  type Clock,
  type Entropy,
} from '@muster/base';
import { after, settleEach, type MaybePromise, type Backend, type BackendItem } from './backend.ts';
import type {
  CallOptions,
  Capabilities,
  Connector,
  ConnectorConfig,
  ObjectStat,
  PutOptions,
  Reply,
} from '../connector.ts';
import { StoreError, type StoreErrorContext } from '../errors.ts';
import { IdSource } from '../id-source.ts';
import { nobodyLeaves, refuseOver, waitFor } from '../single-flight.ts';
import { RetryingBackend, type BackendCalls } from './retrying-backend.ts';
import { FailedPutCleaner } from './failed-put-cleaner.ts';

/** Dependencies of a connector that are not part of its config. */
export interface ConnectorSeams {
  /** Default: the system clock. */
  readonly clock?: Clock | undefined;
  /** Default: the operating system's random source. */
  readonly entropy?: Entropy | undefined;
  /** Called once per outage of the backend, with the cause. Default: a warning of the process. */
  readonly report?: ((text: string) => void) | undefined;
}

/** Options of `new BackendConnector`. */
export interface BackendConnectorOptions extends ConnectorSeams {
  readonly config: ConnectorConfig;
  readonly capabilities: Omit<Capabilities, 'deferrable'>;
  readonly backend: Backend;
  /** Default timeout for calls in ms. Absent: none, for backends that always answer. */
  readonly timeout?: number | undefined;
  /** The format of keys. Default: the name, a dot and the ID. */
  readonly keys?: KeyForm | undefined;
}

/** Converts IDs to keys. `idOf` may also return IDs of other connectors that this backend can reach. */
export interface KeyForm {
  keyOf(id: string): string;
  /** Undefined: it is not a key of this connector. */
  idOf(key: string): string | undefined;
}

/** The context for errors of a call. */
interface About extends StoreErrorContext {
  /** Whether the call stores something. Only then does a disk error mean that the disk is full. */
  readonly isWrite?: boolean;
  /** Whether the call can succeed although some items failed. */
  readonly isBatch?: boolean;
}

/** A call that waits for its backend. */
interface UnderWay {
  /** Its timeout and signal. Undefined: none. */
  readonly bounds: CallOptions | undefined;
  readonly about: About;
  /** Informs the backend when nobody waits any more, if it supports that. */
  readonly controller: AbortController | undefined;
  readonly undo: (() => void) | undefined;
}

/** Maximum number of simultaneous items of a batch, if the backend does not support batches. */
const width = 64;
const noOptions: PutOptions = Object.freeze({});
const idForm = /^[A-Za-z0-9_-]{21}[AQgw]$/;
const nameForm = /^[A-Za-z0-9_-]{1,32}$/;

/**
 * Implements `Connector` on top of a `Backend`. The ID of an object is created before it is written, so a put that failed or was
 * cancelled can always be undone.
 */
export class BackendConnector implements Connector {
  readonly name: string;
  readonly capabilities: Capabilities;
  readonly #config: ConnectorConfig;
  readonly #backend: Backend;
  /** The functions of the backend, with retries if it supports them. */
  readonly #calls: BackendCalls;
  readonly #retrying: RetryingBackend | undefined;
  readonly #outage: Outage;
  readonly #clock: Clock;
  readonly #ids: IdSource;
  readonly #timeout: number | undefined;
  readonly #keys: KeyForm;
  readonly #cleaner: FailedPutCleaner;
  #running = 0;
  #idle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  /** @throws ClusterError `bad_options` for a name that is not 1 to 32 letters, digits, `-` and `_`. */
  constructor(options: BackendConnectorOptions) {
    const { config, capabilities, backend, timeout, keys, report = warn } = options;
    const { clock = systemClock, entropy = systemEntropy } = options;
    this.name = checkConnectorName(config.name);
    this.capabilities = Object.freeze({ ...capabilities, deferrable: true });
    this.#config = Object.freeze({ ...config });
    this.#backend = backend;
    this.#clock = clock;
    this.#ids = new IdSource(entropy);
    this.#timeout = timeout;
    this.#outage = new Outage({ subject: `The store connector "${this.name}"`, clock, report });
    const canRecover = backend.isTemporary ?? backend.isUnprepared ?? backend.reconnect;
    this.#retrying = canRecover && new RetryingBackend({ backend, clock, entropy, timeout });
    this.#calls = this.#retrying ?? backend;
    this.#keys = keys ?? namedKeys(this.name);
    const remove = (id: string, signal: AbortSignal): MaybePromise<unknown> => backend.remove(id, signal);
    this.#cleaner = new FailedPutCleaner({ clock, remove, isLate: capabilities.reach === 'network' });
  }

  put(bytes: Uint8Array, options: PutOptions = noOptions): Promise<string> {
    if (!types.isUint8Array(bytes)) return Promise.reject(noBytes(bytes));
    const id = this.#idFor(bytes);
    const { announce } = options;
    return announce
      ? announce(this.#keys.keyOf(id)).then(() => this.#put(id, bytes, options))
      : this.#put(id, bytes, options);
  }

  #put(id: string, bytes: Uint8Array, options: PutOptions): Promise<string> {
    let writing: MaybePromise<unknown>;
    const write = (signal: AbortSignal): MaybePromise<string> =>
      after((writing = this.#write(id, bytes, signal, true)), () => this.#keys.keyOf(id));
    return this.call(options, { store: this.name, isWrite: true }, write, () => this.#cleaner.add([id], writing));
  }

  get(key: string, options: CallOptions = noOptions): Promise<Uint8Array | undefined> {
    return this.#callWithId(key, options, undefined, read);
  }

  exists(key: string, options: CallOptions = noOptions): Promise<boolean> {
    return this.#callWithId(key, options, false, exists);
  }

  stat(key: string, options: CallOptions = noOptions): Promise<ObjectStat | undefined> {
    return this.#callWithId(key, options, undefined, stat);
  }

  evict(key: string, options: CallOptions = noOptions): Promise<void> {
    return this.#callWithId<unknown>(key, options, undefined, remove) as Promise<void>;
  }

  async putBatch(objects: readonly Uint8Array[], options: PutOptions = {}): Promise<Reply<string>[]> {
    checkBytes(objects);
    const items = objects.map((bytes) => ({ id: this.#idFor(bytes), bytes: unshared(bytes) }));
    const about = { store: this.name, isWrite: true, isBatch: true };
    const { announce } = options;
    if (announce) await Promise.all(items.map(({ id }) => announce(this.#keys.keyOf(id))));
    let writing: Promise<PromiseSettledResult<unknown>[]> | undefined;
    const write = async (signal: AbortSignal): Promise<PromiseSettledResult<unknown>[]> => {
      const outcomes = await (writing = this.#writeMany(items, signal));
      const failed = items.filter((_, at) => outcomes[at]?.status !== 'fulfilled');
      if (failed.length > 0) this.#cleaner.add(idsOf(failed));
      return outcomes;
    };
    const outcomes = await this.call(options, about, write, () => this.#cleaner.add(idsOf(items), writing));
    return items.map(({ id }, at) => this.#reply(outcomes[at], about, () => this.#keys.keyOf(id)));
  }

  async getBatch(keys: readonly string[], options: CallOptions = {}): Promise<Reply<Uint8Array | undefined>[]> {
    const ids = Array.from(keys, (key) => this.#idOf(key));
    const known = ids.filter((id) => id !== undefined);
    const about = { store: this.name, isBatch: true };
    const outcomes = await this.call(options, about, (signal) => this.#readMany(known, signal));
    let next = 0;
    return keys.map((key, at) => {
      if (ids[at] === undefined) return { ok: true, value: undefined };
      return this.#reply(outcomes[next++], { key, ...about }, (bytes) => bytes);
    });
  }

  // oxlint-disable-next-line require-await
  async newKey(options: PutOptions = {}): Promise<string> {
    return this.call(options, { store: this.name }, async () => this.#keys.keyOf(this.newId()));
  }

  keyFor(name: string): string {
    // oxlint-disable-next-line no-restricted-globals -- an import would cost each executor's start
    const { createHash } = process.getBuiltinModule('node:crypto');
    return this.#keys.keyOf(createHash('sha256').update(name).digest().subarray(0, 16).toString('base64url'));
  }

  async set(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<void> {
    const about = { key, store: this.name, isWrite: true };
    checkBytes([bytes]);
    const id = this.#idOf(key);
    if (id === undefined) throw new StoreError('bad_key', { ...about, detail: 'newKey() did not make it' });
    await this.call(options, about, (signal) => this.#write(id, bytes, signal, false));
  }

  config(): ConnectorConfig {
    return this.#config;
  }

  close(): Promise<void> {
    this.#closing ??= this.#end();
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #end(): Promise<void> {
    if (this.#running > 0) await new Promise<void>((resolve) => (this.#idle = resolve));
    await this.#cleaner.end();
    this.#retrying?.close();
    await this.#backend.close();
  }

  /** Runs `work` for the ID of a key. `nothing` is the result for a key of another connector. */
  #callWithId<T>(
    key: string,
    options: CallOptions,
    nothing: T,
    work: (calls: BackendCalls, id: string, signal: AbortSignal) => MaybePromise<T>,
  ): Promise<T> {
    return this.call<T>(options, { key, store: this.name }, (signal) => {
      const id = this.#idOf(key);
      return id === undefined ? nothing : work(this.#calls, id, signal);
    });
  }

  /**
   * Runs a call: refuses it after the close, applies its timeout, and makes `close` wait for it. `undo` is called if it
   * failed after its start.
   */
  protected call<T>(
    { signal, deadline, timeout = this.#timeout }: CallOptions,
    about: About,
    work: (signal: AbortSignal) => MaybePromise<T>,
    undo?: () => void,
  ): Promise<T> {
    if (this.#closing) return Promise.reject(new StoreError('closed', { ...about, detail: 'it was closed' }));
    // The usual case for a local backend: the call cannot be cancelled, so nothing has to be watched.
    const isUnbounded = signal === undefined && timeout === undefined && deadline === undefined;
    const bounds = isUnbounded ? undefined : { signal, timeout, deadline };
    // A call that is repeated after its caller has left could undo a later one.
    const controller =
      isUnbounded || (this.#backend.isUnstoppable && !this.#retrying) ? undefined : new AbortController();
    try {
      if (bounds) refuseOver(bounds, { clock: this.#clock, about });
      const answer = work(controller?.signal ?? nobodyLeaves);
      const isImmediate = !(answer instanceof Promise) && signal === undefined;
      return isImmediate ? Promise.resolve(answer) : this.#awaitAnswer(answer, { bounds, about, controller, undo });
    } catch (error) {
      return Promise.reject(error instanceof ClusterError ? error : this.#failure(error, about));
    }
  }

  async #awaitAnswer<T>(answer: MaybePromise<T>, { bounds, about, controller, undo }: UnderWay): Promise<T> {
    this.#running += 1;
    if (this.#running === 1) this.#backend.busy?.(true);
    try {
      const value = await (bounds ? waitFor(Promise.resolve(answer), bounds, { clock: this.#clock, about }) : answer);
      if (!about.isBatch) this.#outage.worked();
      return value;
    } catch (error) {
      controller?.abort();
      // Called before the call counts as ended, because a closing connector waits for both.
      undo?.();
      const failure = this.#failure(error, about);
      throw failure.code === 'timeout' ? this.#timedOut(failure, about, bounds) : failure;
    } finally {
      this.#running -= 1;
      if (this.#running === 0) {
        this.#backend.busy?.(false);
        this.#idle?.();
      }
    }
  }

  #write(id: string, bytes: Uint8Array, signal: AbortSignal, isNew: boolean): MaybePromise<unknown> {
    const { largest } = this.capabilities;
    if (bytes.length <= largest) return this.#calls.write(id, unshared(bytes), signal, isNew);
    const detail = `an object may have ${largest} bytes, not ${bytes.length}`;
    throw new StoreError('full', { store: this.name, detail });
  }

  #writeMany(items: readonly BackendItem[], signal: AbortSignal): Promise<PromiseSettledResult<unknown>[]> {
    const { largest } = this.capabilities;
    if (this.#backend.writeMany && items.every(({ bytes }) => bytes.length <= largest)) {
      return this.#backend.writeMany(items, signal);
    }
    return settleEach(items, width, ({ id, bytes }) => this.#write(id, bytes, signal, true));
  }

  #readMany(ids: readonly string[], signal: AbortSignal): Promise<PromiseSettledResult<Uint8Array | undefined>[]> {
    if (this.#backend.readMany) return this.#backend.readMany(ids, signal);
    return settleEach(ids, width, (id) => this.#calls.read(id, signal));
  }

  #reply<T, R>(outcome: PromiseSettledResult<T> | undefined, about: About, take: (value: T) => R): Reply<R> {
    if (outcome?.status === 'fulfilled') {
      this.#outage.worked();
      return { ok: true, value: take(outcome.value) };
    }
    return { ok: false, error: this.#failure(outcome?.reason, about) };
  }

  #timedOut(late: StoreError, about: About, { timeout, deadline }: CallOptions = {}): StoreError {
    const cause = this.#retrying?.timedOut();
    const detail = `${late.detail ?? 'its time was up'}; ${reasonOf(cause)}`;
    const failure = cause === undefined ? late : new StoreError('timeout', { ...about, detail, cause });
    // Only the connector's own timeout is long enough to indicate a problem of the backend.
    if (timeout === this.#timeout && deadline === undefined) this.#outage.failed(failure);
    return failure;
  }

  #failure(error: unknown, about: About): StoreError {
    const failure = this.#translated(error, about);
    if (failure.code === 'lost') this.#outage.failed(failure);
    return failure;
  }

  #translated(error: unknown, about: About): StoreError {
    if (error instanceof StoreError) {
      // Errors of a server do not contain the requested object.
      const isNameless = error.key === undefined && about.key !== undefined;
      return isNameless ? new StoreError(error.code, { ...about, detail: error.detail, cause: error }) : error;
    }
    const code = this.#backend.codeOf?.(error) ?? (about.isWrite && isFullDisk(error) ? 'full' : 'lost');
    return new StoreError(code, { ...about, detail: reasonOf(error), cause: error });
  }

  /** @throws StoreError `bad_key` */
  #idOf(key: string): string | undefined {
    checkKey(key, this.name);
    return this.#keys.idOf(key);
  }

  #idFor(bytes: Uint8Array): string {
    const id = this.newId();
    return this.#backend.idFor?.(id, bytes.length) ?? id;
  }

  protected newId(): string {
    return this.#ids.next();
  }

  protected keyOf(id: string): string {
    return this.#keys.keyOf(id);
  }
}

/** For backends in which an invalid key finds nothing and does nothing, so that keys need no further check. */
export const plainKeys: KeyForm = {
  keyOf: (id) => id,
  idOf: (key) => (key.length === 22 ? key : undefined),
};

/** Client libraries refuse shared memory, or read something else. */
function unshared(bytes: Uint8Array): Uint8Array {
  return bytes.buffer instanceof SharedArrayBuffer ? new Uint8Array(bytes) : bytes;
}

/** @throws ClusterError `bad_options` */
export function checkBytes(objects: readonly Uint8Array[]): void {
  for (const bytes of objects) if (!types.isUint8Array(bytes)) throw noBytes(bytes);
}

/** @throws StoreError `bad_key` for a key that is not a string. Other invalid keys find nothing. */
export function checkKey(key: string, store: string): void {
  if (typeof key !== 'string') throw new StoreError('bad_key', { store, detail: `a key is a text, not ${shown(key)}` });
}

function noBytes(given: unknown): ClusterError {
  const text = `A connector keeps bytes, a Uint8Array or Buffer, not ${shown(given)}; a store keeps values.`;
  return new ClusterError('bad_options', text);
}

/** Keys of the form: name, dot, ID. `form`: the format of the backend's IDs. */
export function namedKeys(name: string, form: RegExp = idForm): KeyForm {
  const front = `${name}.`;
  return {
    keyOf: (id) => front + id,
    idOf(key) {
      if (!key.startsWith(front)) return undefined;
      const id = key.slice(front.length);
      return form.test(id) ? id : undefined;
    },
  };
}

function read(calls: BackendCalls, id: string, signal: AbortSignal): MaybePromise<Uint8Array | undefined> {
  return calls.read(id, signal);
}

function exists(calls: BackendCalls, id: string, signal: AbortSignal): MaybePromise<boolean> {
  return after(calls.size(id, signal), (size) => size !== undefined);
}

function stat(calls: BackendCalls, id: string, signal: AbortSignal): MaybePromise<ObjectStat | undefined> {
  return after(calls.size(id, signal), (size) => (size === undefined ? undefined : { size }));
}

function remove(calls: BackendCalls, id: string, signal: AbortSignal): MaybePromise<unknown> {
  return calls.remove(id, signal);
}

function idsOf(items: readonly BackendItem[]): string[] {
  return items.map(({ id }) => id);
}

/** @throws ClusterError `bad_options` */
export function checkConnectorName(name: string): string {
  if (typeof name === 'string' && nameForm.test(name)) return name;
  const text = `A connector's name is 1 to 32 letters, digits, - and _, not ${shown(name)}.`;
  throw new ClusterError('bad_options', text, { detail: 'name' });
}

/** Emits a process warning, which Node prints to stderr or passes to listeners of `warning`. */
export function warn(text: string): void {
  warnAs(text, 'MusterStoreWarning');
}
