// Types shared by `Walk` and `ValueCodec`: the checked copy of a value (snapshot), and the hook for references.

import type { ValueLimits } from './limits.ts';
import type { Shape, Shapes } from './shape.ts';

/** Converts objects that are sent as a key and differ at each end, e.g. references to stored objects. */
export interface RefHook {
  /**
   * Returns the key of `value`. Undefined: the hook does not handle it. Called for every object of an unknown class.
   */
  encode(value: object): string | undefined;
  /** Returns the object for a key. */
  decode(key: string): unknown;
  /**
   * Returns the object that `value` is a proxy for, which is sent instead. Called for every object that is neither
   * plain nor an array.
   */
  behind?(value: object): object | undefined;
}

/** The state that all walks of a codec share. */
export interface WalkContext {
  readonly limits: ValueLimits;
  readonly refs: RefHook | undefined;
  readonly shapes: Shapes;
}

/** A checked copy of a value, ready to be packed. */
export interface Snapshot {
  readonly tree: unknown;
  /** Whether it contains marked maps. */
  readonly special: boolean;
  /** Whether it contains escaped keys. */
  readonly escapes: boolean;
  /** Whether it contains a Uint8Array that keeps its type, a blob or a stream. */
  readonly attaches: boolean;
  /** Whether it shares large binaries with the user's value. Then it must be packed before user code runs again. */
  readonly shares: boolean;
  /** Number of items, as the limit counts them. */
  readonly items: number;
  /** Minimum packed size in bytes. */
  readonly bytes: number;
  /** Keys of the contained refs in order, including duplicates. */
  readonly refs: readonly string[];
  /** The different shapes of its records. The list stops one above the limit of a message. */
  readonly shapes: readonly Shape[];
}
