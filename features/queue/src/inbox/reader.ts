// Moves jobs from a queue's inbox table in PostgreSQL into the queue, exactly once.
import { backoffDelay, pause, within, type Clock } from '@muster/base';
import type { Refusal } from '../protocol.ts';
import type { QueueOwner, InboxJob } from '../state/queue-owner.ts';
import { jobIdOf } from './insert.ts';
import type { InboxRows } from './rows.ts';

type Rows = Pick<InboxRows, 'lease' | 'oldest' | 'has' | 'remove' | 'close'>;

export interface InboxReaderOptions {
  readonly open: () => Promise<Rows>;
  readonly owner: Pick<QueueOwner, 'inboxTaken' | 'inboxCleared'>;
  /** Like `fromInbox` of the owner. */
  readonly take: (jobs: readonly InboxJob[]) => Promise<readonly string[]>;
  /** Resolves when the log has all facts, and this activation of the queue is still the newest. */
  readonly saved: () => Promise<void>;
  /** Given if the log is temporary. A row then stays in the inbox while this holds for its job. */
  readonly isUnfinished: ((id: string) => boolean) | undefined;
  /** Ends this activation, whose table may be ahead of its log. */
  readonly crash: (error: unknown) => void;
  readonly warn: (text: string) => void;
  readonly clock: Clock;
  /** Aborted when this activation ends. */
  readonly signal: AbortSignal;
}

const maxRows = 1_000;
/** Milliseconds between two polls: short after a job has come, then longer. */
const pollDelays = { first: 10, max: 250 };
/** The same while the queue is full or the database fails. */
const pauseMs = 1_000;
/** How long a question about a job waits for its row to be taken. The client then asks again. */
const catchUpMs = 2_000;
/**
 * Milliseconds. The lease of a temporary queue must also outlast its jobs. A lease that blocks this reader for `rival` ms is not
 * that of an earlier activation.
 */
const leases = { renew: 1_000, durable: 3_000, temporary: 10_000, rival: 15_000, release: 500 };
const mayRepeat =
  " (The queue's log is temporary, so another copy of the service may now run its unfinished jobs too. To prevent that, give all copies logs: { kind: 'postgres', url }.)";

/**
 * Polls the inbox table in PostgreSQL, and turns its rows into jobs. A row is deleted only when the log has its job. Until then, the log also
 * has the row's id, so a later activation deletes the row instead of taking it again.
 */
export class InboxReader {
  /** Why the inbox cannot be read at present. */
  trouble: string | undefined;
  /** Rows that stay although the queue has their jobs, by the id of the job. */
  readonly #kept: Map<string, readonly string[]> = new Map();
  readonly #options: InboxReaderOptions;
  #rows: Promise<Rows> | undefined;
  #isClosed = false;
  #isFull = false;
  #limit = maxRows;
  #hasRows = false;
  #leasedAt = -Infinity;
  #refusedAt: number | undefined;
  #closing: Promise<void> | undefined;
  /** Ends the pause after the current pass. */
  #hurry = new AbortController();

  constructor(options: InboxReaderOptions) {
    this.#options = options;
    void this.#read();
  }

  /** If the job is in the inbox, waits until the queue has it. So no caller hears that a committed job does not exist. */
  async catchUp(id: string, isKnown: () => boolean): Promise<Refusal | undefined> {
    const { clock } = this.#options;
    try {
      if (!(await (await this.#open()).has(id))) return undefined;
    } catch (error) {
      // An activation that is ending cannot tell, but the next one can.
      const refused = this.#isOver ? 'unavailable' : 'storage';
      return isKnown() ? undefined : { refused, detail: (error as Error).message };
    }
    if (!this.#isFull) this.#hurry.abort();
    const end = clock.now() + catchUpMs;
    for (let polls = 0; !isKnown(); polls += 1) {
      const why = this.#isFull ? 'the queue is full' : 'others are before it';
      if (clock.now() >= end) return { refused: 'unavailable', detail: `the job waits in the inbox, because ${why}` };
      await pause(backoffDelay({ first: 2, max: 100 }, polls), { clock });
    }
    return undefined;
  }

  /**
   * Called when a job has ended. Its row, if kept, is deleted at once, or the program's next run would repeat the job.
   */
  ended(id: string): void {
    if (this.#kept.has(id)) this.#hurry.abort();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#hurry.abort();
    // The server may be silent.
    const briefly = { ms: leases.release, clock: this.#options.clock };
    const hasLeased = this.#leasedAt > -Infinity;
    this.#closing ??= this.#rows
      ?.then(async (rows) => {
        if (hasLeased)
          await within(
            rows.lease(0).catch(() => false),
            briefly,
          );
        rows.close();
      })
      .catch(() => undefined);
    if (hasLeased) await this.#closing;
  }

  get #isOver(): boolean {
    return this.#isClosed || this.#options.signal.aborted;
  }

  async #read(): Promise<void> {
    const { clock, warn } = this.#options;
    for (let quiet = 0; !this.#isOver;) {
      const { signal } = (this.#hurry = new AbortController());
      let ms = pauseMs;
      try {
        quiet = (await this.#poll()) ? 0 : quiet + 1;
        this.trouble = undefined;
        ms = quiet === 0 ? 0 : this.#isFull ? pauseMs : backoffDelay(pollDelays, quiet - 1);
      } catch (error) {
        if (this.#isOver) break;
        this.trouble = (error as Error).message;
        warn(`Jobs wait in its inbox, which cannot be read: ${this.trouble}${this.#kept.size > 0 ? mayRepeat : ''}`);
      }
      await pause(ms, { clock, signal });
    }
    await this.close();
  }

  /** Returns whether to poll again at once. */
  async #poll(): Promise<boolean> {
    const rows = await this.#open();
    await this.#clear(rows);
    await this.#clearFinished(rows);
    const isMine = await this.#lease(rows);
    const jobs = await rows.oldest(isMine ? this.#limit : 1, [...this.#kept.values()].flat());
    this.#hasRows = jobs.length + this.#kept.size > 0;
    if (this.#isOver || !isMine) return this.#hasRows && this.#refusedAt === undefined;
    const taken = jobs.length === 0 ? [] : await this.#recording(() => this.#options.take(jobs));
    this.#isFull = taken.length < jobs.length;
    // Rows that a full queue leaves would be fetched again and again.
    this.#limit = Math.min(maxRows, this.#isFull ? taken.length + 1 : 2 * this.#limit);
    return taken.length > 0;
  }

  /**
   * Takes or renews the lease on the inbox. Without it, copies of a service with separate logs would each run a row's
   * job. Writes nothing while the inbox is empty.
   */
  async #lease(rows: Rows): Promise<boolean> {
    const { clock, isUnfinished } = this.#options;
    const now = clock.now();
    if (this.#isOver || now - this.#leasedAt < leases.renew) return !this.#isOver;
    const isMine = this.#hasRows && (await rows.lease(isUnfinished ? leases.temporary : leases.durable));
    if (isMine) this.#leasedAt = now;
    this.#refusedAt = isMine || !this.#hasRows ? undefined : (this.#refusedAt ?? now);
    if (now - (this.#refusedAt ?? now) < leases.rival) return isMine;
    throw new Error(
      "another copy of the service reads it into a log of its own. Give all copies logs: { kind: 'postgres', url }",
    );
  }

  async #clear(rows: Rows): Promise<void> {
    const { owner, saved, isUnfinished } = this.#options;
    const ids = owner.inboxTaken;
    if (ids.length === 0) return;
    await saved();
    if (this.#isOver) return;
    if (isUnfinished === undefined) await rows.remove(ids);
    else for (const row of ids) this.#kept.set(jobIdOf(row), [...(this.#kept.get(jobIdOf(row)) ?? []), row]);
    if (!this.#isOver) await this.#recording(() => owner.inboxCleared());
  }

  async #clearFinished(rows: Rows): Promise<void> {
    const ids = [...this.#kept.keys()].filter((id) => this.#options.isUnfinished?.(id) === false);
    if (ids.length > 0) await rows.remove(ids.flatMap((id) => this.#kept.get(id) ?? []));
    for (const id of ids) this.#kept.delete(id);
  }

  /**
   * Runs a change, and crashes the activation if it fails: `saved` would no longer prove that the table's ids are in
   * the log.
   */
  async #recording<T>(record: () => Promise<T> | T): Promise<T> {
    try {
      return await record();
    } catch (error) {
      if (!this.#isOver) this.#options.crash(error);
      this.#isClosed = true;
      throw error;
    }
  }

  async #open(): Promise<Rows> {
    if (this.#isOver) throw new Error('the queue is ending on this node');
    return (this.#rows ??= this.#options.open().catch((error: unknown) => {
      this.#rows = undefined;
      throw error;
    }));
  }
}
