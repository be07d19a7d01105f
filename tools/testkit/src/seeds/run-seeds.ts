// Runs many seeds of the simulation in worker threads.
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { SeedRequest, SeedReport } from './run-seed.ts';
import { runSeed } from './run-seed.ts';

/** Size of the young generation in MiB. Almost no object survives its tick, so a large one saves the garbage collector work. */
const maxYoungGenerationSizeMb = 192;

/** Threads that run seeds. They are reused, because warm code is several times as fast. */
export class SeedThreads implements AsyncDisposable {
  readonly #workers: readonly Worker[];

  /** 0: everything runs in this thread. */
  constructor(count: number) {
    const made = (): Worker =>
      new Worker(new URL('./thread.js', import.meta.url), { resourceLimits: { maxYoungGenerationSizeMb } });
    this.#workers = Array.from({ length: count }, made);
  }

  /** Yields each report when it is ready. If the loop is left early, this waits for the started runs. */
  async *run(orders: Iterable<SeedRequest>): AsyncGenerator<SeedReport, void, undefined> {
    if (this.#workers.length === 0) for (const order of orders) yield runSeed(order);
    const queue = orders[Symbol.iterator]();
    const pending = new Map<Worker, Promise<readonly [Worker, SeedReport]>>();
    const give = (worker: Worker): void => {
      const next = queue.next();
      if (next.done === true) return void pending.delete(worker);
      const answer = once(worker, 'message').then(([report]) => [worker, report as SeedReport] as const);
      worker.postMessage(next.value);
      pending.set(worker, answer);
    };
    try {
      for (const worker of this.#workers) give(worker);
      while (pending.size > 0) {
        const [worker, report] = await Promise.race(pending.values());
        give(worker);
        yield report;
      }
    } finally {
      await Promise.all(pending.values());
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.terminate()));
  }
}

/** Runs seeds in this number of threads, and yields each report when it is ready. 0: in this thread. */
export async function* runSeeds(
  orders: Iterable<SeedRequest>,
  threads: number,
): AsyncGenerator<SeedReport, void, undefined> {
  await using all = new SeedThreads(threads);
  yield* all.run(orders);
}
