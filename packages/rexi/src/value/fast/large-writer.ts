import { largeMemory, minLarge } from '../../large-memory.ts';
import type { ValueLimits } from '../limits.ts';
import { HEADER } from '../wire.ts';
import { PlainWriter } from './plain-writer.ts';

const nothing = Buffer.alloc(0);

/**
 * Packs large plain values in one pass, without a checked copy of them, into `largeMemory`.
 *
 * With the codec alone, calls with 2,000 records take up to 20 % more CPU time:
 * `npm run bench -- ordinary --only records-2000/start`.
 */
export class LargeWriter extends PlainWriter {
  protected override written: Set<object> = new Set();
  readonly #sizeLimit: number;
  #isBusy = false;
  /** The memory that the last value needed, in bytes. */
  #lastSize = 0;

  constructor(limits: ValueLimits) {
    super(limits);
    this.#sizeLimit = Math.min(limits.bytes, this.maxBytes);
  }

  /** Returns the packed value, which the caller owns. Undefined: the general codec must pack it. */
  pack(value: unknown): Buffer | undefined {
    // Getters may pack other values meanwhile.
    if (this.#isBusy) return undefined;
    this.#isBusy = true;
    try {
      this.bytes = largeMemory.take(minLarge, this.#lastSize);
      this.begin(1);
      if (!this.write(value, this.#sizeLimit)) return void largeMemory.release(this.bytes);
      this.bytes[0] = HEADER;
      this.#lastSize = this.at;
      return largeMemory.fit(this.bytes, this.at);
    } finally {
      this.bytes = nothing;
      // A new set, because a cleared one would keep these values in memory until the next full collection.
      this.written = new Set();
      this.#isBusy = false;
    }
  }

  protected override larger(needed: number): Buffer {
    return largeMemory.grow(this.bytes, this.at, Math.max(needed, 2 * this.at));
  }
}
