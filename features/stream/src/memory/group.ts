/**
 * The state of one consumer group of `MemoryEvents`: its read position, and the messages that it holds or must get
 * again.
 */
import type { Delivery } from '../events.ts';

/** An entry that was handed back. */
interface Again {
  readonly entry: StoredMessage;
  /** Not before that time. */
  readonly due: number;
}

/** A stored message. */
export interface StoredMessage extends Delivery {
  readonly at: number;
  readonly hasObject: boolean;
  /** Milliseconds on the clock at which it was accepted. */
  readonly time: number;
  /** When it was accepted, on the monotonic clock. */
  readonly came: number;
}

/** A consumer group in memory: its read position and its unacknowledged messages. */
export class Group {
  /** The last position that it was given. */
  cursor: number;
  /** The number of its open readers. */
  readers = 0;
  /** By position: the reader that holds it. */
  readonly #taken = new Map<number, { readonly entry: StoredMessage; readonly by: object }>();
  readonly #again = new Map<number, Again>();

  constructor(cursor: number) {
    this.cursor = cursor;
  }

  /** Entries that it was given and has not acknowledged. */
  get size(): number {
    return this.#taken.size + this.#again.size;
  }

  needs(at: number): boolean {
    return at > this.cursor || this.#taken.has(at) || this.#again.has(at);
  }

  take(entry: StoredMessage, by: object): StoredMessage {
    this.#taken.set(entry.at, { entry, by });
    return entry;
  }

  /** Whether the group had not acknowledged it yet. */
  acknowledge(at: number): boolean {
    return this.#taken.delete(at) || this.#again.delete(at);
  }

  /** Takes an entry back from the reader that has it, until `due`. */
  handBack(at: number, by: object, due: number, attempts: 0 | 1): void {
    const taken = this.#taken.get(at);
    if (taken?.by === by) this.#giveBack({ ...taken.entry, attempt: taken.entry.attempt + attempts }, due);
  }

  /** Hands back all that a reader has, for others in the group. That was no attempt. */
  leave(by: object, now: number): void {
    for (const taken of this.#taken.values()) if (taken.by === by) this.#giveBack(taken.entry, now);
  }

  /** The first of the entries that are due again. */
  due(now: number): StoredMessage | undefined {
    let first: StoredMessage | undefined;
    for (const { entry, due } of this.#again.values())
      if (due <= now && entry.at < (first?.at ?? Infinity)) first = entry;
    if (first) this.#again.delete(first.at);
    return first;
  }

  /** Milliseconds until the next entry is due. */
  waits(now: number): number | undefined {
    if (this.#again.size === 0) return undefined;
    let first = Infinity;
    for (const { due } of this.#again.values()) first = Math.min(first, due);
    return Math.max(0, first - now);
  }

  #giveBack(entry: StoredMessage, due: number): void {
    this.#taken.delete(entry.at);
    this.#again.set(entry.at, { entry, due });
  }
}
