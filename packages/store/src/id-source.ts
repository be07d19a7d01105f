import type { Entropy } from '@muster/base';

const idBytes = 16;
/** Number of random bytes to request at once, which costs little more than those for one ID. */
const stockBytes = 64 * idBytes;

/** Creates IDs that cannot be guessed: 128 random bits as 22 characters of base64url. */
export class IdSource {
  readonly #entropy: Entropy;
  #stock: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(entropy: Entropy) {
    this.#entropy = entropy;
  }

  next(): string {
    if (this.#at === this.#stock.length) {
      this.#stock = Buffer.from(this.#entropy.bytes(stockBytes));
      this.#at = 0;
    }
    const begin = this.#at;
    this.#at += idBytes;
    return this.#stock.toString('base64url', begin, this.#at);
  }
}
