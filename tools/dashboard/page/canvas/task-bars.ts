// Stores the bars of the task stream in the page, in a ring buffer of typed arrays. A bar is one job, a wait for
// credit, or a share (the short jobs of 100 ms). A row is one executor, a line is the place on screen that successive
// executors share, and a track separates jobs that run side by side in one row.

import type { Bars } from '../../src/wire/events.ts';
import { barKind, barWidth, outcome } from '../../src/wire/events.ts';

/** Bars that are remembered: several minutes of a busy cluster. */
export const capacity = 65_536;
/** Executors, and names of jobs, that are remembered. */
const maxNamed = 8_192;
/** Jobs beside each other in one executor that are told apart. */
const maxTracks = 12;

export interface Row {
  readonly index: number;
  readonly node: string;
  readonly executor: number;
  /** When the last job of each track ends. */
  readonly tracks: number[];
  /** When something was there last. */
  seen: number;
  /** When its first job began, of those that its line has to hold. */
  first: number;
  /** Its index among the lines of the node. Undefined: it has none yet. */
  line: number | undefined;
}

/** The task stream in columns, so that tens of thousands of bars can be drawn for each frame. */
export class TaskBars {
  readonly kind: Uint8Array = new Uint8Array(capacity);
  readonly id: Uint32Array = new Uint32Array(capacity);
  readonly row: Uint32Array = new Uint32Array(capacity);
  readonly job: Uint32Array = new Uint32Array(capacity);
  readonly start: Float64Array = new Float64Array(capacity);
  /** Infinity: it runs. */
  readonly end: Float64Array = new Float64Array(capacity);
  readonly outcome: Uint8Array = new Uint8Array(capacity);
  readonly track: Uint8Array = new Uint8Array(capacity);
  /** Of a share: the busy part of its time. */
  readonly part: Float32Array = new Float32Array(capacity);
  readonly rows: Map<number, Row> = new Map();
  readonly jobs: Map<number, string> = new Map();
  /** Indexes of running jobs, by id. */
  readonly #running: Map<number, number> = new Map();
  /** The latest executor of each line, by node. */
  readonly #lines: Map<string, Row[]> = new Map();
  /** Rows that need a line. */
  #unplaced: Row[] = [];
  #since = -Infinity;
  /** Number of all indexes so far that were used or passed over. */
  count = 0;

  add({ isFirst, since, rows, jobs, bars }: Bars): void {
    if (isFirst) this.#clear();
    this.#since = since ?? this.#since;
    for (const [index, node, executor] of rows)
      this.rows.set(index, {
        index,
        node,
        executor,
        tracks: [],
        seen: -Infinity,
        first: Infinity,
        line: undefined,
      });
    for (const [index, name] of jobs) this.jobs.set(index, name);
    for (let at = 0; at < bars.length; at += barWidth) this.#take(bars, at);
    forget(this.rows, this.row);
    forget(this.jobs, this.job);
    // Executors that still run jobs get a new line.
    if (this.#lines.size > maxNamed) this.#lines.clear();
  }

  /** The index of the oldest bar that is remembered. Indexes go on to `count`; each is taken modulo the capacity. */
  get oldest(): number {
    return Math.max(0, this.count - capacity);
  }

  /** Before this moment, jobs are missing. */
  get since(): number {
    return this.count <= capacity ? this.#since : Math.max(this.#since, this.start[this.oldest % capacity] ?? 0);
  }

  /**
   * Gives new executors their lines, after each `add`. One that follows an ended one gets its line, so that a node has no more lines than
   * executors. `max`: the node's maximum number of executors.
   */
  place(max: (node: string) => number): void {
    const rows = this.#unplaced.sort((a, b) => a.first - b.first);
    this.#unplaced = [];
    for (const row of rows) {
      const lines = this.#lines.get(row.node) ?? [];
      this.#lines.set(row.node, lines);
      let line = lines.length;
      if (line >= max(row.node))
        for (const [at, before] of lines.entries())
          if (endOf(before) <= row.first && endOf(before) < endOf(lines[line])) line = at;
      lines[line] = row;
      row.line = line;
    }
  }

  #clear(): void {
    this.count = 0;
    this.#lines.clear();
    this.#unplaced = [];
    this.rows.clear();
    this.jobs.clear();
    this.#running.clear();
  }

  /** The next index. Jobs that run keep theirs, however many have come since. */
  #free(): number {
    for (let tries = 0; ; tries += 1) {
      const place = this.count % capacity;
      this.count += 1;
      const isTaken = this.#running.get(this.id[place] ?? 0) === place;
      if (!isTaken) return place;
      if (tries < capacity) continue;
      this.#running.delete(this.id[place] ?? 0);
      return place;
    }
  }

  #take(bars: readonly number[], from: number): void {
    const [kind = 0, id = 0, row = 0, job = 0, start = 0, ms = 0, more = 0] = bars.slice(from, from + barWidth);
    const known = kind === barKind.job ? this.#running.get(id) : undefined;
    if (known !== undefined) return this.#finish(known, id, ms, more);
    this.#begin(row, start);
    const place = this.#free();
    this.kind[place] = kind;
    this.id[place] = id;
    this.row[place] = row;
    this.job[place] = job;
    this.start[place] = start;
    this.end[place] = ms < 0 ? Infinity : start + (kind === barKind.share ? 100 : ms);
    this.outcome[place] = kind === barKind.share ? (id > 0 ? outcome.failed : outcome.done) : more;
    this.part[place] = kind === barKind.share ? Math.min(1, ms / 100) : 1;
    this.track[place] = kind === barKind.job ? this.#trackOf(row, start, this.end[place] ?? 0) : 0;
    if (kind === barKind.job && ms < 0) this.#running.set(id, place);
  }

  /** A row needs a line for its first job, or another one if its own has gone to an executor that began later. */
  #begin(index: number, start: number): void {
    const row = this.rows.get(index);
    if (row !== undefined) row.seen = Math.max(row.seen, start);
    if (row === undefined || (row.line !== undefined && this.#lines.get(row.node)?.[row.line] === row)) return;
    if (row.line !== undefined || row.first === Infinity) this.#unplaced.push(row);
    row.first = row.line === undefined ? Math.min(row.first, start) : start;
    row.line = undefined;
  }

  #finish(place: number, id: number, ms: number, how: number): void {
    if (ms < 0) return;
    const end = (this.start[place] ?? 0) + ms;
    this.end[place] = end;
    this.outcome[place] = how;
    this.#running.delete(id);
    const row = this.rows.get(this.row[place] ?? 0);
    if (row !== undefined) row.tracks[this.track[place] ?? 0] = end;
  }

  /** The first track that is free. */
  #trackOf(index: number, start: number, end: number): number {
    const row = this.rows.get(index);
    if (row === undefined) return 0;
    let track = 0;
    while (track < maxTracks - 1 && (row.tracks[track] ?? -Infinity) > start + 1) track += 1;
    row.tracks[track] = end;
    return track;
  }
}

/** When the last job of an executor has ended. Infinity: one runs, or there is no executor. */
function endOf(row: Row | undefined): number {
  return row === undefined ? Infinity : Math.max(row.seen, ...row.tracks);
}

/** Executors come and go. Those without a bar are forgotten, the oldest first. */
function forget(named: Map<number, unknown>, used: Uint32Array): void {
  if (named.size <= maxNamed) return;
  const kept = new Set(used);
  for (const index of named.keys()) {
    if (named.size <= maxNamed / 2) return;
    if (!kept.has(index)) named.delete(index);
  }
}
