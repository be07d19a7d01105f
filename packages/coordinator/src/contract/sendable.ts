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
type Atom = string | number | bigint | boolean | null | undefined | Date | Error | Bytes;

/** Travels as its key. Ownership and borrows move to the other end with it. */
type Ref = ObjectRef<unknown> | Owned<unknown> | Borrowed<unknown>;

/**
 * `T` as it arrives at the other end of a wire. What cannot travel (functions, symbols, promises, class instances with
 * methods) becomes `never`, so that using it does not compile.
 */
export type Wire<T> = unknown extends T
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
            ? Map<Wire<K>, Wire<V>>
            : T extends ReadonlySet<infer I>
              ? Set<Wire<I>>
              : T extends object
                ? { [K in keyof T]: Wire<T[K]> }
                : never;

/** `T` if all of it can travel, otherwise a type that no value fits. */
export type Sendable<T> = [T] extends [Wire<T>] ? T : Wire<T>;

/** The first parameter, with `undefined` if it is optional. */
export type FirstOf<All extends readonly unknown[]> = All extends []
  ? undefined
  : All extends [infer First, ...unknown[]]
    ? First
    : All extends [(infer First)?, ...unknown[]]
      ? First | undefined
      : undefined;
