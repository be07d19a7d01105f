// Types that describe how a value looks after it was sent to or from a job, so that unsendable values do not compile.
import type { Readable } from 'node:stream';
import type { Borrowed, ObjectRef, Owned } from '@muster/store';

/** Bytes that can travel. A `DataView` and a `SharedArrayBuffer` cannot. */
type Bytes =
  | ArrayBuffer
  | Int8Array
  | Uint8Array
  | Uint8ClampedArray
  | Int16Array
  | Uint16Array
  | Int32Array
  | Uint32Array
  | Float32Array
  | Float64Array
  | BigInt64Array
  | BigUint64Array;

/** Values that travel as they are. */
type Atom =
  | string
  | number
  | bigint
  | boolean
  | null
  | undefined
  | Date
  | Error
  | Bytes
  | Blob
  | Readable
  | ReadableStream<unknown>;

/** Travels as its key. Ownership and borrows move to the other end with it. */
type Ref = ObjectRef<unknown> | Owned<unknown> | Borrowed<unknown>;

/**
 * `T` as it arrives at the other end of a wire. An object with `toJSON` becomes what that returns, so a `URL` is a string. A member that cannot be sent (functions, methods, symbols, promises) becomes `never`, so that using it does not compile.
 */
export type Wire<T> = Arriving<T, true>;

/** `Converts`: whether `toJSON` counts. */
type Arriving<T, Converts> = unknown extends T
  ? T
  : T extends Atom | Ref
    ? T
    : T extends void
      ? undefined
      : T extends (...args: never[]) => unknown
        ? never
        : T extends
              symbol | Promise<unknown> | WeakMap<object, unknown> | WeakSet<object> | DataView | SharedArrayBuffer
          ? never
          : T extends ReadonlyMap<infer K, infer V>
            ? Map<Arriving<K, false>, Arriving<V, Converts>>
            : T extends ReadonlySet<infer I>
              ? Set<Arriving<I, Converts>>
              : [T, Converts] extends [{ toJSON(): infer Json }, true]
                ? Arriving<Json, [Json] extends [T] ? false : true>
                : T extends object
                  ? Members<T, Converts>
                  : never;

/**
 * Maps the members of an object or array. Arrays are written out, so that the compiler defers them: it maps their
 * elements at once otherwise, and never finishes a recursive type.
 */
type Members<T, Converts> = T extends readonly (infer Element)[]
  ? readonly Element[] extends T
    ? readonly Arriving<Element, Converts>[]
    : Element[] extends T
      ? Arriving<Element, Converts>[]
      : { [K in keyof T]: Arriving<T[K], Converts> }
  : { [K in keyof T]: Arriving<T[K], Converts> };

/** `T` if all of it arrives as it is, otherwise a type that no value fits. A job that declares a `URL` would get a string. */
export type Sendable<T> = [T] extends [Arriving<T, false>] ? T : Arriving<T, false>;

/** The first parameter, with `undefined` if it is optional. */
export type FirstOf<All extends readonly unknown[]> = All extends []
  ? undefined
  : All extends [infer First, ...unknown[]]
    ? First
    : All extends [(infer First)?, ...unknown[]]
      ? First | undefined
      : undefined;
