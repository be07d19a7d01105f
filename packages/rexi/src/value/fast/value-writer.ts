import type { ValueLimits } from '../limits.ts';
import { PlainWriter } from './plain-writer.ts';
import { HEADER } from '../wire.ts';

/** Larger values are left to the codec. In bytes. */
const largest = 8_192;

/** Packed values share memory of this size. */
const slab = 8_192;
const minRoom = 1_024;

/**
 * Packs small plain values, as most arguments and results are.
 *
 * With the codec alone, the rate of small calls falls by about 7 %: `npm run bench -- call --only 64-in-flight`. It
 * also finds the values that are large enough for `LargeWriter`.
 */
export class ValueWriter extends PlainWriter {
  readonly #sizeLimit: number;
  #isBusy = false;

  constructor(limits: ValueLimits) {
    super(limits);
    this.#sizeLimit = Math.min(largest, limits.bytes);
  }

  /** Returns the packed value. Undefined: the general codec must pack it. */
  pack(value: unknown): Buffer | undefined {
    // Getters may pack other values meanwhile.
    if (this.#isBusy) return undefined;
    this.#isBusy = true;
    if (this.bytes.length - this.at < minRoom) this.renew(slab);
    const start = this.at;
    this.begin(start + 1);
    try {
      return this.write(value, start + this.#sizeLimit) ? this.#packed(start) : this.#discard(start);
    } finally {
      this.#isBusy = false;
    }
  }

  #packed(start: number): Buffer {
    this.bytes[start] = HEADER;
    return this.bytes.subarray(start, this.at);
  }

  #discard(start: number): undefined {
    this.at = start;
  }
}
