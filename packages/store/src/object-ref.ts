// `ObjectRef`, the reference to a stored value, and the codec hook that sends references as their keys.

import type { RefHook } from '@muster/rexi';
import type { CallOptions } from './connector.ts';
import { StoreError } from './errors.ts';
import { lazyKey, lazyValue } from './lazy/known.ts';
import { checkKeyText, looksLikeObjectKey, parseObjectKey } from './objects/object-key.ts';

/** Fetches values by key: a store. */
export interface Resolver {
  /** @throws StoreError `missing`, `evicted`, `lost`, `timeout`, `cancelled`, `corrupt` or `closed`. */
  get(key: string, options: CallOptions): Promise<unknown>;
  exists(key: string, options: CallOptions): Promise<boolean>;
  /** A missing key is not an error. */
  drop(key: string, options: CallOptions): Promise<void>;
  /** Starts to fetch a value for a later `get`, if useful. Errors are ignored. */
  prefetch?(key: string, options: CallOptions): void;
  /** Somebody has read the key of a reference, and so may use the object without that reference. @internal */
  exposed?(): void;
}

/** A key, or an object with a key: a reference, also after JSON or structured clone. */
export type KeyLike = string | { readonly key: string };

/** A global symbol, so that several copies of this package recognise each other's references. */
const brand = Symbol.for('muster.object-ref');
const inspect = Symbol.for('nodejs.util.inspect.custom');

/**
 * A reference to a stored value: a small frozen object with a key. It can be sent in arguments, rows and replies, and
 * used anywhere. It has no `then`, so returning or awaiting it fetches nothing. `using` and `await using` drop the
 * object.
 */
export class ObjectRef<T = unknown> {
  /** Up to 149 characters of printable ASCII. Only this is sent. */
  readonly key: string;
  /** Size of the packed object in bytes. Undefined: unknown. */
  readonly size: number | undefined;
  readonly #key: string;
  readonly #resolver: Resolver | undefined;

  /** @throws StoreError `bad_key` */
  constructor(key: string, resolver?: Resolver, size?: number) {
    this.key = this.#key = checkKeyText(key);
    this.size = looksLikeObjectKey(key) ? parseObjectKey(key).size : size;
    this.#resolver = resolver;
    if (resolver?.exposed !== undefined) Object.defineProperty(this, 'key', { get: () => (resolver.exposed?.(), key) });
    Object.freeze(this);
  }

  /**
   * Fetches the value. Each call returns a separate copy that can be changed. @throws StoreError, see `Resolver.get`.
   */
  async get(options: CallOptions = {}): Promise<T> {
    return (await this.#bound().get(this.#key, options)) as T;
  }

  /** Whether the object exists now. Always asks its holder, never a cache. */
  async exists(options: CallOptions = {}): Promise<boolean> {
    return this.#bound().exists(this.#key, options);
  }

  /** Releases the object. May be called twice. @throws StoreError `foreign` if another session owns it. */
  async drop(options: CallOptions = {}): Promise<void> {
    await this.#bound().drop(this.#key, options);
  }

  /** Removes the object for everyone. For a reference without ownership, `drop` does the same. */
  async evict(options: CallOptions = {}): Promise<void> {
    await this.#bound().drop(this.#key, options);
  }

  /**
   * Starts to fetch the value for a later `get`, and returns at once. If that fails, `get` tries again and reports the
   * error. Objects too large for the cache are not kept.
   */
  prefetch(options: CallOptions = {}): void {
    this.#bound().prefetch?.(this.#key, options);
  }

  toJSON(): string {
    return this.key;
  }

  toString(): string {
    return `ObjectRef(${this.key})`;
  }

  /**
   * Drops the object at the end of an `await using` scope. A lost node is not an error here, because its objects are
   * lost too, and the scope may be ending for that reason.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.drop();
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'lost')) throw error;
    }
  }

  /**
   * Like `await using`, but without waiting. If the holder does not receive it, the object is dropped with its owner.
   */
  [Symbol.dispose](): void {
    this.drop().catch(() => {});
  }

  #bound(): Resolver {
    if (this.#resolver) return this.#resolver;
    const detail =
      'the reference is not bound to one: take it where the cluster delivered it, or use store.ref(key) or cluster.ref(key)';
    throw new StoreError('closed', { key: this.key, detail });
  }
}

Object.defineProperties(ObjectRef.prototype, {
  [brand]: { value: true },
  [inspect]: {
    value(this: ObjectRef): string {
      return this.toString();
    },
  },
});

/** Whether `value` is a reference, from any copy of this package. */
export function isObjectRef(value: unknown): value is ObjectRef {
  return typeof value === 'object' && value !== null && (value as Record<symbol, unknown>)[brand] === true;
}

/** @throws StoreError `bad_key` for an invalid key */
export function keyOf(from: KeyLike): string {
  return checkKeyText(typeof from === 'object' && from !== null ? from.key : from);
}

/** The hook for a value codec: references are sent as keys, and received ones are bound to `resolver`. */
export function refHook(resolver: Resolver): RefHook {
  return {
    encode: (value) => (isObjectRef(value) ? checkKeyText(value.key) : lazyKey(value)),
    decode: (key) => new ObjectRef(key, resolver),
    behind: lazyValue,
  };
}
