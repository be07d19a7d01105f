// Drops an object when its only ("sole") reference is garbage collected, or when its reply is never read.

import type { RefHook } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import { ObjectRef, refHook, type Resolver } from '../object-ref.ts';
import { looksLikeObjectKey, maxKeyBytes, soleMark } from './object-key.ts';

/** A packed reference has at most this many bytes. */
const maxPacked = maxKeyBytes + 32;

/** Receives the events of tracked references. Each reference is exposed or collected at most once. */
interface FinalizedRefListener {
  made?(key: string): void;
  exposed?(key: string): void;
  /** Replaces the resolver's `drop`. */
  collected(key: string): void;
}

const made = new WeakSet<object>();

/** Returns a hook for a process that only forwards references: sole references are encoded with their mark again. */
export function passingSole(refs: RefHook): RefHook {
  return {
    ...refs,
    encode: (value) => (made.has(value) ? soleMark + (value as ObjectRef).key : refs.encode(value)),
  };
}

/**
 * Tracks references that hold the only copy of their object's key, and drops the object when its reference is garbage collected.
 * Sending, storing or printing a reference reads its key, and the object then stays.
 */
export class FinalizedRefs {
  /** For codecs of replies. */
  readonly hook: RefHook;
  readonly #resolver: Resolver;
  readonly #registry: FinalizationRegistry<string> | undefined;
  /** Keeps a reference's resolver alive during its calls, even if the caller holds only their promises. */
  readonly #calling: Map<Promise<unknown>, Resolver> = new Map();
  readonly #listener: FinalizedRefListener | undefined;
  readonly #dropping: ValueCodec;

  /** `collects`: false under virtual time, where the garbage collector would make runs differ. */
  constructor(resolver: Resolver, collects: boolean, listener?: FinalizedRefListener) {
    const refs = refHook(resolver);
    // If that fails, the object ends with its session.
    const drop = (key: string): void => void resolver.drop(key, {}).catch(() => {});
    this.#resolver = resolver;
    this.#listener = listener;
    this.#registry = collects
      ? new FinalizationRegistry(listener ? (key) => listener.collected(key) : drop)
      : undefined;
    this.hook = { ...refs, decode: (text) => (isMarked(text) ? this.ref(text.slice(1)) : refs.decode(text)) };
    this.#dropping = new ValueCodec({ refs: { ...refs, decode: (text) => isMarked(text) && drop(text.slice(1)) } });
  }

  /** Creates the sole reference to a new object. */
  ref(key: string): ObjectRef {
    const resolver = this.#resolver;
    const during = <T>(call: Promise<T>): Promise<T> => {
      this.#calling.set(call, own);
      return call.finally(() => this.#calling.delete(call));
    };
    const exposed = (): void => {
      if (this.#registry?.unregister(own) === true) this.#listener?.exposed?.(key);
    };
    const own: Resolver = {
      get: (_, options) => during(resolver.get(key, options)),
      exists: (_, options) => during(resolver.exists(key, options)),
      drop: (_, options) => resolver.drop(key, options).then(exposed),
      prefetch: (_, options) => resolver.prefetch?.(key, options),
      exposed,
    };
    this.#registry?.register(own, key, own);
    if (this.#registry !== undefined) this.#listener?.made?.(key);
    const ref = new ObjectRef(key, own);
    made.add(ref);
    return ref;
  }

  /** Drops the object of a reply that nobody will read, because its request has ended or another attempt has won. */
  readonly discard = (reply: Uint8Array): void => {
    if (reply.length > maxPacked) return;
    try {
      this.#dropping.unpack(reply);
    } catch {
      // An invalid reply names no object.
    }
  };
}

function isMarked(text: string): boolean {
  return text.startsWith(soleMark) && looksLikeObjectKey(text.slice(1));
}
