// Batches a stream consumer's acknowledgements to its event system.
import type { Delivery } from '../events.ts';

/** Deliveries that are acknowledged together. */
interface Batch {
  readonly deliveries: Delivery[];
  readonly done: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Acknowledges deliveries in batches: those that arrive while one batch is in flight go into the next. */
export class Acknowledgements {
  readonly #acknowledge: (deliveries: readonly Delivery[]) => Promise<void>;
  #next: Batch | undefined;
  #isRunning = false;

  constructor(acknowledge: (deliveries: readonly Delivery[]) => Promise<void>) {
    this.#acknowledge = acknowledge;
  }

  /** Resolves when the event system knows. All deliveries of a batch share the promise. */
  add(delivery: Delivery): Promise<void> {
    this.#next ??= newBatch();
    this.#next.deliveries.push(delivery);
    if (!this.#isRunning) void this.#run();
    return this.#next.done;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // Wait a microtask, so that the deliveries of one tick share a batch.
    await Promise.resolve();
    while (this.#next) {
      const { deliveries, resolve, reject } = this.#next;
      this.#next = undefined;
      try {
        await this.#acknowledge(deliveries);
        resolve();
      } catch (error) {
        reject(error);
      }
    }
    this.#isRunning = false;
  }
}

function newBatch(): Batch {
  let settle: Pick<Batch, 'resolve' | 'reject'> | undefined;
  const done = new Promise<void>((resolve, reject) => (settle = { resolve, reject }));
  return { deliveries: [], done, ...(settle as unknown as Pick<Batch, 'resolve' | 'reject'>) };
}
