// Lets many callers of `queue.result` share one long poll.
import { whenAborted } from '@muster/base';
import { QueueError } from '../errors.ts';
import { maxTimerMs } from '../job-options.ts';
import type { Cursor, EventsPage, FinishedAnswer, PackedInfo } from '../protocol.ts';
import type { Link } from './link.ts';

interface Wait {
  /** Undefined: the caller must ask by itself. */
  resolve(info: PackedInfo | undefined): void;
  reject(error: unknown): void;
}

const idsAtOnce = 2_000;
const searchesAtOnce = 16;
/** New waits are noticed within this time. */
const pollMs = 250;

/**
 * Waits for the results of any number of jobs with one poll. It follows the ids of the jobs that finish, and fetches those that a
 * caller waits for.
 */
export class Waits {
  readonly #link: Link;
  readonly #waits: Map<string, Set<Wait>> = new Map();
  /** Jobs that may have finished. */
  readonly #unchecked: Set<string> = new Set();
  /** Jobs that the queue does not have. They may be in its inbox. */
  readonly #unknown: Set<string> = new Set();
  #searches = 0;
  #isFollowing = false;

  constructor(link: Link) {
    this.#link = link;
  }

  /** Undefined: the signal was aborted. */
  async finished(id: string, timeout: number, signal: AbortSignal | undefined): Promise<PackedInfo | undefined> {
    let wait!: Wait;
    const answer = new Promise<PackedInfo | undefined>((resolve, reject) => (wait = { resolve, reject }));
    const all = this.#waits.get(id) ?? new Set();
    this.#waits.set(id, all.add(wait));
    this.#unchecked.add(id);
    const forget = whenAborted(signal, () => wait.resolve(undefined));
    const expire = (): void => wait.reject(new QueueError('timeout', `${timeout} ms`, { id }));
    const timer = timeout < maxTimerMs ? this.#link.host.clock.after(timeout, expire) : undefined;
    if (!this.#isFollowing) void this.#follow();
    try {
      return await answer;
    } finally {
      forget();
      timer?.cancel();
      all.delete(wait);
      if (all.size === 0) for (const ids of [this.#waits, this.#unchecked, this.#unknown]) ids.delete(id);
    }
  }

  async #follow(): Promise<void> {
    this.#isFollowing = true;
    try {
      for (let after: Cursor | undefined; this.#waits.size > 0;) {
        const ms = this.#unchecked.size > 0 ? 0 : Math.min(pollMs, this.#link.timeout / 2);
        const page = (await this.#link.send('ask', { op: 'events', after, ms, idsOnly: true })) as EventsPage;
        for (const id of page.finished ?? this.#waits.keys()) if (this.#waits.has(id)) this.#unchecked.add(id);
        after = page.next;
        await this.#check();
      }
    } catch (error) {
      for (const id of this.#waits.keys()) this.#fail(id, error);
    }
    this.#isFollowing = false;
  }

  async #check(): Promise<void> {
    const ids = [...this.#unchecked].slice(0, idsAtOnce);
    if (ids.length === 0) return;
    for (const id of ids) this.#unchecked.delete(id);
    const found = (await this.#link.send('ask', { op: 'finished', ids })) as FinishedAnswer;
    for (const [at, id] of ids.entries()) {
      const info = found[at];
      if (info === undefined) this.#unchecked.add(id);
      else if (info === 'unknown') this.#unknown.add(id);
      else if (typeof info === 'object') for (const wait of this.#waits.get(id) ?? []) wait.resolve(info);
    }
    while (this.#unknown.size > 0 && this.#searches < searchesAtOnce) void this.#search();
  }

  /** A question about one job makes the queue look into its inbox. */
  async #search(): Promise<void> {
    this.#searches += 1;
    for (const id of this.#unknown) {
      this.#unknown.delete(id);
      await this.#link.send('watch', { id, ms: 0 }, { id }).then(
        (info) => (info === undefined ? this.#fail(id, notFound(id)) : this.#unchecked.add(id)),
        (error: unknown) => this.#fail(id, error),
      );
    }
    this.#searches -= 1;
  }

  #fail(id: string, error: unknown): void {
    for (const wait of this.#waits.get(id) ?? []) wait.reject(error);
  }
}

export function notFound(id: string): QueueError {
  return new QueueError('not_found', 'it was never added, or has been removed', { id });
}
