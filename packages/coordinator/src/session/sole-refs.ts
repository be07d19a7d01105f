import type { RefHook } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import type { Resolver } from '@muster/store';
import { looksLikeObjectKey, maxKeyBytes, ObjectRef, refHook, soleMark } from '@muster/store';

/** A packed reference has at most so many bytes. */
const maxPacked = maxKeyBytes + 32;

/**
 * References to objects whose key nobody else knows. Such an object is dropped when its reference is collected. Whatever sends, stores or
 * prints a reference reads its key, and the object then stays.
 */
export class SoleRefs {
  /** For codecs of replies. */
  readonly hook: RefHook;
  readonly #resolver: Resolver;
  readonly #registry: FinalizationRegistry<string> | undefined;
  /** A reference must outlive its calls, also if its holder awaits only them. */
  readonly #calling: Map<Promise<unknown>, Resolver> = new Map();
  readonly #dropping: ValueCodec;

  /** `collects`: false under virtual time, where the garbage collector would make runs differ. */
  constructor(resolver: Resolver, collects: boolean) {
    const refs = refHook(resolver);
    // If that fails, the object ends with its session.
    const drop = (key: string): void => void resolver.drop(key, {}).catch(() => {});
    this.#resolver = resolver;
    this.#registry = collects ? new FinalizationRegistry(drop) : undefined;
    this.hook = { ...refs, decode: (text) => (isMarked(text) ? this.ref(text.slice(1)) : refs.decode(text)) };
    this.#dropping = new ValueCodec({ refs: { ...refs, decode: (text) => isMarked(text) && drop(text.slice(1)) } });
  }

  /** The one reference to a new object. */
  ref(key: string): ObjectRef {
    const resolver = this.#resolver;
    const during = <T>(call: Promise<T>): Promise<T> => {
      this.#calling.set(call, own);
      return call.finally(() => this.#calling.delete(call));
    };
    const exposed = (): void => void this.#registry?.unregister(own);
    const own: Resolver = {
      get: (_, options) => during(resolver.get(key, options)),
      exists: (_, options) => during(resolver.exists(key, options)),
      drop: (_, options) => resolver.drop(key, options).then(exposed),
      prefetch: (_, options) => resolver.prefetch?.(key, options),
      exposed,
    };
    this.#registry?.register(own, key, own);
    return new ObjectRef(key, own);
  }

  /** Nobody will read this reply, because its request has ended or another attempt has won. */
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
