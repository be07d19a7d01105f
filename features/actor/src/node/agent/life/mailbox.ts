import type { Overflow } from '@muster/worker/extension';

/** The properties of a message that a mailbox needs. */
export interface Envelope {
  /** Whether it may run at the same time as others. */
  readonly concurrent: boolean;
  /** A concurrent stream. It may last for ever, so no message waits for it to end. */
  readonly isListener?: boolean;
}

/** The bounded queue of an actor's waiting messages, in order of arrival. */
export class Mailbox<M extends Envelope> {
  #size: number;
  #overflow: Overflow;
  readonly #waiting: Set<M> = new Set();
  /** Number of waiting concurrent messages, to avoid unnecessary searches. */
  #concurrent = 0;

  constructor(size: number, overflow: Overflow) {
    this.#size = size;
    this.#overflow = overflow;
  }

  /** Changes the limits. Waiting messages stay. */
  resize(size: number, overflow: Overflow): void {
    this.#size = size;
    this.#overflow = overflow;
  }

  get length(): number {
    return this.#waiting.size;
  }

  /** Adds a message. Returns the one that has to go, if the mailbox is full. */
  put(message: M): M | undefined {
    const isFull = this.#waiting.size >= this.#size && this.#overflow !== 'wait';
    if (isFull && this.#overflow === 'reject') return message;
    const [oldest] = this.#waiting;
    if (isFull) this.remove(oldest as M);
    this.#waiting.add(message);
    if (message.concurrent) this.#concurrent += 1;
    return isFull ? oldest : undefined;
  }

  /** Removes the first message of this kind. */
  take(concurrent: boolean): M | undefined {
    const count = concurrent ? this.#concurrent : this.#waiting.size - this.#concurrent;
    if (count === 0) return undefined;
    for (const message of this.#waiting) {
      if (message.concurrent !== concurrent) continue;
      this.remove(message);
      return message;
    }
    return undefined;
  }

  /** Returns whether it was waiting. */
  remove(message: M): boolean {
    const was = this.#waiting.delete(message);
    if (was && message.concurrent) this.#concurrent -= 1;
    return was;
  }

  /** Removes all messages. */
  empty(): M[] {
    const all = [...this.#waiting];
    this.#waiting.clear();
    this.#concurrent = 0;
    return all;
  }
}
