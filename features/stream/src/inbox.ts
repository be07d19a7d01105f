/** The `Subscription` of the event systems that only broadcast: a bounded buffer between the broker and a consumer. */
import { ClusterError } from '@muster/base';
import { brokerClosed } from './brokers.ts';
import type { Delivery, Subscription } from './events.ts';
import { countIn } from './frame.ts';
import { isRetryable } from './pause.ts';

/** Bytes that wait for a slow consumer, at most. */
const room = 64 * 2 ** 20;
/** Calls of `wasCutOff` between two pings, and within which the broker must answer. */
const pingEvery = 5;

/**
 * Buffers the messages that an event system pushes until they are read. A consumer that is too slow loses the subscription and
 * gets an error, because dropping single messages would go unnoticed.
 */
export class Inbox implements Subscription {
  readonly #end: () => Promise<void>;
  readonly #ping: (() => Promise<unknown>) | undefined;
  #waiting: Delivery[] = [];
  #bytes = 0;
  /** Caches the number of events in each message, for `unread`. */
  readonly #counts = new WeakMap<Delivery, number>();
  #wake: (() => void) | undefined;
  #isClosed = false;
  #isFull = false;
  #failure: Error | undefined;
  #interruption: Error | undefined;
  #isCutOff = false;
  #wasCutOff = false;
  #cutOffChecks = 0;
  #isPinging = false;

  /** `end` stops the event system from sending more. `ping` resolves when the broker has answered. */
  constructor(end: () => Promise<void>, ping?: () => Promise<unknown>) {
    this.#end = end;
    this.#ping = ping;
  }

  add(bytes: Uint8Array): void {
    if (this.#isClosed || this.#isFull) return;
    this.#bytes += bytes.length;
    this.#isFull = this.#bytes > room;
    this.#waiting.push({ bytes, position: '', attempt: 1 });
    this.#wake?.();
  }

  /** Nothing more will come: the reader gets this error after what has arrived. */
  fail(error: Error): void {
    this.#failure = error;
    this.#wake?.();
  }

  /** The broker is away, or back. */
  cutOff(is: boolean): void {
    this.#isCutOff = is;
    this.#wasCutOff ||= is;
  }

  wasCutOff(): boolean {
    if ((this.#cutOffChecks += 1) % pingEvery === 0) void this.#pingBroker();
    const was = this.#wasCutOff;
    this.#wasCutOff = this.#isCutOff;
    return was;
  }

  /**
   * Pings the broker. A connection to a frozen broker stays open, and its `timeout` may exceed the silence after which
   * a producer counts as dead.
   */
  async #pingBroker(): Promise<void> {
    if (this.#isPinging) return void (this.#wasCutOff = true);
    this.#isPinging = true;
    await this.#ping?.().catch((error: unknown) => (this.#wasCutOff ||= isRetryable(error)));
    this.#isPinging = false;
  }

  async read(max: number): Promise<readonly Delivery[] | undefined> {
    while (this.#waiting.length === 0 && !this.#isClosed && !this.#isFull && !this.#failure)
      await new Promise<void>((resolve) => (this.#wake = resolve));
    if (this.#interruption) throw this.#interruption;
    if (this.#isClosed) return undefined;
    if (this.#waiting.length === 0) {
      if (this.#failure) throw this.#failure;
      const text = `More than ${room} bytes of events have waited for this consumer, and later ones are lost: subscribe again, or use an event system that stores events.`;
      throw new ClusterError('limit', text, { detail: 'inbox' });
    }
    const found = this.#waiting.slice(0, max);
    this.#waiting = this.#waiting.slice(found.length);
    for (const { bytes } of found) this.#bytes -= bytes.length;
    return found;
  }

  unread(): number {
    for (const one of this.#waiting) if (!this.#counts.has(one)) this.#counts.set(one, countIn(one.bytes));
    return this.#waiting.reduce((sum, one) => sum + (this.#counts.get(one) ?? 0), 0);
  }

  /** Closes it because the event system `name` closes, which must not look like the end of the topic. */
  async interrupt(name: string): Promise<void> {
    if (!this.#isClosed) this.#interruption = brokerClosed(name);
    await this.close();
  }

  async close(): Promise<readonly Delivery[]> {
    if (this.#isClosed) return [];
    this.#isClosed = true;
    this.#wake?.();
    await this.#end();
    return [];
  }
}
