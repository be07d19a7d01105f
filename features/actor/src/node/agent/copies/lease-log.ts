// A shared log in which nodes renew their leases. `Membership` and `QueueLease` are built on it.

import type { Clock } from '@muster/base';
import { pause } from '@muster/base';
import type { Log, LogEntry } from '@muster/log';
import { LogError } from '@muster/log';
import { KeyedMutex } from '../keyed-mutex.ts';

interface LeaseLogOptions<Entry> {
  readonly open: () => Promise<Log>;
  readonly clock: Clock;
  /** Gets each entry once and in order, also those of this node. */
  readonly saw: (entry: Entry, position: number) => void;
  /** Called if entries were trimmed before this node read them. It then reads the log again from the oldest entry. */
  readonly missed?: () => void;
  /** Called in each step, after the log was read if necessary. */
  readonly tend: () => Promise<void>;
}

/** Milliseconds between two steps. A step sends no request to the store unless a renewal is due or late. */
const stepMs = 200;
const entriesPerTrim = 32;
export const renewalsPerLease = 5;

/**
 * A log in which nodes renew leases, as JSON entries. Each append names the previous entry, so its writer has read all
 * earlier ones. The class also measures for how long a lease was not renewed while the store was available.
 */
export class LeaseLog<Entry> {
  /** The position of the newest entry that this node knows. */
  end = 0;
  /** Estimated duration of an append in ms. A single slow append raises it only a little. */
  tripMs: number = Infinity;
  readonly #options: LeaseLogOptions<Entry>;
  readonly #mutex: KeyedMutex = new KeyedMutex();
  readonly #ending: AbortController = new AbortController();
  #log: Log | undefined;
  #isFollowed = false;
  #steppedAt: number;
  /** Milliseconds in which this node was running, and did not wait for the store. */
  #awakeMs = 0;
  /** The value of `#awakeMs` at the store's last failure. */
  #failedAt = 0;

  constructor(options: LeaseLogOptions<Entry>) {
    this.#options = options;
    this.#steppedAt = options.clock.now();
  }

  /** The current time on the scale that `silence` uses. */
  get now(): number {
    return this.#awakeMs;
  }

  /** Milliseconds since `since`. Nobody can renew during an outage of the store, so the count restarts after one. */
  silence(since: number): number {
    return this.#awakeMs - Math.max(since, this.#failedAt);
  }

  /** Runs steps until `close`. Resolves when the first step has succeeded or failed. */
  async keep(): Promise<void> {
    const [{ clock }, { signal }] = [this.#options, this.#ending];
    // The store reports its own outages.
    const step = (): Promise<void> => this.step().catch(() => undefined);
    await step();
    void (async () => {
      while (!signal.aborted) await pause(stepMs, { clock, signal }).then(step);
    })();
  }

  /** Runs `work`, by default `tend`, after earlier steps have ended. @throws LogError, ClusterError */
  async step(work: () => Promise<void> = this.#options.tend): Promise<void> {
    if (this.#ending.signal.aborted) return;
    await this.#mutex.take('', async () => {
      const now = this.#options.clock.now();
      // A long gap means that the store or this node stalled. It says nothing about the other nodes.
      this.#awakeMs += Math.min(now - this.#steppedAt, 2 * stepMs);
      this.#steppedAt = now;
      try {
        this.#log ??= await this.#options.open();
        if (!this.#isFollowed) await this.catchUp().then(() => void this.#follow());
        await work();
      } catch (error) {
        this.#failedAt = this.#awakeMs;
        throw error;
      }
    });
  }

  /** Reads the new entries. Call it within a step. */
  async catchUp(): Promise<void> {
    try {
      for await (const entry of (this.#log as Log).read(this.#unreadRange)) this.#read(entry);
    } catch (error) {
      if (!(error instanceof LogError) || (error.code !== 'trimmed' && error.code !== 'conflict')) throw error;
      this.end = 0;
      this.#options.missed?.();
      await this.catchUp();
    }
  }

  /**
   * Appends an entry; call it within a step. False: another node was faster, and its entry has been read. Entries
   * before `needed` may be trimmed.
   */
  async write(entry: Entry, needed: () => number): Promise<boolean> {
    const [log, value] = [this.#log as Log, Buffer.from(JSON.stringify(entry))];
    const after = this.end;
    const sentAt = this.#options.clock.now();
    const measure = (): void => {
      this.tripMs = Math.min(this.#options.clock.now() - sentAt, 1.5 * this.tripMs + 10);
    };
    try {
      const position = await log.append([value], { after }).finally(measure);
      this.#read({ position, value });
      // The margin keeps the last entries for nodes that are still reading them.
      if (position % entriesPerTrim === 0) await log.trim(Math.max(0, needed() - renewalsPerLease));
      return true;
    } catch (error) {
      if (!(error instanceof LogError) || error.code !== 'conflict') throw error;
      if (this.end === after) await this.catchUp();
      return false;
    }
  }

  /** Runs a last step. If the store fails in it, the other nodes wait until the lease expires. */
  async close(last: () => Promise<void>): Promise<void> {
    const done = this.step(last);
    this.#ending.abort();
    await done.finally(() => this.#log?.close()).catch(() => undefined);
  }

  get #unreadRange(): { after?: number } {
    return this.end === 0 ? {} : { after: this.end };
  }

  /** Reads new entries as they arrive. After a failure, the next step reads the log and gets the error. */
  async #follow(): Promise<void> {
    this.#isFollowed = true;
    try {
      const options = { ...this.#unreadRange, signal: this.#ending.signal, keepAlive: false };
      for await (const entry of (this.#log as Log).follow(options)) this.#read(entry);
    } catch {
      this.#isFollowed = false;
    }
  }

  #read({ position, value }: LogEntry): void {
    if (position <= this.end) return;
    this.end = position;
    this.#options.saw(JSON.parse(Buffer.from(value).toString()) as Entry, position);
  }
}

/**
 * Whether a lease of `ms` has missed a renewal. Only a read of the log tells whether its owner or this node is behind.
 */
export function isLate(silentMs: number, ms: number): boolean {
  return silentMs > (1.5 * ms) / renewalsPerLease;
}
