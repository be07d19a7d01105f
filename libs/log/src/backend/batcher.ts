// Group commit: joins the requests of different logs, so that they share a round trip and a flush.
import type { Clock } from '@muster/base';

export interface BatcherOptions<Request, Answer> {
  readonly clock: Clock;
  /** How many batches may be under way. */
  readonly atOnce: number;
  /** The most requests in one batch. */
  readonly size: number;
  /** Requests with equal keys never share a batch. Default: all may. */
  readonly keyOf?: (request: Request) => string;
  /** Resolves with an answer for each request, in their order. If it fails, each gets that error. */
  readonly send: (requests: readonly Request[]) => Promise<readonly Answer[]>;
}

interface Waiter<Request, Answer> {
  readonly request: Request;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Sends requests in batches. No request waits for others to come: a batch has those of one turn, or those that have
 * arrived while `atOnce` others were under way.
 */
export class Batcher<Request, Answer> {
  readonly #options: BatcherOptions<Request, Answer>;
  readonly #queue: Set<Waiter<Request, Answer>> = new Set();
  #running = 0;
  #isScheduled = false;

  constructor(options: BatcherOptions<Request, Answer>) {
    this.#options = options;
  }

  add(request: Request): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.#queue.add({ request, resolve, reject });
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled || !this.#canSend) return;
    this.#isScheduled = true;
    this.#options.clock.soon(() => {
      this.#isScheduled = false;
      while (this.#canSend) void this.#send(this.#take());
    });
  }

  get #canSend(): boolean {
    return this.#queue.size > 0 && this.#running < this.#options.atOnce;
  }

  #take(): Waiter<Request, Answer>[] {
    const { size, keyOf } = this.#options;
    const batch = new Map<unknown, Waiter<Request, Answer>>();
    for (const waiter of this.#queue) {
      const key = keyOf?.(waiter.request) ?? waiter;
      if (batch.has(key)) continue;
      this.#queue.delete(waiter);
      if (batch.set(key, waiter).size === size) break;
    }
    return [...batch.values()];
  }

  async #send(batch: readonly Waiter<Request, Answer>[]): Promise<void> {
    this.#running += 1;
    try {
      const answers = await this.#options.send(batch.map(({ request }) => request));
      for (const [at, { resolve }] of batch.entries()) resolve(answers[at] as Answer);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    this.#running -= 1;
    this.#schedule();
  }
}
