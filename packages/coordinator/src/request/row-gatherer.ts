import { ProtocolError } from '@muster/base';
import { TournamentTree } from './merge.ts';
import type { Mark, Part, PartAttempt } from './part.ts';
import type { PartBuffer, ReplyFormat } from './request-spec.ts';
import type { RowOrder } from './row-order.ts';

/** Rows per merge step. A larger step would delay the first rows. */
const mergeBatch = 512;

/** An unordered read step stops after it has collected this many rows. */
const unorderedBatch = 256;

export interface RowGathererOptions<T> {
  readonly parts: readonly Part[];
  /** The order of the rows. Absent: rows are delivered as they arrive. */
  readonly merge: RowOrder<T> | undefined;
  /** The position behind which all rows of a unique merge must be. */
  readonly start?: { readonly after: unknown } | undefined;
  /** Wraps each value for the caller. Absent: bare values. Cannot be combined with `merge`. */
  readonly replyFormat?: ReplyFormat<T> | undefined;
  /** Keeps the rows of a part until the part is complete. Absent: rows are delivered as they arrive. */
  readonly partBuffer?: PartBuffer<T> | undefined;
  /** The part's chosen attempt is complete, and all its rows were taken. */
  readonly exhausted: (part: Part, attempt: PartAttempt) => void;
}

/**
 * Reads rows from the parts of a request, round robin or merged in order, and acks the rows that the caller has
 * consumed.
 */
export class RowGatherer<T> {
  /** Number of decoded rows. */
  received = 0;
  readonly #options: RowGathererOptions<T>;
  /** The key of each part's next row. Undefined: rows are not merged. */
  readonly #heads: TournamentTree<Part, unknown> | undefined;
  /** The parts whose next row is among the heads. Undefined: rows are not merged. */
  readonly #inHeads: Set<Part> | undefined;
  /** Streams whose rows were taken since the last `settle`. Undefined: there was none yet. */
  #toAck: Set<Part> | undefined;
  /** Reports of missing parts that the caller has not taken yet. */
  #reports: T[] = [];
  /** The part of each row of the last step, if parts are resumable. */
  #origins: Part[] = [];
  /** The last row of the steps before, in a unique merge. */
  #lastMark: Mark | undefined;
  /** The key of the last row that a unique merge has taken. */
  #lastKey: unknown;
  /** Whether `#origins` is recorded. */
  tracksOrigins = false;
  /** Whether the last step moved rows into the part buffer. There may be more, even if the step returned none. */
  hasBuffered = false;
  /** The parts at the time of the last step. A part that was added since has delivered nothing. */
  #lastParts: readonly Part[];
  /** Parts that may have rows, in round-robin order. A scatter over all nodes skips the silent ones. */
  readonly #readyParts: ReadyParts = new ReadyParts();

  constructor(options: RowGathererOptions<T>) {
    this.#options = options;
    this.#lastParts = options.parts;
    this.#lastKey = options.start && options.merge?.keys([options.start.after as T])[0];
    this.#heads = options.merge && new TournamentTree<Part, unknown>(options.merge);
    this.#inHeads = options.merge && new Set();
  }

  /**
   * Returns the rows that are available; at most `max` if they are merged. Empty: wait until more arrive.
   * @throws ProtocolError for rows that cannot be decoded, ClusterError for rows out of order, and any error of the
   * caller's comparison.
   */
  take(max: number): T[] {
    if (this.tracksOrigins) this.#begin();
    if (this.#options.partBuffer !== undefined) return this.#takeWhole(this.#options.partBuffer);
    const heads = this.#heads;
    const { merge } = this.#options;
    if (heads === undefined || merge === undefined) return this.#takeAny(Math.min(max, unorderedBatch));
    return merge.run(() => this.#takeInOrder(heads, Math.min(max, mergeBatch)));
  }

  /** Called when rows of the part, or its end, have arrived. */
  changed(part: Part): void {
    this.#readyParts.add(part);
  }

  /** Whether a report of a missing part waits for the caller. */
  get hasReports(): boolean {
    return this.#reports.length > 0;
  }

  /** Delivers this report of a missing part next. */
  report(what: T): void {
    this.#reports.push(what);
  }

  /** Where each part resumes if the caller has consumed this many rows of the last step. */
  marks(consumed: number): Map<Part, Mark | undefined> {
    const taken = new Map(this.#lastParts.map((part) => [part, 0]));
    for (const part of this.#origins.slice(0, consumed)) taken.set(part, (taken.get(part) ?? 0) + 1);
    return new Map([...taken].map(([part, rows]) => [part, part.markAfter(rows)]));
  }

  /** The caller's last row of a unique merge, if it has consumed this many rows of the last step. */
  lastMark(consumed: number = this.#origins.length): Mark | undefined {
    const part = this.#origins[consumed - 1];
    return (
      part?.markAfter(this.#origins.filter((origin, at) => origin === part && at < consumed).length) ?? this.#lastMark
    );
  }

  #begin(): void {
    if (this.#options.merge?.isUnique === true) this.#lastMark = this.lastMark();
    this.#origins = [];
    this.#lastParts = [...this.#options.parts];
    for (const part of this.#lastParts) part.settle();
  }

  /** The caller has consumed the rows of the last step. */
  settle(): void {
    if (this.#toAck === undefined) return;
    for (const part of this.#toAck) part.attempt?.consumed(part.hasRows);
    for (const part of this.#toAck) if (!part.hasRows) this.#toAck.delete(part);
  }

  /** Drops the waiting rows of a failed attempt. The next attempt sends them again. */
  forget(part: Part): void {
    part.attempt = undefined;
    part.drop();
    // Rows may have been inserted between the part's last row and the caller's.
    const mark = this.#options.merge?.isUnique === true ? this.lastMark() : undefined;
    if (mark !== undefined) part.skipTo(mark);
    this.#options.partBuffer?.forget(part);
    this.#toAck?.delete(part);
    if (this.#inHeads?.delete(part) === true) this.#heads?.remove(part);
  }

  /**
   * Takes one batch per part, in turn, until there are enough rows. Otherwise each single value of a wide scatter would
   * cost the caller several promises.
   */
  #takeAny(min: number): T[] {
    const { replyFormat } = this.#options;
    let rows: T[] = this.#reports.length === 0 ? [] : this.#reports.splice(0);
    for (let left = this.#readyParts.length; left > 0 && rows.length < min; left -= 1) {
      const part = this.#readyParts.shift();
      if (part === undefined || !this.#fill(part)) continue;
      const { attempt } = part;
      const batch = replyFormat === undefined ? (part.takeAll() as T[]) : replies(part, replyFormat);
      if (attempt?.exhausted === true) this.#options.exhausted(part, attempt);
      else this.#readyParts.add(part);
      if (this.tracksOrigins) for (const _ of batch) this.#origins.push(part);
      if (rows.length === 0) rows = batch;
      else for (const row of batch) rows.push(row);
    }
    return rows;
  }

  /** Returns the rows of parts that are complete. The next batch of every other part goes into the part buffer. */
  #takeWhole(partBuffer: PartBuffer<T>): T[] {
    const rows: T[] = [];
    this.hasBuffered = false;
    for (const part of this.#options.parts) {
      const isFilled = this.#fill(part);
      if (!isFilled && !part.over) continue;
      const now = isFilled ? partBuffer.hold(part, part.holdBack()) : partBuffer.complete(part);
      if (isFilled) this.hasBuffered = true;
      if (isFilled && now.length > 0) part.plan.handedOn();
      for (const row of now) rows.push(row);
    }
    return rows;
  }

  /** Returns rows in order, as long as every unfinished part has a row to compare. */
  #takeInOrder(heads: TournamentTree<Part, unknown>, max: number): T[] {
    const { parts, merge } = this.#options;
    const unique = merge?.isUnique === true ? merge : undefined;
    if (!parts.every((part) => this.#showHead(heads, part))) return [];
    const rows: T[] = [];
    for (let top = heads.top(); top !== undefined && rows.length < max; top = heads.top()) {
      const part = top.source;
      if (unique !== undefined) {
        unique.checkUnique(top.key, this.#lastKey, part.spec.shard);
        this.#lastKey = top.key;
      }
      rows.push(part.head as T);
      if (this.tracksOrigins) this.#origins.push(part);
      part.advance();
      if (this.#follows(part, top.key)) heads.replaceTop(part.key);
      else {
        heads.removeTop();
        this.#inHeads?.delete(part);
        if (!part.over) break;
      }
    }
    if (unique === undefined || rows.length === 0) return rows;
    // If the page ends here, the next one would leave out a row that ties with the last.
    const next = heads.top();
    if (next !== undefined) unique.checkUnique(next.key, this.#lastKey, next.source.spec.shard);
    this.#lastKey = unique.snapshot(this.#lastKey);
    return rows;
  }

  /**
   * Whether the part has a next row that may follow the row with this key. It is checked before that row is delivered,
   * because the caller may change the row afterwards.
   */
  #follows(part: Part, key: unknown): boolean {
    if (part.isSorted && part.hasRows) return true;
    const { merge } = this.#options;
    // A resumable part delivers rows of only one batch per step. Otherwise the position of the next batch would be
    // lost.
    if (part.hasRows || (!this.tracksOrigins && this.#fill(part))) {
      // The next step throws the violation, after the earlier rows were delivered.
      part.breach = merge?.violation(part.key, key, part.spec.shard);
      return part.breach === undefined;
    }
    if (!part.over) part.last = merge?.snapshot(key);
    return false;
  }

  /** Whether the part's next row is among the heads, or no further row will come. */
  #showHead(heads: TournamentTree<Part, unknown>, part: Part): boolean {
    if (part.over || this.#inHeads?.has(part) === true) return true;
    if (!this.#fill(part)) return part.over;
    part.breach ??= this.#options.merge?.violation(part.key, part.last, part.spec.shard);
    if (part.breach !== undefined) throw part.breach;
    heads.add(part, part.rank, part.key);
    this.#inHeads?.add(part);
    return true;
  }

  /** Whether the part has a decoded row. Decodes the next batch if necessary. */
  #fill(part: Part): boolean {
    if (part.hasRows) return true;
    const { attempt } = part;
    if (attempt === undefined || part.over) return false;
    const rows = decode(attempt);
    if (rows === undefined) {
      if (attempt.exhausted) this.#options.exhausted(part, attempt);
      return false;
    }
    this.received += rows.length;
    if (attempt.state === 'started') (this.#toAck ??= new Set()).add(part); // Only a started attempt needs acks.
    part.hold(rows, attempt.lastBatch);
    // Extract the keys now, while the rows are in the CPU cache. By the time they are merged, other rows have evicted
    // them.
    const { merge } = this.#options;
    if (merge !== undefined) {
      part.keys = merge.keys(rows as T[]);
      part.isSorted = merge.areSortedNumbers(part.keys);
    }
    return rows.length > 0;
  }
}

/** Takes the waiting values of the part, wrapped for the caller. */
function replies<T>(part: Part, replyFormat: ReplyFormat<T>): T[] {
  const { shard } = part.spec;
  const node = part.attempt?.node.name ?? '';
  return part.takeAll().map((value) => replyFormat.reply(value, shard, node));
}

function decode(attempt: PartAttempt): unknown[] | undefined {
  try {
    return attempt.read();
  } catch (error) {
    if (error instanceof ProtocolError) attempt.node.session.channel?.close(error.closeCode, error.message);
    throw error;
  }
}

/** Parts in round-robin order, each at most once. The parts hold the links, since a Set would cost more than the value of one. */
class ReadyParts {
  length = 0;
  #first: Part | undefined;
  #last: Part | undefined;

  /** A part that is already queued keeps its position. */
  add(part: Part): void {
    if (part === this.#last || part.behind !== undefined) return;
    if (this.#last === undefined) this.#first = part;
    else this.#last.behind = part;
    this.#last = part;
    this.length += 1;
  }

  shift(): Part | undefined {
    const part = this.#first;
    if (part === undefined) return undefined;
    this.#first = part.behind;
    part.behind = undefined;
    if (part === this.#last) this.#last = undefined;
    this.length -= 1;
    return part;
  }
}
