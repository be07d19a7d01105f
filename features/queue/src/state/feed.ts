// The feed behind `queue.events()`.
import type { Cursor, EventsPage, EventsQuestion, JobSummary } from '../protocol.ts';
import type { Table } from './table.ts';
import { maxPage, pageOf, summaryOf } from './views.ts';

const keptEvents = 50_000;

/**
 * Keeps the latest changes of jobs in memory, for `queue.events()`. A reader whose position is too old catches up from the table,
 * and so sees the end of every job that is kept.
 */
export class Feed {
  readonly #name: string;
  readonly #table: Table;
  readonly #events: { readonly job: JobSummary; readonly serial: number }[] = [];
  #dropped = 0;

  /** `name` must differ from that of every earlier feed of the queue. */
  constructor(name: string, table: Table) {
    this.#name = name;
    this.#table = table;
  }

  add(id: string, now: number): void {
    const job = this.#table.find(id);
    if (job !== undefined) this.#events.push({ job: summaryOf(job, now), serial: this.#table.serial });
    if (this.#events.length >= 2 * keptEvents) this.#dropped += this.#events.splice(0, keptEvents).length;
  }

  get #end(): Cursor {
    return [this.#name, this.#dropped + this.#events.length, this.#table.serial];
  }

  read(question: EventsQuestion, now: number): EventsPage {
    const { after, idsOnly, state, job: name, key } = question;
    if (after?.[0] !== this.#name || after[1] < this.#dropped) return this.#catchUp(question, now);
    const events = this.#events.slice(after[1] - this.#dropped);
    if (idsOnly === true) {
      const finished = events.filter(({ job }) => job.endedAt !== undefined).map(({ job }) => job.id);
      return { jobs: [], finished, next: this.#end };
    }
    const jobs: JobSummary[] = [];
    for (const [at, { job, serial }] of events.entries()) {
      const fits = (state ?? job.state) === job.state && (name ?? job.job) === job.job && (key ?? job.key) === job.key;
      if (fits && jobs.push(job) === maxPage) return { jobs, next: [this.#name, after[1] + at + 1, serial] };
    }
    return { jobs, finished: [], next: this.#end };
  }

  #catchUp({ after, idsOnly, state, job, key }: EventsQuestion, now: number): EventsPage {
    if (after === undefined || idsOnly === true) return { jobs: [], next: this.#end };
    const { jobs, next } = pageOf(this.#table, { op: 'list', state, job, key, after: after[2], limit: maxPage }, now);
    return { jobs, next: next === undefined ? this.#end : ['', 0, next] };
  }
}
