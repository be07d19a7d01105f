import type { StoredMessage } from './group.ts';
import type { Message } from '../events.ts';
import { Group } from './group.ts';

/**
 * The messages of one topic, its groups and its producers. Decides everything and waits for nothing: `MemoryEvents` does. An entry is
 * deleted when every group that existed when it was accepted has acknowledged it.
 */
export class Topic {
  readonly groups: Map<string, Group> = new Map();
  /** Room for so many entries. */
  behind = 10_000;
  readonly #entries = new Map<number, StoredMessage>();
  /** Registered producers; true: it has ended the topic. */
  readonly #producers = new Map<string, boolean>();
  /** The number of the last message of each producer. */
  readonly #last = new Map<string, number>();
  #end = 0;

  get size(): number {
    return this.#entries.size;
  }

  /** All registered producers have ended it. */
  get isOver(): boolean {
    return this.#producers.size > 0 && [...this.#producers.values()].every(Boolean);
  }

  /** A topic that was over begins anew. */
  register(producer: string): void {
    if (this.isOver) this.#producers.clear();
    this.#producers.set(producer, false);
  }

  end(producer: string): void {
    this.#producers.set(producer, true);
    this.#last.delete(producer);
  }

  /** Stores a message if somebody is to read it. @returns whether that is so */
  accept({ bytes, number, hasObject }: Message, producer: string, time: number): boolean {
    if (number <= (this.#last.get(producer) ?? 0)) return true;
    this.#last.set(producer, number);
    this.#end += 1;
    const readers = this.groups.size;
    if (readers === 0) return false;
    const at = this.#end;
    this.#entries.set(at, { at, bytes, hasObject, time, readers, position: `${at}`, attempt: 1 });
    return true;
  }

  /** The position before the first entry that `fits`. */
  before(fits: (entry: StoredMessage) => boolean): number {
    for (const entry of this.#entries.values()) if (fits(entry)) return entry.at - 1;
    return this.#end;
  }

  /** Adds a group that reads what follows `cursor`; what is accepted from now on waits for it. */
  join(name: string, cursor: number = this.#end): Group {
    const group = new Group(cursor, this.#end);
    this.groups.set(name, group);
    return group;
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

  /** One reader less. @returns the entry if it was the last one and an object is to be removed */
  release(group: Group, at: number): StoredMessage | undefined {
    const entry = this.#entries.get(at);
    if (entry === undefined || at <= group.since) return undefined;
    entry.readers -= 1;
    if (entry.readers > 0) return undefined;
    this.#entries.delete(at);
    return entry.hasObject ? entry : undefined;
  }

  /** Forgets a group, and releases all that it has not acknowledged. */
  leave(name: string): StoredMessage[] {
    const group = this.groups.get(name);
    if (group === undefined) return [];
    this.groups.delete(name);
    const unread = [...this.#entries.keys()].filter((at) => at > group.cursor || group.has(at));
    return unread.flatMap((at) => this.release(group, at) ?? []);
  }

  /** Entries that a group has not acknowledged. */
  behindOf(group: Group): number {
    let count = group.size;
    for (const at of this.#entries.keys()) if (at > group.cursor) count += 1;
    return count;
  }
}
