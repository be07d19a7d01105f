// Removes the logs that hold no state from a node's own store. `blankEndOf` tells whether a log is blank.

import type { Log } from '@muster/log';
import type { Clock, Timer } from '@muster/rexi';
import type { ActorLogs } from './actor-logs.ts';
import { entryKinds, writerOf } from './journal-entry.ts';
import { newestOf, withLog } from './whole-log.ts';

export interface EmptyLogSweeperOptions {
  readonly logs: ActorLogs;
  readonly clock: Clock;
  readonly isLive: (actor: string) => boolean;
}

/** Milliseconds between two rounds. A log stays for one of them, since a message is on its way to a log that was just begun. */
const roundMs = 15_000;

/**
 * The end position of a blank log: one with no state, or none since its actor was deleted. Undefined: it has a state.
 */
export async function blankEndOf(log: Log): Promise<number | undefined> {
  const newest = await (log.fence?.()?.newest() ?? newestOf(log));
  if (newest === undefined || newest.value[0] === entryKinds.deleted) return newest?.position ?? 0;
  if (newest.value[0] !== entryKinds.life) return undefined;
  let end = 0;
  // The entries that were trimmed from a log without a `deleted` entry may have been state.
  for await (const { position, value } of log.read()) {
    const isBlank = value[0] === entryKinds.life ? position === end + 1 : value[0] === entryKinds.deleted;
    if (!isBlank) return undefined;
    end = position;
  }
  return end;
}

/**
 * Removes logs without a state from a store that only this node has. In such a store, a log shows that its actor lives
 * here, so it exists before anything is recorded, and after a deletion.
 */
export class EmptyLogSweeper {
  readonly #options: EmptyLogSweeperOptions;
  /** Actors whose logs may be blank, and the round from which on they may be removed. */
  readonly #suspects: Map<string, number> = new Map();
  #round = 0;
  #timer: Timer | undefined;
  #hasSearched = false;
  #isClosed = false;

  constructor(options: EmptyLogSweeperOptions) {
    this.#options = options;
  }

  suspect(actor: string): void {
    if (this.#options.logs.isShared) return;
    this.#suspects.set(actor, this.#round + 2);
    this.#plan();
  }

  /** The store is in use. An earlier process may have left blank logs in it. */
  used(): void {
    if (!this.#hasSearched) this.#plan();
  }

  /** The actor has ended, and no message waits for it. */
  ended(actor: string): void {
    if (this.#suspects.has(actor)) void this.#check(actor);
  }

  /** Call it when all actors have ended, and no log will move any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await Promise.all(Array.from(this.#suspects.keys(), (actor) => this.#check(actor)));
  }

  #plan(): void {
    if (!this.#isClosed) this.#timer ??= this.#options.clock.after(roundMs, () => void this.#sweep());
  }

  async #sweep(): Promise<void> {
    this.#round += 1;
    const found = await this.#search().catch(() => []);
    for (const actor of new Set([...found, ...this.#suspects.keys()])) {
      if (this.#isClosed) return;
      if ((this.#suspects.get(actor) ?? 0) <= this.#round) await this.#check(actor);
      // An embedded store answers without yielding to the event loop.
      await new Promise<void>((resolve) => this.#options.clock.soon(resolve));
    }
    this.#timer = undefined;
    if (this.#suspects.size > 0) this.#plan();
  }

  async #search(): Promise<string[]> {
    const { logs } = this.#options;
    if (this.#hasSearched) return [];
    this.#hasSearched = true;
    const names = logs.isShared ? [] : await (await logs.store()).list?.('');
    return (names ?? []).filter((name) => name.indexOf('/') > 0);
  }

  /** Removes the actor's log if it is blank. If the store fails, the log stays for the next process. */
  async #check(actor: string): Promise<void> {
    const { logs, isLive } = this.#options;
    const remove = async (): Promise<void> => {
      const wasSuspect = this.#suspects.delete(actor);
      if (!(await logs.has(actor))) return;
      const store = await logs.store();
      await withLog(store, actor, async (log) => {
        const end = await blankEndOf(log);
        // A log that has replaced copies must stay: it keeps an older copy on another node from bringing a deleted
        // actor back.
        if (end === undefined || (await (await logs.given()).replacedBy(actor)).length > 0) return;
        if (isLive(actor)) this.suspect(actor);
        else if (logs.isAlone || (await this.#wasLastHere(log, wasSuspect)))
          await (log.fence?.()?.removeAt(end) ?? store.remove(actor));
      });
    };
    await logs.locks.take(actor, remove).catch(() => undefined);
  }

  /** If not, the actor may be running on another node that shares the directory. A deletion does not name its node. */
  async #wasLastHere(log: Log, wasSuspect: boolean): Promise<boolean> {
    const newest = await newestOf(log);
    const writer = newest && writerOf(newest.value);
    return writer === undefined ? wasSuspect : writer === this.#options.logs.node;
  }
}
