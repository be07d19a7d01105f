// The queue in which a channel's outgoing body messages wait, so that large messages do not delay small ones.
import { ShortLivedMap } from '@muster/base';
import { Queue } from './queue.ts';

/** An item in a fair queue. It belongs to one flow. */
export interface FlowItem<T> {
  /** The key of its flow. */
  readonly flow: number;
  /** In bytes. */
  readonly size: number;
  /** The entry behind it, in the same flow. */
  next: T | undefined;
}

/** Entries that must stay in order, such as the messages of one stream. */
interface Flow<T> {
  readonly key: number;
  first: T | undefined;
  last: T | undefined;
  /** Bytes that it may send before the next flow is served. */
  credit: number;
}

/** The rules of the schedule. They are in one object, so that test builds can break them. */
export const fairness = {
  /** Whether a flow that had nothing to send goes before those that had. */
  favoursFresh: true,
  /** The flow of a key. */
  flowOf: (key: number): number => key,
};

/**
 * Schedules outgoing messages fairly among flows, with a quantum of bytes for each. Within a flow, the order stays. A new flow is
 * served before older flows, so a small message never waits for large ones, however many there are (deficit round robin with two
 * lists, as in RFC 8290).
 *
 * Messages that arrive while no flow waits share one quantum before the flows, in order of arrival. So the many small replies of
 * a fast link need no flow each.
 */
export class FairQueue<T extends FlowItem<T>> {
  /** The quantum: bytes that each flow may send in one round. */
  quantum: number;
  readonly #flows: ShortLivedMap<number, Flow<T>> = new ShortLivedMap();
  readonly #fresh: Queue<Flow<T>> = new Queue();
  readonly #busy: Queue<Flow<T>> = new Queue();
  /** The shared turn. Its credit is spent when entries arrive. */
  readonly #shared: Flow<T>;

  constructor(quantum: number) {
    this.quantum = quantum;
    this.#shared = { key: 0, first: undefined, last: undefined, credit: quantum };
  }

  push(entry: T): void {
    const shared = this.#shared;
    if (shared.first === undefined) shared.credit = this.quantum;
    if (this.#flows.size === 0 && entry.size <= shared.credit) {
      shared.credit -= entry.size;
      return append(shared, entry);
    }
    const key = fairness.flowOf(entry.flow);
    append(this.#flows.get(key) ?? this.#open(key), entry);
  }

  /** The entry whose turn it is. */
  peek(): T | undefined {
    if (this.#shared.first !== undefined) return this.#shared.first;
    for (;;) {
      const list = this.#fresh.length > 0 ? this.#fresh : this.#busy;
      const flow = list.peek();
      if (flow === undefined) return undefined;
      if (flow.first !== undefined && flow.credit > 0) return flow.first;
      list.drop();
      if (flow.first !== undefined) flow.credit += this.quantum;
      else if (list === this.#busy || this.#busy.length === 0) {
        this.#flows.delete(flow.key);
        continue;
      }
      // A flow without entries stays for one round. Otherwise it would be fresh with each of its entries.
      this.#busy.push(flow);
    }
  }

  /** Records that this many bytes of a flow's first entry were sent. */
  spend(entry: T, bytes: number): void {
    const flow = this.#flowOf(entry);
    if (flow !== undefined && flow !== this.#shared) flow.credit -= bytes;
  }

  /** Removes the first entry of a flow. */
  drop(entry: T): void {
    const flow = this.#flowOf(entry);
    if (flow === undefined) return;
    flow.first = entry.next;
    if (flow.first === undefined) flow.last = undefined;
  }

  /** Removes the entries of the flow that match. */
  remove(key: number, matches: (entry: T) => boolean): T[] {
    const isMeant = (entry: T): boolean => entry.flow === key && matches(entry);
    const flow = this.#flows.get(fairness.flowOf(key));
    return [...takeOut(this.#shared, isMeant), ...(flow === undefined ? [] : takeOut(flow, isMeant))];
  }

  #flowOf(first: T): Flow<T> | undefined {
    return first === this.#shared.first ? this.#shared : this.#flows.get(fairness.flowOf(first.flow));
  }

  #open(key: number): Flow<T> {
    const flow = { key, first: undefined, last: undefined, credit: this.quantum };
    this.#flows.set(key, flow);
    (fairness.favoursFresh ? this.#fresh : this.#busy).push(flow);
    return flow;
  }
}

function append<T extends FlowItem<T>>(flow: Flow<T>, entry: T): void {
  if (flow.last === undefined) flow.first = entry;
  else flow.last.next = entry;
  flow.last = entry;
}

/** Removes and returns the entries that match. */
function takeOut<T extends FlowItem<T>>(flow: Flow<T>, matches: (entry: T) => boolean): T[] {
  const removed: T[] = [];
  let entry = flow.first;
  flow.first = flow.last = undefined;
  while (entry !== undefined) {
    const { next } = entry;
    entry.next = undefined;
    if (matches(entry)) removed.push(entry);
    else append(flow, entry);
    entry = next;
  }
  return removed;
}
