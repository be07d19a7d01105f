import type { Clock, Timer } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { Executors } from '../../contract/executor.ts';

/** A node without a working executor fails after this time, in ms. */
export const hopelessFor = 60_000;

/** Time between two checks, in ms. */
const interval = 5_000;

/** Detects a pool that permanently cannot start executors. */
export class PoolWatch {
  /** Rejects when the pool has failed. Never resolves. */
  readonly lost: Promise<never>;
  readonly #clock: Clock;
  readonly #executors: Executors;
  #since: number | undefined;
  #timer: Timer | undefined;

  constructor(clock: Clock, executors: Executors) {
    this.#clock = clock;
    this.#executors = executors;
    this.lost = new Promise((_resolve, reject) => this.#schedule(reject));
    this.lost.catch(() => undefined); // After `end`, nobody handles the rejection.
  }

  end(): void {
    this.#timer?.cancel();
  }

  #schedule(reject: (error: Error) => void): void {
    this.#timer = this.#clock.after(interval, () => {
      const error = this.#check();
      if (error === undefined) this.#schedule(reject);
      else reject(error);
    });
  }

  #check(): ClusterError | undefined {
    const { trouble } = this.#executors;
    const now = this.#clock.now();
    this.#since = trouble === undefined ? undefined : (this.#since ?? now);
    if (trouble === undefined || this.#since === undefined || now - this.#since < hopelessFor) return undefined;
    return new ClusterError('unavailable', `For ${hopelessFor / 1_000} s: ${trouble}`);
  }
}
