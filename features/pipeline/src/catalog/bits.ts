// Bit sets over the rows of a page.
/** Rows of a page, which is the unit in which a partition keeps its rows. */
export const pageRows = 256;
/** 32-bit words that have one bit for each row of a page. */
export const pageWords: number = pageRows / 32;

export const pageOf = (row: number): number => Math.floor(row / pageRows);

export function hasBit(words: Uint32Array, bit: number): boolean {
  return (((words[bit >>> 5] as number) >>> (bit & 31)) & 1) === 1;
}

export function setBit(words: Uint32Array, bit: number): void {
  (words[bit >>> 5] as number) |= 1 << (bit & 31);
}

export function clearBit(words: Uint32Array, bit: number): void {
  (words[bit >>> 5] as number) &= ~(1 << (bit & 31));
}

/** The number of the lowest bit that is set. */
export const lowestBit = (word: number): number => 31 - Math.clz32(word & -word);

/** How many bits are set. */
export function bitsOf(word: number): number {
  const pairs = word - ((word >>> 1) & 0x55555555);
  const fours = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
  return Math.imul((fours + (fours >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}

/** A set of numbers that finds its lowest one without looking at the others. */
export class LowestFirst {
  #words: Uint32Array = new Uint32Array(8);
  /** No word before this one has a bit. */
  #from = 0;

  add(value: number): void {
    const word = value >>> 5;
    if (word >= this.#words.length) {
      const larger = new Uint32Array(Math.max(word + 1, 2 * this.#words.length));
      larger.set(this.#words);
      this.#words = larger;
    }
    setBit(this.#words, value);
    this.#from = Math.min(this.#from, word);
  }

  delete(value: number): void {
    if (value >>> 5 < this.#words.length) clearBit(this.#words, value);
  }

  /** The lowest number from `start` on. Undefined: there is none. */
  next(start = 0): number | undefined {
    const first = Math.max(this.#from, start >>> 5);
    for (let at = first; at < this.#words.length; at += 1) {
      const word = this.#words[at] as number;
      const left = at === start >>> 5 ? word & (-1 << (start & 31)) : word;
      if (left !== 0) return at * 32 + lowestBit(left);
      if (word === 0 && at === this.#from) this.#from += 1;
    }
    return undefined;
  }
}
