// The outbox of a durable actor: the messages of `ctx.send` that have not been delivered yet. It is rebuilt from the
// changes in the actor's log.

import type { Carrier } from '@muster/base';
import type { Delivery } from '@muster/rexi';

/** The arguments of `ctx.send`. */
export interface Outgoing {
  /** `kind/key`. */
  readonly to: string;
  readonly handler: string;
  /** The packed arguments. */
  readonly message: Uint8Array;
  /** The span that has sent it. */
  readonly carrier?: Carrier;
}

type Numbered = Outgoing & { readonly number: number };

/** Commits the messages before it. So any number of messages is saved with one list of events, or not at all. */
interface Commit {
  readonly from: string;
  /** The highest number so far. */
  readonly last: number;
  readonly at: number;
  /** The committed messages are a full copy of the outbox, and replace all earlier ones. */
  readonly isWhole?: true;
}

/** The state of the delivery to one receiver. */
interface Progress {
  readonly to: string;
  readonly dueAt: number;
  /** How often the delivery of the first message has begun. */
  readonly attempts: number;
  readonly done?: number;
  readonly why?: string | undefined;
}

export type OutboxChange = Numbered | Commit | Progress;

/** The limits of an outbox. All waiting messages are in the node's memory, and are written again with each snapshot. */
const [maxMessages, maxBytes] = [100_000, 64 * 1024 * 1024];
/** A delivery ends with the message that reaches one of these limits. */
const [deliveryMessages, deliveryBytes] = [256, 64 * 1024];

/**
 * Holds the messages that an actor has sent until they have taken effect. Each receiver has its own queue, so that none
 * blocks another.
 */
export class Outbox {
  size = 0;
  #bytes = 0;
  #commit: Commit | undefined;
  #staged: Numbered[] = [];
  readonly #queues: Map<string, { progress: Progress; readonly messages: Numbered[] }> = new Map();

  apply(change: OutboxChange): void {
    if ('number' in change) this.#staged.push(change);
    else if ('last' in change) this.#add(change);
    else this.#advance(change);
  }

  /** Called if an activation has ended before its commit. */
  dropStaged(): void {
    this.#staged = [];
  }

  /** Why these messages do not fit. Undefined: they do. */
  refusalOf(sent: readonly Outgoing[]): string | undefined {
    if (this.size + sent.length <= maxMessages && this.#bytes + bytesOf(sent) <= maxBytes) return undefined;
    return `more than ${maxMessages} messages or ${maxBytes} bytes would wait for their receivers (see muster actors show)`;
  }

  /** The changes that add messages. Numbers follow the clock, so that a sender from a backup repeats none, which receivers would ignore. */
  adding(sent: readonly Outgoing[], at: number, newName: () => string): OutboxChange[] {
    const { from = newName(), last = 0 } = this.#commit ?? {};
    const first = Math.max(last + 1, at * 1_000);
    return [...sent.map((each, n) => ({ ...each, number: first + n })), { from, last: first + sent.length - 1, at }];
  }

  /** The changes that rebuild this outbox. */
  get changes(): OutboxChange[] {
    if (this.#commit === undefined) return [];
    const lines = [...this.#queues.values()];
    const commit = { ...this.#commit, isWhole: true } as const;
    return [...lines.flatMap(({ messages }) => messages), commit, ...lines.map(({ progress }) => progress)];
  }

  /** The queue that is due first. */
  get first(): Progress | undefined {
    let first: Progress | undefined;
    for (const { progress } of this.#queues.values()) if (progress.dueAt < (first?.dueAt ?? Infinity)) first = progress;
    return first;
  }

  /** The progress of the queue to a receiver, and its next number. Undefined: no message of this delivery waits. */
  lineOf({ from, to }: Pick<Delivery, 'from' | 'to'>): (Progress & { readonly next: number }) | undefined {
    const line = from === this.#commit?.from ? this.#queues.get(to) : undefined;
    return line && { ...line.progress, next: line.messages[0]?.number ?? 0 };
  }

  messageTo(to: string, number: number): Outgoing | undefined {
    return this.#queues.get(to)?.messages.find((message) => message.number === number);
  }

  deliveryTo(to: string): Delivery {
    const messages: Delivery['messages'][number][] = [];
    let bytes = 0;
    for (const { number, handler, message, carrier } of this.#queues.get(to)?.messages ?? []) {
      bytes += handler.length + message.length + (carrier?.baggage?.length ?? 0);
      if (
        messages.push({ number, handler, message, ...(carrier && { carrier }) }) === deliveryMessages ||
        bytes >= deliveryBytes
      )
        break;
    }
    return { from: this.#commit?.from ?? '', to, messages, keepsFailed: true };
  }

  #add(commit: Commit): void {
    this.#commit = commit;
    if (commit.isWhole) {
      this.#queues.clear();
      this.size = this.#bytes = 0;
    }
    this.size += this.#staged.length;
    this.#bytes += bytesOf(this.#staged);
    for (const message of this.#staged.splice(0)) {
      const { to } = message;
      const line = this.#queues.get(to) ?? { progress: { to, dueAt: commit.at, attempts: 0 }, messages: [] };
      line.messages.push(message);
      this.#queues.set(to, line);
    }
  }

  #advance(progress: Progress): void {
    const { to, done = 0 } = progress;
    const line = this.#queues.get(to);
    if (line === undefined) return;
    const next = line.messages.findIndex(({ number }) => number > done);
    const delivered = line.messages.splice(0, next < 0 ? Infinity : next);
    this.size -= delivered.length;
    this.#bytes -= bytesOf(delivered);
    line.progress = progress;
    if (next < 0) this.#queues.delete(to);
  }
}

function bytesOf(messages: readonly Outgoing[]): number {
  return messages.reduce((sum, { message, carrier }) => sum + message.length + (carrier?.baggage?.length ?? 0), 0);
}
