// Turns the job events of nodes into the bars of the dashboard's timeline. The entries are kept in a ring buffer, which
// each page reads with its own cursor.
import type { JobFacts, NodeEvent } from '@muster/rexi';
import type { BarFacts } from '../wire/answers.ts';
import type { Bars } from '../wire/events.ts';
import { barKind, outcome } from '../wire/events.ts';
import { NameInterner } from './name-interner.ts';
import { failuresOf } from './recent-failures.ts';

/** Entries that are remembered, so that the page opens with the last minutes. */
const capacity = 32_768;
/** How exactly the clocks of nodes are known, in ms. */
const marginMs = 1_000;
/** Entries that a page gets at once, and at first. */
const [maxAtOnce, maxAtFirst] = [8_192, 16_384];

interface Bar extends BarFacts {
  readonly id: number;
  readonly row: number;
  readonly jobIndex: number;
  readonly start: number;
  readonly outcome: number;
  /** The index of the entry that recorded its start. */
  readonly entry: number;
}

type TaskRecord = readonly [
  kind: number,
  id: number,
  row: number,
  job: number,
  start: number,
  ms: number,
  more: number,
];

/** A page's position in the task stream. */
export interface TaskCursor {
  readonly entry: number;
  readonly row: number;
  readonly job: number;
}

export const beginning: TaskCursor = { entry: 0, row: 0, job: 0 };

/** Records which tasks run and ran in which executor, for the page's timeline. Bounded: the oldest entries are dropped. */
export class TaskStream {
  /** Before this moment, jobs are missing, since nobody has asked the nodes. On the server's clock. */
  since: number = -Infinity;
  readonly #rows: NameInterner<readonly [node: string, executor: number]> = new NameInterner(4_096);
  readonly #jobs: NameInterner<string> = new NameInterner(1_024);
  /** The bars of running jobs, by reference. */
  readonly #open: Map<string, Bar> = new Map();
  /** The bars of ended jobs, by id. */
  readonly #closed: Map<number, Bar> = new Map();
  /** The references of the jobs in `#closed`. */
  readonly #ended: Set<string> = new Set();
  readonly #entries: TaskRecord[] = [];
  #count = 0;
  #ids = 0;

  /** An event of a node. `at` is on the server's clock. */
  add(node: string, event: NodeEvent): void {
    const { is, ref = '', at, executor, job = '' } = event;
    if (is === 'start' && executor !== undefined) this.#start(node, { ref, job, executor, trace: event.trace }, at);
    else if (is === 'end') this.#end(node, event);
    else if (is === 'parked' && executor !== undefined) {
      const ms = event.ms ?? 0;
      this.#push([barKind.parked, 0, this.#rowOf(node, executor), this.#jobs.of(job, job), at - ms, ms, 0]);
    } else if (is === 'share' && executor !== undefined) {
      const [row, name] = [this.#rowOf(node, executor), this.#jobs.of(job, job)];
      this.#push([barKind.share, event.failed ?? 0, row, name, at - 100, event.ms ?? 0, event.jobs ?? 0]);
    }
  }

  /**
   * Corrects the running jobs of a node after events were missed. Events that came while the node was asked take precedence.
   * `asked`, `now`: on the server's clock.
   */
  reconcile(node: string, jobs: readonly JobFacts[], asked: number, now: number): void {
    const running = new Set(jobs.map(({ ref }) => ref));
    for (const bar of [...this.#open.values()])
      if (bar.node === node && bar.start < asked - marginMs && !running.has(bar.ref))
        this.#close({ ...bar, ms: now - bar.start, outcome: outcome.dropped });
    for (const { ref, job, executor, ran, trace } of jobs)
      if (executor !== undefined && ran !== undefined && !this.#open.has(ref) && !this.#ended.has(ref))
        this.#start(node, { ref, job, executor, trace }, now - ran);
  }

  /** The details of a bar. */
  find(id: number): BarFacts | undefined {
    const bar = this.#closed.get(id) ?? [...this.#open.values()].find((one) => one.id === id);
    if (bar === undefined) return undefined;
    const { ref, job, node, code, cause, trace, ms } = bar;
    return { ref, job, node, code, cause, trace, ms };
  }

  /**
   * Returns the entries after a cursor, and the next cursor. For a new page, or a cursor whose entry was dropped, the
   * result begins with all running jobs.
   */
  after(place: TaskCursor, now: number): { readonly bars: Bars; readonly next: TaskCursor } {
    const oldest = this.#count - this.#entries.length;
    const isFirst = place === beginning || place.entry < oldest;
    const { entry, row, job } = isFirst ? beginning : place;
    const from = Math.max(entry, oldest, isFirst ? this.#count - maxAtFirst : 0);
    const to = Math.min(this.#count, from + (isFirst ? maxAtFirst : maxAtOnce));
    const bars = isFirst ? [...this.#open.values()].flatMap((bar) => (bar.entry < from ? entryOf(bar) : [])) : [];
    for (let at = from; at < to; at += 1) {
      const one = this.#entries[at % capacity] as TaskRecord;
      // Skip the start of an ended job: the entry for its end has all the data.
      const isOver = isFirst && one[0] === barKind.job && one[5] < 0 && this.#closed.has(one[1]);
      if (!isOver) bars.push(...one);
    }
    return {
      bars: {
        now: Math.round(now),
        isFirst,
        ...(isFirst && { since: Math.round(Math.max(this.since, from > 0 ? this.#timeOf(from) : 0)) }),
        rows: this.#rows.after(row).map(([index, [node, executor]]) => [index, node, executor] as const),
        jobs: this.#jobs.after(job),
        bars,
      },
      next: { entry: to, row: this.#rows.last, job: this.#jobs.last },
    };
  }

  /** The time at which an entry was recorded. */
  #timeOf(entry: number): number {
    const [, , , , start = 0, ms = 0] = this.#entries[entry % capacity] ?? [];
    return start + Math.max(0, ms);
  }

  /** All bars that are remembered. */
  get all(): readonly (BarFacts & { readonly start: number; readonly executor: number })[] {
    return [...this.#closed.values(), ...this.#open.values()].map((bar) => ({
      ...bar,
      executor: this.#rows.get(bar.row)?.[1] ?? 0,
    }));
  }

  #rowOf(node: string, executor: number): number {
    return this.#rows.of(`${node}/${executor}`, [node, executor]);
  }

  #start(node: string, about: Pick<Bar, 'ref' | 'job' | 'trace'> & { readonly executor: number }, start: number): void {
    const { ref, job, executor, trace } = about;
    if (this.#open.has(ref)) return;
    const [row, jobIndex] = [this.#rowOf(node, executor), this.#jobs.of(job, job)];
    const entry = this.#count;
    const bar = { id: (this.#ids += 1), ref, job, trace, node, row, jobIndex, start, entry, outcome: outcome.running };
    this.#open.set(ref, bar);
    this.#push(entryOf(bar));
  }

  /** The start may have been missed. A job without an executor was never in the stream. */
  #end(node: string, event: NodeEvent): void {
    const { ref = '', job = '', at, executor, ms, code, cause, trace } = event;
    const known = this.#open.get(ref);
    const how = failuresOf(event) > 0 ? outcome.failed : code === undefined ? outcome.done : outcome.dropped;
    const facts = { code, cause, outcome: how };
    if (known !== undefined) return this.#close({ ...known, ...facts, ms: ms ?? at - known.start });
    if (executor === undefined || ms === undefined) return;
    const [row, jobIndex] = [this.#rowOf(node, executor), this.#jobs.of(job, job)];
    this.#close({ id: (this.#ids += 1), ref, job, trace, node, row, jobIndex, start: at - ms, ms, entry: 0, ...facts });
  }

  #close(bar: Bar): void {
    this.#open.delete(bar.ref);
    this.#closed.set(bar.id, bar);
    this.#ended.add(bar.ref);
    if (this.#closed.size > capacity) {
      const [[id, { ref }] = [0, bar]] = this.#closed;
      this.#closed.delete(id);
      this.#ended.delete(ref);
    }
    this.#push(entryOf(bar));
  }

  #push(entry: TaskRecord): void {
    this.#entries[this.#count % capacity] = entry;
    this.#count += 1;
  }
}

function entryOf({ id, row, jobIndex, start, ms = -1, outcome: how }: Bar): TaskRecord {
  return [barKind.job, id, row, jobIndex, Math.round(start), Math.round(ms), how];
}
