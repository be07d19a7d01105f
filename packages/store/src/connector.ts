// The `Connector` interface, through which a `Store` keeps bytes in some storage, with its options and capabilities.

import type { StoreError } from './errors.ts';

/** Stores bytes by key. This is the minimum that a `Store` needs. */
export interface ByteStore {
  readonly name: string;
  /** Whether objects stay as long as a value that refers to them, like those of a job. */
  readonly keepsReferences?: boolean | undefined;
  /**
   * Stores bytes and returns a new key: up to 149 characters of printable ASCII, which cannot be guessed. The bytes are
   * not copied, so they must not change afterwards.
   * @throws StoreError `full` if nothing was stored. A put that fails otherwise, or whose caller has cancelled, is
   * undone.
   */
  put(bytes: Uint8Array, options?: PutOptions): Promise<string>;
  /**
   * Returns the bytes, which must not be changed, or undefined if the key does not exist.
   * @throws StoreError if the connector knows the reason: `evicted`, `lost`, `timeout`, …
   */
  get(key: string, options?: CallOptions): Promise<Uint8Array | undefined>;
  exists(key: string, options?: CallOptions): Promise<boolean>;
  /** Removes an object. A missing key is not an error. */
  evict(key: string, options?: CallOptions): Promise<void>;
  /**
   * Waits for running calls, then closes the connector. Never stops a shared server, and never deletes shared data. May
   * be called twice.
   */
  close(): Promise<void>;
}

/**
 * The interface of all stores. All connectors, including those of users, must pass the same test suite
 * (`@muster/store/testing`). Objects are written once and read many times.
 */
export interface Connector extends ByteStore {
  readonly capabilities: Capabilities;
  /** Properties of an object, without reading it. Undefined: it does not exist. */
  stat(key: string, options?: CallOptions): Promise<ObjectStat | undefined>;
  /**
   * Stores several objects and returns a result for each, in order. A failed one does not affect the others and leaves
   * nothing behind.
   * @throws StoreError only if the whole call was refused or ended early (`closed`, `cancelled`, `timeout`). Then
   * nothing was stored.
   */
  putBatch(objects: readonly Uint8Array[], options?: PutOptions): Promise<Reply<string>[]>;
  /** Reads several objects and returns a result for each, in order. @throws StoreError like `putBatch` */
  getBatch(keys: readonly string[], options?: CallOptions): Promise<Reply<Uint8Array | undefined>[]>;
  /** Creates a key for an object that will be stored later. Only if the connector is `deferrable`. */
  newKey?(options?: PutOptions): Promise<string>;
  /**
   * The key for a name, for use with `set`. It is always the same in all processes whose connectors have the same
   * config. Everyone who knows the name can compute the key. Absent: names are not supported.
   */
  keyFor?(name: string): string;
  /**
   * Stores the object for a key from `newKey`, once. If it is called twice without an eviction in between, the result
   * is undefined. After an error, the object may or may not be stored. Only if the connector is `deferrable`.
   */
  set?(key: string, bytes: Uint8Array, options?: PutOptions): Promise<void>;
  /**
   * Plain data from which `openConnector` creates an equivalent connector in any process within its `reach`. It
   * contains the credentials of this connector.
   */
  config(): ConnectorConfig;
}

/** What cancels a call of a store or connector, and how long it may take. */
export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
  /** Timeout for this call in ms. Default: that of the connector. */
  readonly timeout?: number | undefined;
  /**
   * When the call times out, on the scale of `performance.now()`, like `ctx.deadline`. If there is also a timeout, the
   * earlier one counts.
   */
  readonly deadline?: number | undefined;
}

/** Options of calls that store an object. */
export interface PutOptions extends CallOptions {
  /** Labels of the object for the policies of a multi connector. Others ignore them. */
  readonly tags?: readonly string[] | undefined;
  /**
   * Called with the new key before anything is stored, which waits for the promise. A caller that records the key there
   * can remove the object after a crash. The call fails if the promise rejects. A put that is repeated calls it again.
   */
  readonly announce?: ((key: string) => Promise<unknown>) | undefined;
}

/** The properties of a connector. */
export interface Capabilities {
  /**
   * Which users can access the same objects with a connector of the same config: only this instance, all processes of this
   * machine, or the whole network.
   */
  readonly reach: 'instance' | 'machine' | 'network';
  /** Whether objects survive the end of the processes that stored them. */
  readonly durable: boolean;
  /** Whether `newKey` and `set` exist. */
  readonly deferrable: boolean;
  /** Maximum size of an object in bytes. Larger ones are refused with `full`. */
  readonly largest: number;
}

/** What `stat` of a connector says about an object. */
export interface ObjectStat {
  /** Bytes. */
  readonly size: number;
}

/** The result for one item of a batch. */
export type Reply<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: StoreError };

/** The configuration of a connector as plain data that can be stored as JSON. */
export interface ConnectorConfig {
  /** The kind of connector: `memory`, `server`, `file`, `lmdb`, `redis`, `nats`, `postgres`, `multi`, or a registered one. */
  readonly kind: string;
  /** Its name in keys and errors. */
  readonly name: string;
  /** Options of this kind of connector. */
  readonly [option: string]: unknown;
}

/** The names of the options of calls, for `refuseUnknown`. */
export const ofCalls = ['signal', 'timeout', 'deadline'] as const;
export const ofHolds = [...ofCalls, 'ms'] as const;
