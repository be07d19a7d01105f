// The catalog's reference counts of blocks. A block is an object in the storage that holds cells of a put.

import type { BlockList } from './ops.ts';
import { eachOf, runsOf, type Runs } from './runs.ts';

/** The number of blocks whose counts share one array. */
const pageBlocks = 1_024;

interface Page {
  /** Cells of each block that are still there. */
  readonly cells: Uint32Array;
  /** Bytes of each block. */
  readonly bytes: Uint32Array;
  /** Blocks with cells. */
  count: number;
}

/** Counts the cells that each block still has, so that the catalog can delete a block without any. */
export class Blocks {
  readonly #pages: Map<number, Page> = new Map();
  /** Keys that the storage chose itself. */
  readonly notes: Map<number, string> = new Map();

  add(block: number, cells: number, bytes: number, note?: string): void {
    const number = Math.floor(block / pageBlocks);
    let page = this.#pages.get(number);
    if (page === undefined) {
      page = { cells: new Uint32Array(pageBlocks), bytes: new Uint32Array(pageBlocks), count: 0 };
      this.#pages.set(number, page);
    }
    page.cells[block % pageBlocks] = cells;
    page.bytes[block % pageBlocks] = bytes;
    page.count += 1;
    if (note !== undefined) this.notes.set(block, note);
  }

  /** The given blocks that have no cells left. */
  unused(blocks: Runs): Runs {
    const cellsOf = (block: number): number =>
      this.#pages.get(Math.floor(block / pageBlocks))?.cells[block % pageBlocks] ?? 0;
    return runsOf([...eachOf(blocks)].filter((block) => cellsOf(block) === 0));
  }

  /** Takes a cell from a block. Returns the bytes of the block if it was the last one. */
  release(block: number): number | undefined {
    const number = Math.floor(block / pageBlocks);
    const page = this.#pages.get(number) as Page;
    const left = ((page.cells[block % pageBlocks] as number) -= 1);
    if (left > 0) return undefined;
    page.count -= 1;
    if (page.count === 0) this.#pages.delete(number);
    return page.bytes[block % pageBlocks];
  }

  /** Up to `count` blocks that have cells, in order, from a number on. */
  list(from: number, count: number): number[] {
    const found: number[] = [];
    const first = Math.floor(from / pageBlocks);
    for (const page of [...this.#pages.keys()].filter((each) => each >= first).sort((a, b) => a - b))
      for (let at = 0; at < pageBlocks; at += 1) {
        const block = page * pageBlocks + at;
        if (block < from || this.#pages.get(page)?.cells[at] === 0) continue;
        if (found.push(block) === count) return found;
      }
    return found;
  }

  /** These blocks with their notes. */
  listed(blocks: readonly number[]): BlockList {
    const notes: Record<string, string> = {};
    for (const block of blocks) {
      const note = this.notes.get(block);
      if (note !== undefined) notes[block] = note;
    }
    return { blocks: runsOf(blocks), ...(Object.keys(notes).length > 0 && { notes }) };
  }

  /** Number, cells and bytes of each block: three numbers each. */
  snapshot(): Float64Array {
    const all: number[] = [];
    for (const [number, { cells, bytes }] of this.#pages)
      cells.forEach((left, at) => left > 0 && all.push(number * pageBlocks + at, left, bytes[at] as number));
    return Float64Array.from(all);
  }

  restore(all: Float64Array): void {
    for (let at = 0; at < all.length; at += 3)
      this.add(all[at] as number, all[at + 1] as number, all[at + 2] as number);
  }
}
