// `Store`, through which users keep values and get references to them.
// A put encodes the value, compresses it if asked, adds a checksum for durable connectors, and passes the bytes to the
// connector. A get reverses that, with a cache of bytes and one fetch for simultaneous calls.

import type { StoreCodec } from './serial/store-codec.ts';
import { ClusterError, systemClock, refuseUnknown, type Clock } from '@muster/base';
import type { RefHook } from '@muster/rexi';
import type { MaybePromise } from './backend/backend.ts';
import { ByteCache } from './byte-cache.ts';
import { ofCalls, type ByteStore, type CallOptions, type Connector, type PutOptions } from './connector.ts';
import { lostNames, StoreError } from './errors.ts';
import { giveAway } from './given-away.ts';
import { UnresolvedRefs } from './lazy/unresolved.ts';
import { Meter, type Operation, type StoreMetrics } from './metrics.ts';
import { checkKeyText } from './objects/object-key.ts';
import { isObjectRef, keyOf, ObjectRef, refHook, type KeyLike, type Resolver } from './object-ref.ts';
import { checkCompress, compressed, expanded, type CompressOptions } from './serial/compress.ts';
import { NewerFormat } from './serial/form.ts';
import { sealed, unsealed } from './serial/sealed.ts';
import { storeCodec } from './serial/store-codec.ts';
import { StoreMetricsSource } from './store-metrics-source.ts';
import { bounded, SingleFlight } from './single-flight.ts';
import { routed, storePrefix } from './store-names.ts';

/** A connector that supports futures. */
interface Waits {
  wait(key: string, options: CallOptions & { readonly timeout: number }): Promise<Uint8Array>;
}

/** Default time to wait for a future in ms. */
const longestWait = 60_000;

export interface StoreOptions {
  /** Its name in errors. */
  readonly name: string;
  /** Is closed with the store. */
  readonly connector: ByteStore;
  /** Creates the codec. The hook converts references to keys, and keys to references of this store. */
  readonly codec?: (refs: RefHook) => StoreCodec;
  /** Default: the system clock. */
  readonly clock?: Clock | undefined;
  /** Maximum size of the cache in bytes. Default: 64 MiB; 0: none. Objects above a quarter of it are not cached. */
  readonly cacheBytes?: number | undefined;
  /**
   * `fresh`: each get returns a separate value that can be changed. `frozen`: gets share one deeply frozen value. Its
   * bytes and typed arrays use the memory of the cache, and must not be changed. Values with a Map, a Set or a Date are
   * always fresh. Default: `fresh`.
   */
  readonly values?: 'fresh' | 'frozen' | undefined;
  /** Default: no compression. Compressed objects of others can always be read. */
  readonly compress?: CompressOptions | undefined;
  /** Whether keys contain the store's name, so that other processes can find it, see `openStore`. Default: false. */
  readonly named?: boolean | undefined;
  /** Its name in metrics. Default: its name. @internal */
  readonly measuredAs?: string | undefined;
}

/** Options of `store.get`. */
export interface GetOptions extends CallOptions {
  /** Returned if the object does not exist, instead of the errors `missing` and `evicted`. */
  readonly default?: unknown;
}

const ofStores = [
  ...(['name', 'connector', 'codec', 'clock', 'cacheBytes'] as const),
  ...(['values', 'compress', 'named', 'measuredAs'] as const),
];
const ofPuts = [...ofCalls, 'tags', 'announce'] as const;
const ofGets = [...ofCalls, 'default'] as const;

/**
 * Keeps values and returns references to them, over any connector. `openStore` opens one. Objects never change, so their bytes are cached; each
 * `get` decodes them again, unless `values` is `frozen`.
 * @example
 * const store = await openStore({ name: 'reports', connector: { kind: 'file', name: 'files', directory: 'reports' } });
 * const ref = await store.put({ year: 2026 });
 * console.log((await ref.get()).year);
 */
export class Store implements Resolver {
  readonly name: string;
  readonly connector: ByteStore;
  readonly clock: Clock;
  /** Whether it has a custom codec, and so cannot read what `storeCodec` has encoded. @internal */
  readonly hasOwnCodec: boolean;
  readonly #codec: StoreCodec;
  readonly #unresolved: UnresolvedRefs;
  readonly #compress: CompressOptions | undefined;
  readonly #seals: boolean;
  readonly #prefix: string;
  readonly #routed: Resolver;
  readonly #cache: ByteCache;
  /** By the cached bytes, so that both are removed together. Only for frozen values. */
  readonly #frozen: WeakMap<Uint8Array, unknown> | undefined;
  readonly #fetches: SingleFlight<Uint8Array>;
  readonly #meters: Readonly<Record<Operation, Meter>> = {
    put: new Meter(),
    get: new Meter(),
    exists: new Meter(),
    drop: new Meter(),
  };
  readonly #metricsSource: StoreMetricsSource;
  #hits = 0;
  #misses = 0;
  #drops = 0;
  #closed = false;

  /** @throws ClusterError `bad_options` */
  constructor(options: StoreOptions) {
    refuseUnknown(options, ofStores, 'a Store');
    const { name, connector, codec = storeCodec, clock = systemClock } = options;
    const { cacheBytes, values = 'fresh', compress, named = false } = options;
    if (values !== 'fresh' && values !== 'frozen')
      throw new ClusterError('bad_options', `values must be 'fresh' or 'frozen'; got ${JSON.stringify(values)}.`);
    if (compress !== undefined) checkCompress(compress);
    this.name = name;
    this.connector = connector;
    this.clock = clock;
    this.#metricsSource = new StoreMetricsSource(options.measuredAs ?? name);
    this.#prefix = named ? storePrefix(name) : '';
    this.#routed = routed(this, this.#prefix);
    this.#unresolved = new UnresolvedRefs(refHook(this.#routed));
    this.#codec = codec(this.#unresolved.hook);
    this.hasOwnCodec = codec !== storeCodec;
    this.#compress = compress;
    // Objects in memory end with their process, and are always complete.
    this.#seals = (connector as Partial<Connector>).capabilities?.durable === true;
    this.#cache = new ByteCache(cacheBytes);
    this.#frozen = values === 'frozen' ? new WeakMap() : undefined;
    this.#fetches = new SingleFlight(clock);
  }

  /**
   * Keeps a value and returns its reference. Do not change bytes and typed arrays afterwards: some connectors do not copy them.
   * @example
   * const ref = await store.put({ year: 2026 });
   * @throws ClusterError `not_serializable`, StoreError `full`
   */
  async put<T>(value: T, options: PutOptions = {}): Promise<ObjectRef<T>> {
    refuseUnknown(options, ofPuts, 'put');
    this.#mustBeOpen();
    const encoded = this.#encode(value, options);
    return this.putEncoded<T>(encoded instanceof Promise ? await encoded : encoded, options);
  }

  /**
   * Stores a value that was already encoded by `storeCodec`, for callers that need its size first. @throws StoreError
   * `full`
   */
  async putEncoded<T>(object: Uint8Array, options: PutOptions = {}): Promise<ObjectRef<T>> {
    refuseUnknown(options, ofPuts, 'putEncoded');
    this.#mustBeOpen();
    if (!this.connector.keepsReferences) giveAway(object);
    return this.#metered('put', object.length, async () => {
      const shorter = await compressed(object, this.#compress);
      const bytes = this.#seals ? sealed(shorter) : shorter;
      const { announce } = options;
      const announcing = announce && { ...options, announce: (key: string) => announce(this.#prefix + key) };
      const key = await this.connector.put(bytes, announcing ?? options);
      return new ObjectRef<T>(this.#prefix + key, this.#routed, bytes.length);
    });
  }

  /**
   * Creates a reference from a key, or from a reference after JSON or structured clone. Fetches nothing.
   * @throws StoreError `bad_key`
   */
  ref<T>(from: KeyLike): ObjectRef<T> {
    return new ObjectRef<T>(keyOf(from), this.#routed);
  }

  /**
   * The value under a key. Simultaneous calls fetch once.
   * @example
   * const report = await store.get(key, { timeout: 5_000 });
   * @throws StoreError `missing`, `evicted`, `lost`, `timeout`, `cancelled`, `corrupt`, `bad_key` or `closed`.
   */
  async get(key: string, options: GetOptions = {}): Promise<unknown> {
    refuseUnknown(options, ofGets, 'get');
    this.#mustBeOpen(key);
    const cached = this.#cache.get(checkKeyText(key));
    if (cached === undefined) this.#misses += 1;
    else this.#hits += 1;
    (cached === undefined ? this.#metricsSource.misses : this.#metricsSource.hits).add();
    try {
      const bytes = cached ?? (await this.#fetch(key, options));
      return this.#decode(key, bytes);
    } catch (error) {
      if ('default' in options && isAbsent(error)) return options.default;
      throw error;
    }
  }

  /**
   * The decompressed bytes of an object, which are shared with the cache and must not be changed. @throws StoreError
   * like `get`
   */
  async bytes(key: string, options: CallOptions = {}): Promise<Uint8Array> {
    refuseUnknown(options, ofCalls, 'bytes');
    this.#mustBeOpen(key);
    return this.#cache.get(checkKeyText(key)) ?? this.#fetch(key, options);
  }

  /** Returns a value synchronously. `read` returns its bytes if they are not cached. @throws StoreError like `get` */
  getBlocking(key: string, read: (key: string) => Uint8Array): unknown {
    this.#mustBeOpen(key);
    const cached = this.#cache.get(checkKeyText(key));
    if (cached !== undefined) return this.#decode(key, cached);
    const bytes = unsealed(read(key));
    this.#cache.set(key, bytes);
    return this.#decode(key, this.#cache.get(key) ?? bytes);
  }

  /** Asks the connector, never the cache. */
  async exists(key: string, options: CallOptions = {}): Promise<boolean> {
    refuseUnknown(options, ofCalls, 'exists');
    this.#mustBeOpen(key);
    const inner = this.innerKey(key);
    return this.#metered('exists', 0, () => this.#within(key, options, (own) => this.connector.exists(inner, own)));
  }

  /** Removes the object, from the cache at once. A missing key is not an error. */
  async drop(key: string, options: CallOptions = {}): Promise<void> {
    refuseUnknown(options, ofCalls, 'drop');
    this.#mustBeOpen(key);
    const inner = this.innerKey(key);
    this.forget(key);
    await this.#metered('drop', 0, () => this.#within(key, options, (own) => this.connector.evict(inner, own)));
  }

  /** Fetches an object into the cache for a later get. */
  prefetch(key: string, options: CallOptions = {}): void {
    refuseUnknown(options, ofCalls, 'prefetch');
    this.#mustBeOpen(key);
    if (this.#cache.get(checkKeyText(key)) !== undefined) return;
    this.#fetch(key, options).catch(() => {}); // The following get tries again and reports the error.
  }

  /** Encodes a value like `put`, for callers that store the bytes themselves. */
  async pack(value: unknown): Promise<Uint8Array> {
    this.#mustBeOpen();
    const object = await this.#encode(value, {});
    giveAway(object);
    return compressed(object, this.#compress);
  }

  /**
   * Copies a value as receivers would get it.
   * @internal
   * @throws ClusterError `not_serializable`
   */
  copy<T>(value: T): T {
    return this.measuredCopy(value).value;
  }

  /**
   * Like `copy`, for a value that will later be encoded two levels deep. `bytes`: its size, or Infinity if it has lazy
   * values that are not fetched yet.
   * @internal
   * @throws ClusterError `not_serializable`
   */
  measuredCopy<T>(value: T): { readonly value: T; readonly bytes: number } {
    this.#mustBeOpen();
    const { result, unresolved } = this.#unresolved.find(() => this.#codec.encode([[value]]));
    giveAway(result);
    const lazies = new Map([...unresolved].map(([mark, { lazy }]) => [mark, lazy]));
    const [[copy]] = this.#unresolved.swap(lazies, () => this.#codec.decode(result, false)) as [[T]];
    return { value: copy, bytes: lazies.size === 0 ? result.length : Infinity };
  }

  /** The store's key for a key of the connector. */
  wireKey(inner: string): string {
    return this.#prefix + inner;
  }

  /** The connector's key. @throws StoreError `bad_key` for a key of another store */
  innerKey(key: string): string {
    if (checkKeyText(key).startsWith(this.#prefix)) return key.slice(this.#prefix.length);
    throw new StoreError('bad_key', { key, store: this.name, detail: 'it is of another store' });
  }

  /** Removes an object only from the cache. */
  forget(key: string): void {
    this.#drops += 1;
    this.#cache.delete(checkKeyText(key));
  }

  /** Statistics of all operations. */
  metrics(): StoreMetrics {
    const { put, get, exists, drop } = this.#meters;
    return {
      put: put.figures,
      get: get.figures,
      exists: exists.figures,
      drop: drop.figures,
      cache: { hits: this.#hits, misses: this.#misses, bytes: this.#cache.used },
    };
  }

  /** Refuses new calls and closes the connector. Stored objects remain. May be called twice. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#cache.clear();
    await this.connector.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #encode(value: unknown, options: CallOptions): MaybePromise<Uint8Array> {
    return this.#unresolved.encodeWhole(this.#codec, value, options);
  }

  #fetch(key: string, options: CallOptions): Promise<Uint8Array> {
    const about = { key, store: this.name };
    const inner = this.innerKey(key);
    return this.#fetches.run(key, options, about, (leaving) =>
      this.#metered(
        'get',
        ({ length }) => length,
        async () => {
          const drops = this.#drops;
          const bytes = (await this.connector.get(inner, leaving)) ?? (await this.#awaitFuture(inner, leaving));
          if (bytes === undefined) throw new StoreError('missing', about);
          const object = await opened(bytes).catch((cause: unknown) => this.#corrupt(key, cause));
          // An object that was dropped meanwhile must not be cached.
          if (drops !== this.#drops || this.#closed) return object;
          this.#cache.set(key, object);
          return this.#cache.get(key) ?? object;
        },
      ),
    );
  }

  /** If the object does not exist, it may be a future. Then the server waits for it. */
  #awaitFuture(inner: string, leaving: CallOptions): Promise<Uint8Array> | undefined {
    const connector = this.connector as Partial<Waits>;
    return connector.wait?.(inner, { ...leaving, timeout: longestWait });
  }

  #decode(key: string, bytes: Uint8Array): unknown {
    try {
      if (this.#frozen === undefined) return this.#codec.decode(bytes, false);
      if (this.#frozen.has(bytes)) return this.#frozen.get(bytes);
      const value = this.#codec.decode(bytes, true);
      if (!freezeDeep(value)) return this.#codec.decode(bytes, false);
      this.#frozen.set(bytes, value);
      return value;
    } catch (cause) {
      return this.#corrupt(key, cause);
    }
  }

  #corrupt(key: string, cause: unknown): never {
    if (cause instanceof NewerFormat)
      throw new StoreError('newer_format', { key, store: this.name, detail: cause.message, cause });
    if (cause instanceof ClusterError && cause.detail === 'field names')
      throw new StoreError('corrupt', { key, store: this.name, detail: lostNames, cause });
    const detail = `they do not decode${cause instanceof TypeError ? `: ${cause.message}` : ''}`;
    throw new StoreError('corrupt', { key, store: this.name, detail, cause });
  }

  async #metered<T>(operation: Operation, bytes: number | ((result: T) => number), work: () => Promise<T>): Promise<T> {
    const began = this.clock.now();
    const meter = this.#meters[operation];
    try {
      const result = await work();
      const [ms, size] = [this.clock.now() - began, typeof bytes === 'number' ? bytes : bytes(result)];
      meter.add(ms, size, false);
      this.#metricsSource.over(operation, ms, size);
      return result;
    } catch (error) {
      const ms = this.clock.now() - began;
      meter.add(ms, 0, true);
      this.#metricsSource.failed(operation, ms, error);
      throw error;
    }
  }

  /** The connector may not support deadlines and signals. */
  #within<T>(key: string, options: CallOptions, work: (options: CallOptions) => Promise<T>): Promise<T> {
    return bounded(options, { clock: this.clock, about: { key, store: this.name } }, work);
  }

  #mustBeOpen(key?: string): void {
    if (this.#closed) throw new StoreError('closed', { key, store: this.name, detail: 'it was closed' });
  }
}

/** Also turns errors of `unsealed` into rejections. */
async function opened(bytes: Uint8Array): Promise<Uint8Array> {
  return expanded(unsealed(bytes));
}

function isAbsent(error: unknown): boolean {
  return error instanceof StoreError && (error.code === 'missing' || error.code === 'evicted');
}

/**
 * Freezes a decoded value deeply. Returns false if a part of it remains mutable: a Map, a Set or a Date. Elements of
 * typed arrays cannot be frozen, so they are shared as they are.
 */
function freezeDeep(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || isObjectRef(value) || ArrayBuffer.isView(value)) return true;
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return false;
  const parts: unknown[] = Array.isArray(value) ? value : Object.values(value);
  if (!parts.every(freezeDeep)) return false;
  Object.freeze(value);
  return true;
}
