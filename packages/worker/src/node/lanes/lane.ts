import PQueue from 'p-queue';
import type { FairJobOptions } from '../../pool/fair-job-queue.ts';
import { FairJobQueue } from '../../pool/fair-job-queue.ts';

/** Above the highest priority of casts, so that started jobs continue before new ones start. */
const resumePriority = 256;

type QueuedJob = () => Promise<unknown>;

/** A slot in a lane. Calling it releases the slot; further calls do nothing. */
export type Slot = () => void;

/**
 * One lane: a limited number of slots, and a queue of jobs ordered by priority and then by `FairJobQueue`. p-queue runs
 * the queue. A job that finds a free slot bypasses it: the queue would cost 5.5 µs of CPU time instead of 0.1 µs, a
 * twentieth of a short call.
 */
export class Lane {
  readonly #slots: number;
  readonly #fairQueue: FairJobQueue<QueuedJob> = new FairJobQueue();
  readonly #queue: PQueue<FairJobQueue<QueuedJob>, FairJobOptions>;
  /** Number of slots that were taken without waiting. */
  #direct = 0;
  /**
   * Slots whose jobs wait for an executor, oldest first. Each has a function that takes it back, unless the job has
   * begun.
   */
  readonly #offers: Map<Slot, () => boolean> = new Map();

  constructor(slots: number) {
    const turns = this.#fairQueue;
    this.#slots = slots;
    this.#queue = new PQueue({
      concurrency: slots,
      queueClass: class {
        constructor() {
          return turns;
        }
      } as new () => FairJobQueue<QueuedJob>,
    });
  }

  get running(): number {
    return this.#direct + this.#queue.pending;
  }

  get waiting(): number {
    return this.#fairQueue.size;
  }

  /** Number of waiting jobs of this client. */
  waitingOf(client: string): number {
    return this.#fairQueue.waitingOf(client);
  }

  /**
   * Returns a slot at once if one is free, which saves the job a promise. Otherwise the job waits until the signal of
   * `left` is aborted, which rejects with the signal's reason.
   */
  enter(client: string, priority: number, left: () => AbortSignal): Slot | Promise<Slot> {
    return this.#fairQueue.size === 0 && this.running < this.#slots
      ? this.#take(client)
      : this.#wait(client, priority, left());
  }

  /** Like `enter`, for a job that already has an executor. It goes first, and may take an offered slot. */
  reenter(client: string, left: () => AbortSignal): Slot | Promise<Slot> {
    const slot = this.enter(client, resumePriority, left);
    if (slot instanceof Promise && this.#offers.size > 0) this.#reclaim();
    return slot;
  }

  /**
   * Offers the slot of a job that waits for an executor, whose current job may be waiting for a slot. `giveBack` is
   * called to break that deadlock.
   */
  offer(slot: Slot, giveBack: () => boolean): void {
    this.#offers.set(slot, giveBack);
    if (this.#fairQueue.has(resumePriority)) this.#reclaim();
  }

  /** The newest offer is taken, so that the older jobs get their executors meanwhile. */
  #reclaim(): void {
    for (const [slot, giveBack] of [...this.#offers].toReversed()) {
      this.#offers.delete(slot);
      if (giveBack()) return;
    }
  }

  #take(client: string): Slot {
    this.#fairQueue.served(client);
    this.#direct += 1;
    return this.#slot(this.#release);
  }

  #slot(release: () => void): Slot {
    let held = true;
    const slot = (): void => {
      if (!held) return;
      held = false;
      if (this.#offers.size > 0) this.#offers.delete(slot);
      release();
    };
    return slot;
  }

  readonly #release = (): void => {
    this.#direct -= 1;
    if (this.#fairQueue.size > 0) this.#share();
  };

  #wait(client: string, priority: number, signal: AbortSignal): Promise<Slot> {
    this.#share();
    return new Promise((granted, refused) => {
      const run = (): Promise<void> => new Promise((release) => granted(this.#slot(release)));
      this.#queue.add(run, { client, priority, signal }).catch(refused);
    });
  }

  /** Gives the queue the slots that were not taken directly. */
  #share(): void {
    const left = this.#slots - this.#direct;
    if (left < 1) return this.#queue.pause();
    this.#queue.concurrency = left;
    this.#queue.start();
  }
}
