import type { ReadBlock } from '../columns/block.ts';

/** Blocks that were read last, since consumers often take a few rows of a block at a time. */
export class BlockCache {
  readonly #budget: number;
  readonly #blocks: Map<number, { readonly block: ReadBlock; readonly bytes: number }> = new Map();
  #used = 0;

  constructor(budget: number) {
    this.#budget = budget;
  }

  get(number: number): ReadBlock | undefined {
    const entry = this.#blocks.get(number);
    if (entry === undefined) return undefined;
    this.#blocks.delete(number);
    this.#blocks.set(number, entry);
    return entry.block;
  }

  delete(number: number): void {
    this.#used -= this.#blocks.get(number)?.bytes ?? 0;
    this.#blocks.delete(number);
  }

  set(number: number, block: ReadBlock, bytes: number): void {
    if (bytes > this.#budget / 4 || this.#blocks.has(number)) return;
    this.#blocks.set(number, { block, bytes });
    this.#used += bytes;
    for (const [oldest, { bytes }] of this.#blocks) {
      if (this.#used <= this.#budget) return;
      this.#blocks.delete(oldest);
      this.#used -= bytes;
    }
  }
}
