// Tracks one task's progress through a partition of a pipeline's catalog: which rows are ready, claimed, done or set
// aside.

import { clearBit, hasBit, lowestBit, LowestFirst, pageOf, pageRows, pageWords, setBit } from './bits.ts';
import type { Change } from './ops.ts';
import { append, eachOf, type Runs } from './runs.ts';

/** One task's progress on the rows of a page: a bit for each row in each set. */
interface Seen {
  /** All its columns are there, and the task has not taken it. */
  readonly ready: Uint32Array;
  /** Claimed, done or set aside. */
  readonly taken: Uint32Array;
  /** Acknowledged. */
  readonly done: Uint32Array;
  /** Number of ready rows. */
  count: number;
  /** Since when there are ready rows. */
  since: number;
}

/** A row that failed too often. */
export interface SetAside {
  readonly attempts: number;
  /** The reason that its last consumer gave. */
  readonly reason: string | undefined;
}

/** Rows that were drawn for one step. */
export interface Step {
  readonly claims: readonly number[];
  readonly rows: readonly Runs[];
  /** Ranks that have not fetched their rows. Undefined: nobody keeps track. */
  readonly absent?: readonly number[] | undefined;
  /** Some rows were given back. It is only kept for the ranks that are absent. */
  readonly isGivenBack?: boolean | undefined;
}

/** One consumer of a partition's rows, in whatever number of processes. It sees each row once. */
export class Task {
  readonly name: string;
  /** The columns that a row needs. */
  readonly columns: readonly number[];
  /** The columns that its claims have written. */
  readonly writes: Set<number> = new Set();
  readonly #pages: Map<number, Seen> = new Map();
  readonly #readyPages: LowestFirst = new LowestFirst();
  ready = 0;
  claimed = 0;
  done = 0;
  /** How often rows have failed. Those without a failure are missing. */
  readonly failures: Map<number, number> = new Map();
  readonly setAside: Map<number, SetAside> = new Map();
  /** Changes whenever the ready rows or their cells do, so that samplers that wait choose again. */
  offers = 0;
  /** Changes with each choice of a sampler. */
  version = 0;
  /** Claims with lower numbers are from before its last `reset`. */
  resetAt = 0;
  /** The state of its sampler. */
  state: unknown;
  /** Rows were reset since the sampler began without a state. */
  isStateOld = false;
  /** Its sampler has ended without choosing the rows that are ready. */
  hasPassed = false;
  /** The claims of the newest steps: one for each rank, or one for all. */
  readonly steps: Map<string, Step> = new Map();

  constructor(name: string, columns: readonly number[]) {
    this.name = name;
    this.columns = columns;
  }

  isTaken(row: number): boolean {
    const seen = this.#pages.get(pageOf(row));
    return seen !== undefined && hasBit(seen.taken, row % pageRows);
  }

  isClaimed(row: number): boolean {
    return this.isTaken(row) && !this.isDone(row) && !this.setAside.has(row);
  }

  isDone(row: number): boolean {
    const seen = this.#pages.get(pageOf(row));
    return seen !== undefined && hasBit(seen.done, row % pageRows);
  }

  /** A bit for each row of a page that is done. */
  doneIn(page: number): Uint32Array | undefined {
    return this.#pages.get(page)?.done;
  }

  isReady(row: number): boolean {
    const seen = this.#pages.get(pageOf(row));
    return seen !== undefined && hasBit(seen.ready, row % pageRows);
  }

  /** Whether its sampler has ended without this row. */
  hasLeft(row: number): boolean {
    return this.hasPassed && this.isReady(row);
  }

  /** Milliseconds for which rows are ready, to the accuracy of a page. */
  waited(now: number): number {
    const page = this.#readyPages.next();
    return page === undefined ? 0 : Math.max(0, now - (this.#pages.get(page) as Seen).since);
  }

  /** All columns of a row are there. Without `now`, they were there before a restart. */
  offer(row: number, now?: number): void {
    const page = pageOf(row);
    const seen = this.#seen(page);
    const bit = row % pageRows;
    if (hasBit(seen.taken, bit) || hasBit(seen.ready, bit)) return;
    setBit(seen.ready, bit);
    this.hasPassed = false;
    this.ready += 1;
    this.offers += 1;
    seen.count += 1;
    if (seen.count > 1) return;
    seen.since = now ?? seen.since;
    this.#readyPages.add(page);
  }

  /** A row has lost one of the columns. */
  withdraw(row: number): void {
    const page = pageOf(row);
    const seen = this.#pages.get(page);
    const bit = row % pageRows;
    if (seen === undefined || !hasBit(seen.ready, bit)) return;
    clearBit(seen.ready, bit);
    this.#lessReady(page, seen, 1);
  }

  /** The lowest ready rows, at most `count`. They stay ready. */
  peek(count: number): number[] {
    const runs: number[] = [];
    let left = count;
    for (let page = this.#readyPages.next(); page !== undefined && left > 0; page = this.#readyPages.next(page + 1)) {
      const { ready } = this.#pages.get(page) as Seen;
      for (let word = 0; word < pageWords && left > 0; word += 1)
        for (let bits = ready[word] as number; bits !== 0 && left > 0; bits &= bits - 1, left -= 1)
          append(runs, page * pageRows + word * 32 + lowestBit(bits));
    }
    return runs;
  }

  /** The given rows that have failed before, each with the number of its next attempt. */
  attemptsOf(rows: Runs): [row: number, attempt: number][] {
    if (this.failures.size === 0) return [];
    return [...eachOf(rows)].flatMap((row) => {
      const failures = this.failures.get(row);
      return failures === undefined ? [] : [[row, failures + 1] as [number, number]];
    });
  }

  /** Takes ready rows for a claim. */
  take(rows: Runs): void {
    this.hasPassed = false;
    for (const row of eachOf(rows)) {
      const page = pageOf(row);
      const seen = this.#pages.get(page) as Seen;
      clearBit(seen.ready, row % pageRows);
      setBit(seen.taken, row % pageRows);
      this.#lessReady(page, seen, 1);
      this.claimed += 1;
    }
  }

  /** Ends the claim on a row: it is done, or it is set aside, or it may be offered again. */
  settle(row: number, how: 'done' | 'aside' | 'back'): void {
    const { taken, done } = this.#seen(pageOf(row));
    this.claimed -= 1;
    if (how === 'back') clearBit(taken, row % pageRows);
    if (how !== 'done') return;
    setBit(done, row % pageRows);
    this.done += 1;
    this.failures.delete(row);
  }

  /** Forgets that the task has seen the row. The claim on it must have ended. */
  forget(row: number): void {
    const seen = this.#pages.get(pageOf(row));
    if (seen === undefined) return;
    if (hasBit(seen.done, row % pageRows)) this.done -= 1;
    clearBit(seen.done, row % pageRows);
    clearBit(seen.taken, row % pageRows);
    this.failures.delete(row);
    this.setAside.delete(row);
  }

  /** All rows of the page are gone. */
  dropPage(page: number): void {
    const seen = this.#pages.get(page);
    if (seen === undefined) return;
    this.#readyPages.delete(page);
    this.#pages.delete(page);
  }

  /** The task's sets as plain data: for each page the words of `taken` and `done`. */
  snapshot(): Uint32Array {
    const words = new Uint32Array(this.#pages.size * 2 * pageWords);
    [...this.#pages.values()].forEach(({ taken, done }, at) => {
      words.set(taken, at * 2 * pageWords);
      words.set(done, at * 2 * pageWords + pageWords);
    });
    return words;
  }

  /** Its pages, each with the time since when it has ready rows. */
  get pages(): [page: number, since: number][] {
    return [...this.#pages].map(([page, { since }]) => [page, since]);
  }

  /** Takes the sets from a snapshot. Ready rows are offered again afterwards. */
  restore(pages: readonly (readonly [page: number, since: number])[], words: Uint32Array): void {
    pages.forEach(([page, since], at) => {
      const seen = this.#seen(page);
      seen.since = since;
      seen.taken.set(words.subarray(at * 2 * pageWords, at * 2 * pageWords + pageWords));
      seen.done.set(words.subarray(at * 2 * pageWords + pageWords, (at + 1) * 2 * pageWords));
    });
  }

  #lessReady(page: number, seen: Seen, by: number): void {
    seen.count -= by;
    this.ready -= by;
    this.offers += 1;
    if (seen.count === 0) this.#readyPages.delete(page);
  }

  #seen(page: number): Seen {
    const known = this.#pages.get(page);
    if (known !== undefined) return known;
    const words = new Uint32Array(3 * pageWords);
    const part = (at: number): Uint32Array => words.subarray(at * pageWords, (at + 1) * pageWords);
    const seen = { ready: part(0), taken: part(1), done: part(2), count: 0, since: 0 };
    this.#pages.set(page, seen);
    return seen;
  }
}

/** Whether there are as many rows as a claim wants at least. */
export function isEnough({ ready }: Task, { count, least = 1 }: Extract<Change, { op: 'claim' }>): boolean {
  return ready >= Math.min(count, least);
}
