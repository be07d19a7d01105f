import type { StoredMessage } from './group.ts';
import { limitsOf, type Keep } from '../brokers.ts';
import type { Delivery, Draft, Message } from '../events.ts';
import { Group } from './group.ts';

/**
 * The messages of one topic, its groups and its producers. It is synchronous; `MemoryEvents` does the waiting. An entry is
 * deleted when no group needs it and its `keep` is over. One that comes while nobody reads waits for the first group.
 */
export class Topic {
  /** A reader without a group has a group under a symbol. */
  readonly groups: Map<string | symbol, Group> = new Map();
  /** The maximum number of entries. */
  behind = 10_000;
  /** Deleted entries whose objects wait for a reader that removes them. */
  readonly spent: Delivery[] = [];
  #keep: Keep = limitsOf();
  readonly #entries = new Map<number, StoredMessage>();
  /** The positions of entries that are stored only because of `keep`. */
  readonly #kept = new Set<number>();
  #keptBytes = 0;
  /** The positions of entries that wait for the first group. */
  readonly #waiting = new Set<number>();
  /** The last position at the time when a group was last removed. */
  #vacated = 0;
  /** The producers that keep the topic open. */
  readonly #producers = new Map<string, { readonly name: string | undefined; hasLeft: boolean }>();
  #wasEnded = false;
  /** The number of the last message of each producer. */
  readonly #last = new Map<string, number>();
  /** By producer and number: the drafts whose messages have not come. */
  readonly #drafts = new Map<string, Map<number, Uint8Array>>();
  #end = 0;

  get isFull(): boolean {
    // A reader without a group frees no entry that waits, so these must not keep new ones from it.
    const waiting = this.groups.size > 0 ? this.#waiting.size : 0;
    return this.#entries.size - this.#kept.size - waiting >= this.behind;
  }

  /** Readers without a group do not count. */
  get hasGroup(): boolean {
    return [...this.groups.keys()].some((name) => typeof name === 'string');
  }

  get keeps(): boolean {
    return this.#keep.ms > 0;
  }

  /** The position after which a new group begins by default. */
  get startOfGroup(): number {
    return this.hasGroup ? this.#end : this.before(({ at }) => at > this.#vacated);
  }

  /** All registered producers, or their successors, have ended it. */
  get isOver(): boolean {
    return this.#wasEnded && this.#producers.size === 0;
  }

  /** It is over, and the group has acknowledged all of it. */
  isOverFor(group: Group): boolean {
    return this.isOver && group.size === 0 && group.cursor >= this.#end;
  }

  /** A topic that was over begins anew. */
  register(producer: string, name: string | undefined): void {
    const [earlier] = this.#producers.has(producer)
      ? []
      : [...this.#producers].filter(([, other]) => other.name === name && (other.hasLeft || name !== undefined));
    if (earlier) this.#producers.delete(earlier[0]);
    this.#producers.set(producer, { name, hasLeft: false });
  }

  end(producer: string): void {
    this.#wasEnded = true;
    this.#producers.delete(producer);
    this.#forget(producer);
  }

  leave(producer: string): void {
    const registered = this.#producers.get(producer);
    if (registered) registered.hasLeft = true;
    this.#forget(producer);
  }

  draft(producer: string, { number, bytes }: Draft): void {
    this.#drafts.set(producer, (this.#drafts.get(producer) ?? new Map()).set(number, bytes));
  }

  #forget(producer: string): void {
    for (const bytes of this.#drafts.get(producer)?.values() ?? [])
      this.spent.push({ bytes, position: '', attempt: 1 });
    this.#drafts.delete(producer);
    this.#last.delete(producer);
  }

  /** Stores a message, unless it has done so before. */
  accept({ bytes, number, hasObject, draft }: Message, producer: string, time: number, came: number): void {
    if (number <= (this.#last.get(producer) ?? 0)) return;
    this.#last.set(producer, number);
    if (draft !== undefined) this.#drafts.get(producer)?.delete(draft);
    const at = (this.#end += 1);
    this.#entries.set(at, { at, bytes, hasObject, time, came, position: `${at}`, attempt: 1 });
    if (this.groups.size === 0 && this.#keep.ms === 0) this.#waiting.add(at);
    this.release(at);
  }

  /** The position before the first entry that `fits`. */
  before(fits: (entry: StoredMessage) => boolean): number {
    for (const entry of this.#entries.values()) if (fits(entry)) return entry.at - 1;
    return this.#end;
  }

  /** Adds a group that reads what follows `cursor`. */
  join(name: string | symbol, cursor: number = this.#end): Group {
    const group = new Group(cursor);
    this.groups.set(name, group);
    if (typeof name === 'string') this.#endWaiting();
    return group;
  }

  /** The limits also hold for the entries that wait for the first group. */
  setKeep(keep: Keep): void {
    this.#keep = keep;
    if (keep.ms > 0) this.#endWaiting();
  }

  /** From now on, an entry stays only for a group that needs it, or for `keep`. */
  #endWaiting(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const at of waiting) {
      const skipped = this.release(at);
      if (skipped) this.spent.push(skipped);
    }
  }

  /** The next entry for a group that it has not had yet. */
  next(group: Group): StoredMessage | undefined {
    while (group.cursor < this.#end) {
      group.cursor += 1;
      const entry = this.#entries.get(group.cursor);
      if (entry) return entry;
    }
    return undefined;
  }

  /** Deletes or keeps an entry unless a group needs it. @returns the entry if its object is to be removed */
  release(at: number): StoredMessage | undefined {
    const entry = this.#entries.get(at);
    if (entry === undefined || this.#kept.has(at) || this.#isNeeded(at)) return undefined;
    if (this.#keep.ms === 0) {
      this.#entries.delete(at);
      return entry.hasObject ? entry : undefined;
    }
    this.#kept.add(at);
    this.#keptBytes += entry.bytes.length;
    return undefined;
  }

  /** Deletes the oldest kept entries that `keep` no longer covers. @returns milliseconds until the next one is too old */
  expire(now: number): number {
    // Even the first entry of a map takes long to find behind many deleted ones.
    if (this.#kept.size === 0) return Infinity;
    const { ms, bytes } = this.#keep;
    for (const entry of this.#entries.values()) {
      if (this.#kept.size === 0) break;
      if (!this.#kept.has(entry.at)) continue;
      if (this.#keptBytes <= bytes && now < entry.came + ms) return entry.came + ms - now;
      this.#kept.delete(entry.at);
      this.#keptBytes -= entry.bytes.length;
      // A later group reads it again, and releases it then.
      if (this.#isNeeded(entry.at)) continue;
      this.#entries.delete(entry.at);
      if (entry.hasObject) this.spent.push(entry);
    }
    return Infinity;
  }

  /** Forgets a group, and releases what only it has needed. */
  remove(name: string | symbol): StoredMessage[] {
    if (this.groups.delete(name) && typeof name === 'string') this.#vacated = this.#end;
    return [...this.#entries.keys()].flatMap((at) => this.release(at) ?? []);
  }

  #isNeeded(at: number): boolean {
    for (const group of this.groups.values()) if (group.needs(at)) return true;
    return this.#waiting.has(at);
  }

  /** Entries that a group has not acknowledged. */
  behindOf(group: Group): number {
    let count = group.size;
    for (const at of this.#entries.keys()) if (at > group.cursor) count += 1;
    return count;
  }
}
