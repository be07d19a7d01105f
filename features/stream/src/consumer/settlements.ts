/**
 * Sends a consumer's decisions (acks, retries and dead letters) to the event system, and tracks them until they are
 * confirmed. To "bury" an event is to write its dead letter and then acknowledge it.
 */
import { ClusterError, messageOf, retry, untilAborted, type Clock, type SpacedWarnings } from '@muster/base';
import type { Delivery, Subscription } from '../events.ts';
import { endsWithin, Pending } from '../stopping.ts';
import type { ReceivedMetrics } from '../topic-metrics.ts';
import { warn } from '../warning.ts';
import { Acknowledgements } from './acknowledgements.ts';
import { deadLetterTopic, type DeadLetters } from './dead-letters.ts';
import type { Arrival, StreamEvent } from './stream-event.ts';

export interface SettlementsOptions {
  readonly topic: string;
  readonly subscription: Subscription;
  readonly deadLetters: DeadLetters | undefined;
  readonly metrics: ReceivedMetrics;
  readonly clock: Clock;
  readonly warn: SpacedWarnings;
  /** No reader needs these messages any more. */
  over(deliveries: readonly Delivery[]): void;
  /** Called when a dead letter has been written. */
  buried(): void;
  /** A failure for which no caller waits. */
  fail(error: unknown): void;
}

/** Milliseconds for which the caller waits for a dead letter. */
const deadLetterTimeout = 5_000;
/** Milliseconds for which `close` waits for decisions, which are repeated for as long as a server is away. */
const closeTimeout = 10_000;

/**
 * Sends a consumer's acks, retries and dead letters to the event system. Each call resolves when the event system has confirmed
 * it, or at `close` at the latest.
 */
export class Settlements {
  readonly #options: SettlementsOptions;
  readonly #acknowledgements: Acknowledgements;
  readonly #pending = new Pending();
  readonly #stop = new AbortController();
  /** Events whose dead letter is being tried again. */
  #unburied = 0;
  /** Events whose dead letter is being written, on the first try or a later one. */
  #burying = 0;
  #isClosed = false;
  #hasDropped = false;

  constructor(options: SettlementsOptions) {
    const { subscription, over } = options;
    this.#options = options;
    this.#acknowledgements = new Acknowledgements(async (deliveries) => {
      const acknowledging = subscription.acknowledge?.(deliveries);
      if (acknowledging) over(await this.#untilClosed(acknowledging));
    });
  }

  /** It is too late for further decisions. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isBurying(): boolean {
    return this.#burying > 0;
  }

  /** Makes `close` wait for work that leads to decisions. */
  expect(work: Promise<unknown>): void {
    void this.#pending.add(work);
  }

  /** A message is acknowledged with the last of its events. Those of a batch share the promise. */
  acknowledge(arrival: Pick<Arrival, 'delivery' | 'left'>): Promise<void> {
    arrival.left -= 1;
    return arrival.left === 0 ? this.#pending.add(this.#acknowledgements.add(arrival.delivery)) : nothing;
  }

  /** Makes any other call to the event system, and lets `close` wait for it. */
  async tell(call: () => Promise<void> | undefined): Promise<void> {
    this.#stop.signal.throwIfAborted();
    await this.#pending.add(this.#untilClosed(call() ?? nothing));
  }

  /** Writes the event's dead letter, and acknowledges the event. Calls `made` when the letter is stored. */
  bury(event: StreamEvent<unknown>, error: unknown, attempts: number, made?: () => void): Promise<void> {
    const reason = messageOf(error); // Now, since its owner may change it.
    return this.#bury(event.arrival, reason, (letters) =>
      letters.add(event, reason, attempts, this.#stop.signal).then(made),
    );
  }

  /** For a message that is no event. */
  buryForeign(delivery: Delivery, error: unknown): Promise<void> {
    return this.#bury({ delivery, left: 1 }, messageOf(error), (letters) =>
      letters.addForeign(delivery, error, this.#stop.signal),
    );
  }

  /** Waits up to 10 s for what is under way. */
  async close(): Promise<void> {
    const { topic, clock, subscription } = this.#options;
    const settle = async (): Promise<void> => {
      await this.#pending.settled();
      this.#isClosed = true;
      await this.#pending.settled(); // One may have come in between.
    };
    const isDone = await endsWithin(settle(), closeTimeout, clock);
    this.#isClosed = true;
    const fate = subscription.acknowledge ? 'will come again' : 'are lost';
    if (!isDone || this.#unburied > 0)
      warn(`A consumer of "${topic}" has closed before all its decisions were stored. Those events ${fate}.`);
    const text = `The consumer of "${topic}" was closed before this decision was stored. Its group gets the event again.`;
    this.#stop.abort(new ClusterError('unavailable', text, { detail: topic }));
  }

  /**
   * The event is acknowledged only when its dead letter is complete. If that fails or takes long, the caller goes on with other events,
   * and the letter is tried again until the consumer closes. A refusal of the settings stops the consumer.
   */
  async #bury(
    arrival: Pick<Arrival, 'delivery' | 'left'>,
    reason: string,
    add: (to: DeadLetters) => Promise<void>,
  ): Promise<void> {
    const { topic, deadLetters, metrics, clock, fail, buried } = this.#options;
    const attempt = async (): Promise<{ readonly acknowledged: Promise<void> }> => {
      if (deadLetters && (await this.#untilClosed(deadLetters.areWanted()))) {
        await this.#untilClosed(add(deadLetters));
        this.#options.warn(
          `Events of "${topic}" have failed for good, and are in "${deadLetterTopic(topic)}"`,
          reason.slice(0, 1_000),
        );
      } else this.#dropping();
      metrics.dead.add();
      this.#burying -= 1;
      buried();
      return { acknowledged: this.acknowledge(arrival) };
    };
    this.#burying += 1;
    const first = this.#pending.add(attempt());
    if (await endsWithin(first, deadLetterTimeout, clock).catch(() => false)) return (await first).acknowledged;
    this.#stop.signal.throwIfAborted();
    first
      .catch((error: unknown) => this.#repeat(attempt, error))
      .then(({ acknowledged }) => acknowledged)
      .catch((error: unknown) => this.#stop.signal.aborted || fail(error));
  }

  #dropping(): void {
    if (!this.#hasDropped)
      warn(
        `Events of "${this.#options.topic}" that fail for good are dropped by this consumer: give it "deadLetters".`,
      );
    this.#hasDropped = true;
  }

  async #repeat<T>(attempt: () => Promise<T>, error: unknown): Promise<T> {
    const { topic, clock } = this.#options;
    const { signal } = this.#stop;
    signal.throwIfAborted();
    if (this.#unburied === 0)
      warn(`An event stays in "${topic}" until its dead letter can be made. That has failed: ${messageOf(error)}`);
    this.#unburied += 1;
    const again = (count: number): Promise<T> => (count === 0 ? Promise.reject(error) : this.#pending.add(attempt()));
    const backoff = { first: 200, max: 30_000 };
    return retry(again, { clock, signal, backoff, isTemporary: mayPass, holdsProcess: true }).finally(
      () => (this.#unburied -= 1),
    );
  }

  #untilClosed<T>(work: Promise<T>): Promise<T> {
    return untilAborted(work, this.#stop.signal);
  }
}

/** Whether to retry. Rejected settings, such as those of a server that may lose data, would be retried for ever. */
function mayPass(error: unknown): boolean {
  return !(error instanceof ClusterError && error.code === 'bad_options');
}

const nothing: Promise<void> = Promise.resolve();
