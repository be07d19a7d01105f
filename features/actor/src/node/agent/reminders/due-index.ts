// The index by which a node finds the durable actors that are due (reminder, message or expiry), without reading their
// logs. It holds marks: times from which an actor may have work.

import { backoffDelay } from '@muster/base';
import type { Log } from '@muster/log';
import { LogError } from '@muster/log';
import { KeyedMutex } from '../keyed-mutex.ts';

/** Says that an actor may have something to do from a time on. */
interface Mark {
  /** In ms since the epoch. */
  readonly at: number;
  /** The node that made it. */
  readonly node: string;
}

/** An entry of the index, as JSON. */
interface Change extends Partial<Mark> {
  readonly key?: string;
  /** The id of the new mark. Default: the position of the entry. */
  readonly id?: number;
  /** The ids of marks of the same actor that it replaces. */
  readonly drop?: readonly number[];
  /** The marks up to this position were written again. */
  readonly from?: number;
}

/** Milliseconds for which a due mark is left to the node that made it, where its actor may be running. */
const ownersMs = 3_000;
/** Milliseconds until the next check of whether a due actor still belongs to another copy. */
const othersMs = 500;
/** Milliseconds until `take` returns an actor again although its marks are the same. */
const backoff = { first: 1_000, max: 60_000 };
/** Entries that the index may have beside two for each actor. */
const spareEntries = 128;
/** Marks that are written again at a time. */
const marksPerAppend = 200;

/**
 * An index of the actors of one kind that have a due reminder or may have expired, including those that are not
 * running. It is a log that all nodes of a store append to and read. It may name an actor needlessly, but never too
 * late: an activation drops only marks that it knew before it confirmed that it owns the actor's log, and its own mark
 * replaces them in the same entry.
 */
export class DueIndex {
  readonly #log: Log;
  readonly #node: string;
  readonly #locks: KeyedMutex = new KeyedMutex();
  readonly #marks: Map<string, Map<number, Mark>> = new Map();
  readonly #returned: Map<string, { readonly at: number; readonly until: number; readonly times: number }> = new Map();
  /** How far it was read. Undefined: from the oldest entry on. */
  #position: number | undefined;
  /** The entries up to this position are no longer needed. */
  #from = 0;
  /** No actor is due before this time. */
  nextAt: number = Infinity;

  constructor(log: Log, node: string) {
    this.#log = log;
    this.#node = node;
  }

  /** The ids of an actor's marks, as far as the index was read. */
  idsOf(key: string): number[] {
    return [...(this.#marks.get(key)?.keys() ?? [])];
  }

  /** The actors that have marks, as far as the index was read. */
  get keys(): string[] {
    return [...this.#marks.keys()];
  }

  /** Replaces marks by one at that time, or by none if it is Infinity. Resolves with the id when that is durable. @throws LogError */
  mark(key: string, at: number, drop: readonly number[] = []): Promise<number> {
    return this.#append([{ key, drop, ...(at < Infinity && { at, node: this.#node }) }]);
  }

  /** Reads what has been appended. @throws LogError */
  refresh(): Promise<void> {
    return this.#locks.take('read', () =>
      this.#read().catch((error: unknown) => {
        if (!(error instanceof LogError) || (error.code !== 'trimmed' && error.code !== 'conflict')) throw error;
        this.#marks.clear();
        this.#returned.clear();
        this.#position = undefined;
        return this.#read();
      }),
    );
  }

  /** Keys of actors that are due. Each is left out for a while afterwards, so that one which fails does not hold up the others. */
  take(now: number, max: number, isOwn: (key: string) => boolean = () => true): string[] {
    const keys: string[] = [];
    if (now < this.nextAt) return keys;
    this.nextAt = Infinity;
    for (const [key, { until }] of this.#returned)
      if (until <= now && !this.#marks.has(key)) this.#returned.delete(key);
    for (const [key, marks] of this.#marks) {
      const named = this.#returned.get(key);
      let at = Infinity;
      for (const mark of marks.values()) at = Math.min(at, this.#dueAt(mark));
      at = Math.max(at, named?.until ?? 0);
      if (at <= now && keys.length < max && !isOwn(key)) at = now + othersMs;
      if (at <= now && keys.length < max) {
        const times = named?.times ?? 0;
        at = now + backoffDelay(backoff, times);
        this.#returned.set(key, { at: now, until: at, times: times + 1 });
        keys.push(key);
      }
      this.nextAt = Math.min(this.nextAt, at);
    }
    return keys;
  }

  /** Postpones an actor that is being woken already. `take` returns it only if that fails. */
  putOff(key: string, now: number): void {
    this.#returned.set(key, { at: now, until: now + backoff.first, times: 0 });
  }

  /** Writes the marks again and trims the rest, if that is worth it. A mark that is dropped meanwhile comes back, which does no harm. */
  async shorten(): Promise<void> {
    const [from = 0, size] = [this.#position, this.#marks.size];
    if (this.#locks.has('shorten') || from - this.#from <= (size === 0 ? 1 : 2 * size + spareEntries)) return;
    const all = [...this.#marks].flatMap(([key, marks]) => Array.from(marks, ([id, mark]) => ({ key, id, ...mark })));
    await this.#locks.take('shorten', async () => {
      for (let at = 0; at < all.length; at += marksPerAppend) await this.#append(all.slice(at, at + marksPerAppend));
      await this.#append([{ from }]);
      await this.#log.trim(from);
      this.#from = Math.max(this.#from, from);
    });
  }

  #dueAt({ at, node }: Mark): number {
    return node === this.#node ? at : at + ownersMs;
  }

  #append(changes: readonly Change[]): Promise<number> {
    return this.#log.append(changes.map((change) => Buffer.from(JSON.stringify(change))));
  }

  async #read(): Promise<void> {
    for await (const { position, value } of this.#log.read({ after: this.#position })) {
      if (this.#position === undefined) this.#from = position - 1;
      this.#apply(JSON.parse(Buffer.from(value).toString()) as Change, position);
      this.#position = position;
    }
  }

  #apply({ key, id, at, node = '', drop = [], from = 0 }: Change, position: number): void {
    this.#from = Math.max(this.#from, from);
    if (key === undefined) return;
    const marks = this.#marks.get(key) ?? new Map<number, Mark>();
    for (const dropped of drop) marks.delete(dropped);
    if (at !== undefined) marks.set(id ?? position, { at, node });
    if (marks.size === 0) this.#marks.delete(key);
    else this.#marks.set(key, marks);
    // An actor that keeps starting and failing marks the same time.
    if (marks.size === 0 || (id === undefined && (at ?? 0) > this.#returnedAt(key))) this.#returned.delete(key);
    const until = this.#returned.get(key)?.until ?? 0;
    for (const mark of marks.values()) this.nextAt = Math.min(this.nextAt, Math.max(until, this.#dueAt(mark)));
  }

  #returnedAt(key: string): number {
    return this.#returned.get(key)?.at ?? 0;
  }
}

/** The name of the log with the index of a kind. No kind has such a name. */
export function dueLog(kind: string): string {
  return `/due/${kind}`;
}
