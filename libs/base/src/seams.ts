// The interfaces through which code gets time and randomness. Tests and simulations provide their own, so that a run depends only
// on its seed.

/** A timer that can be cancelled. Cancelling it after it has fired does nothing. */
export interface Timer {
  cancel(): void;
}

/** Monotonic time in milliseconds. It has no meaning outside this process. */
export interface Clock {
  /** Milliseconds since an arbitrary moment; never goes back. */
  now(): number;
  /** Calls `fire` once, after at least `ms`. Timers do not keep the process alive. */
  after(ms: number, fire: () => void): Timer;
  /** Calls `run` after the input of the current turn was read, so that everything that is ready is sent together. */
  soon(run: () => void): void;
  /** Calls `run` right after the code that runs now. Absent: like `soon`. */
  next?(run: () => void): void;
  /**
   * Milliseconds for which the machine has slept, more or less: `now` stands still meanwhile. Only differences count. Absent:
   * it never sleeps.
   */
  slept?(): number;
  /** Decides at failpoints. Only simulations have it. */
  chance?(point: string, probability: number): boolean;
}

/** Derives, uses and checks the key of an incarnation. */
export interface Keys {
  /** Returns 32 bytes for a seed of 32 bytes. */
  publicKey(seed: Uint8Array): Uint8Array;
  /** 64 bytes. */
  sign(seed: Uint8Array, bytes: Uint8Array): Uint8Array;
  verify(key: Uint8Array, bytes: Uint8Array, signature: Uint8Array): boolean;
}

/** Random bytes. All unpredictable values are derived from them. */
export interface Entropy {
  bytes(count: number): Uint8Array;
  /** Default: Ed25519. Simulations replace it to save time; both ends need the same keys. */
  readonly keys?: Keys;
}
