/** Lets a producer remove the stored values of expired events, while its topic has no consumer to do that. */
import { ClusterError, type Clock, type Timer } from '@muster/base';
import type { Store } from '@muster/store';
import type { Delivery, DurablePublisher } from '../events.ts';
import { keysIn } from '../frame.ts';

/** Milliseconds between two passes. */
const interval = 2_000;
/** Values that are removed side by side. */
const chunk = 256;

interface ExpiredValuesOptions {
  readonly publisher: DurablePublisher;
  readonly topic: string;
  readonly store: Store;
  readonly clock: Clock;
}

/**
 * Removes the stored values of events whose `keep` is over, while the topic has no consumer to do it. The broker remembers each one
 * until it is gone, so a later pass or a consumer removes those for which this fails.
 */
export class ExpiredValues {
  readonly #options: ExpiredValuesOptions;
  #timer: Timer | undefined;
  #passes: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(options: ExpiredValuesOptions) {
    this.#options = options;
  }

  /** Begins the passes in the background. */
  start(): void {
    if (this.#isStopped) return;
    this.#timer = this.#options.clock.after(interval, () => void this.pass().then(() => this.start()));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Removes what has expired by now. Never rejects. */
  pass(): Promise<void> {
    const failed = (error: unknown): void => {
      if (error instanceof ClusterError && error.code === 'closed') this.stop();
    };
    return (this.#passes = this.#passes.then(() => this.#removeAll()).catch(failed));
  }

  async #removeAll(): Promise<void> {
    const { publisher, topic, store } = this.#options;
    const remove = async (message: Delivery): Promise<Delivery> => {
      await Promise.all(keysIn(message.bytes).map((key) => store.ref(key).drop()));
      return message;
    };
    const expired = (await publisher.expired?.(topic)) ?? [];
    for (let at = 0; at < expired.length; at += chunk) {
      const ends = await Promise.allSettled(expired.slice(at, at + chunk).map(remove));
      const removed = ends.flatMap((end) => (end.status === 'fulfilled' ? [end.value] : []));
      if (removed.length > 0) await publisher.removed?.(topic, removed);
    }
  }
}
