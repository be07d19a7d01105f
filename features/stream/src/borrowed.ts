// Protects an event's `ref` that is sent on in another event. Its object is deleted with the first event, so consumers
// register each such reference (`lent`), and producers send a copy of the object instead (`Borrowed`).
import { ClusterError } from '@muster/base';
import type { RefHook } from '@muster/rexi';
import { findStore, storeCodec, storeNameOf, type ObjectRef, type Store } from '@muster/store';
import { warn } from './warning.ts';

/** A reference to the value of an event. Its object is deleted with that event, even if others hold the reference. */
interface Loan<T = unknown> {
  readonly ref: ObjectRef<T>;
  /** The store of the consumer that received it. */
  readonly store: Store | undefined;
  /** Otherwise the event was broadcast, and its object goes after a lease. */
  readonly isStored: boolean;
}

/** By key, since a reference that comes back from a job is another object. */
const loans = new Map<string, WeakRef<{ latest: Loan }>>();
/** A loan is known for as long as its event or its reference is in use. */
const holders = new WeakMap<object, Set<object>>();
const forgotten = new FinalizationRegistry<string>((key) => loans.get(key)?.deref() ?? loans.delete(key));

export function lent<T>(loan: Loan<T>, event: object): ObjectRef<T> {
  const { ref } = loan;
  let known = loans.get(ref.key)?.deref();
  if (known) known.latest = loan;
  else {
    known = { latest: loan };
    loans.set(ref.key, new WeakRef(known));
    forgotten.register(known, ref.key);
  }
  for (const holder of [ref, event]) holders.set(holder, (holders.get(holder) ?? new Set()).add(known));
  return ref;
}

/** The store that has the object of a key. `own` is that of a consumer. */
export async function homeOf(key: string, own: Store | undefined): Promise<Store | undefined> {
  const name = storeNameOf(key);
  return name === undefined || name === own?.name ? own : findStore(name);
}

/**
 * Finds references to event objects in the values that a producer encodes, and copies those objects, so that the new event has
 * its own.
 */
export class Borrowed {
  readonly hook: RefHook;
  readonly #refs: RefHook;
  #met: Map<string, Loan> | undefined;
  #hasWarned = false;

  /**
   * A producer that is not durable copies only the objects of stored events: from one broadcast to the next, a value
   * keeps its lease.
   */
  constructor(refs: RefHook, isDurable: boolean) {
    this.#refs = refs;
    const encode: RefHook['encode'] = (value) => {
      const key = refs.encode(value);
      const loan = key === undefined ? undefined : loans.get(key)?.deref()?.latest;
      if (loan && (loan.isStored || isDurable)) (this.#met ??= new Map()).set(loan.ref.key, loan);
      return key;
    };
    this.hook = { ...refs, encode };
  }

  /** Returns the borrowed references that the hook has met since the last call. */
  take(): readonly Loan[] | undefined {
    const met = this.#met;
    this.#met = undefined;
    return met && [...met.values()];
  }

  /** Copies the objects. Returns a function that puts the keys of the copies into an encoded value. */
  async copy(met: readonly Loan[], signal: AbortSignal): Promise<(encoded: Uint8Array) => Uint8Array> {
    if (!this.#hasWarned)
      warn(
        'The "ref" of an event was sent to a topic. Its object goes with that event, so the producer has sent a copy, which stays until you drop it. Send "await event.get()" instead.',
      );
    this.#hasWarned = true;
    const copying = met.map(async (loan) => [loan.ref.key, await copyOf(loan, signal)] as const);
    const copies = new Map(await Promise.all(copying));
    const codec = storeCodec({ ...this.#refs, decode: (key) => this.#refs.decode(copies.get(key) ?? key) });
    return (encoded) => codec.encode(codec.decode(encoded, false));
  }
}

/** Copies an object within its store, so that the same readers can read the copy. Returns the copy's key. */
async function copyOf({ ref, store }: Loan, signal: AbortSignal): Promise<string> {
  const value = await ref.get({ signal });
  const home = await homeOf(ref.key, store);
  if (home) return (await home.put(value, { signal })).key;
  throw new ClusterError('not_serializable', `No store is known for ${ref.key}: send "await event.get()" instead.`);
}
