/** Reserves disk space before each write to an LMDB database, because the library crashes on a full disk. */
import { closeSync, fstatSync, openSync, writeSync } from 'node:fs';
import { systemClock } from '@muster/base';

/** The page statistics from `getStats` of lmdb. */
export interface Pages {
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

interface Paged {
  getStats(): object;
  /** Forgets the readers that have died. Until then, no page that they could see is used again. */
  readerCheck(): unknown;
}

/** The size of a write's changes. */
export interface Change {
  readonly entries: number;
  /** The size of the new values. Undefined: it only removes. */
  readonly bytes?: number;
}

/** In bytes: what is left for removals and for LMDB's list of free pages, and how far the file grows beyond the need. */
const [margin, step] = [256 * 1024, 256 * 1024];
/** Milliseconds for which a check of the file stays valid, because other processes use the same reserve. */
const trustMs = 10;
/** The pages of its tree that LMDB copies for each changed entry, beside those that all share. */
const pagesPerEntry = 2;
let zeros: Buffer | undefined;

/**
 * Preallocates zeros behind the last page of a database, so that a full disk fails this write and not LMDB's. If a page cannot be
 * written, lmdb 3.5.6 prints its message beyond the end of a buffer, and the process aborts some time later. 3.5.9 fixes that:
 * this file can go once that is the minimum version.
 */
export class Preallocator {
  /** Only appends, which never overwrites what another process has written. */
  readonly #file: number;
  readonly #database: Paged;
  /** The entries of the writes that are not committed yet. */
  #entries = 0;
  #bytes = 0;
  /** The result of the last check. */
  #pageSize = 0;
  #spare = 0;
  #until = 0;

  constructor(path: string, database: Paged) {
    this.#file = openSync(path, 'a');
    this.#database = database;
  }

  /** Call `done` afterwards, also if this throws. Removals are never refused. @throws the system's error */
  take({ entries, bytes }: Change): void {
    this.#entries += entries;
    this.#bytes += bytes ?? 0;
    this.#spare -= (bytes ?? 0) + entries * (pagesPerEntry + 1) * this.#pageSize;
    const now = systemClock.now();
    if (this.#spare >= 0 && now < this.#until) return;
    this.#until = 0;
    const pages = this.#database.getStats() as Pages;
    const { end, needed, free } = this.#measure(pages);
    try {
      this.#growTo(end + needed);
    } catch (error) {
      // A database never shrinks, so on a full disk it must be able to use what removals have freed.
      if (bytes !== undefined && free < needed + margin) throw error;
      return;
    }
    this.#pageSize = pages.pageSize;
    this.#until = now + trustMs;
  }

  done({ entries, bytes = 0 }: Change): void {
    this.#entries -= entries;
    this.#bytes -= bytes;
  }

  close(): void {
    closeSync(this.#file);
  }

  /** In bytes: where the pages end, the most that the uncommitted writes add, and the pages that hold nothing. */
  #measure(pages: Pages): { end: number; needed: number; free: number } {
    const { pageSize, lastPageNumber, treeBranchPageCount, treeLeafPageCount, overflowPages } = pages;
    const tree = treeBranchPageCount + treeLeafPageCount;
    const copied = Math.min(this.#entries * pagesPerEntry, tree) * pageSize;
    // Large values are rounded up to pages; small ones have keys, and leave pages half empty.
    const waste = Math.min(this.#entries * pageSize, this.#bytes + this.#entries * 256);
    const end = (lastPageNumber + 1) * pageSize;
    return { end, needed: this.#bytes + waste + copied + margin, free: end - (tree + overflowPages) * pageSize };
  }

  #growTo(min: number): void {
    let { size } = fstatSync(this.#file);
    if (size < min) this.#database.readerCheck();
    const goal = size < min ? min + step : size;
    try {
      while (size < goal) size += writeSync(this.#file, (zeros ??= Buffer.alloc(step)));
    } catch (error) {
      if (size < min) throw error;
    }
    this.#spare = size - min;
  }
}
