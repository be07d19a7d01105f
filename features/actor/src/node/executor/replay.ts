// Rebuilds the state of a durable actor from the entries of its log, in the executor.

import { ClusterError } from '@muster/rexi';
import type { LoggedBytes } from '../../logged-bytes.ts';
import type { EntryKind, JournalEntry } from '../agent/journal/journal-entry.ts';
import { entryKinds, readEntry } from '../agent/journal/journal-entry.ts';
import { readChange } from '../agent/reminders/pending-work.ts';
import { isFailedName } from '../agent/reminders/failed.ts';
import type { ValuesInLog } from './logged-values.ts';

/** How a kind of actors creates and changes its state. */
export interface StateFactory {
  init(): unknown;
  /** @throws ClusterError if the kind cannot */
  restore(snapshot: Uint8Array): unknown;
  apply(state: unknown, events: Uint8Array): void;
  /** The lists of events in an entry of the kind `keyed`. `isMade`: the replay has its state already. */
  keyed?(entry: Uint8Array, isMade: boolean): readonly Uint8Array[];
  /** Nothing that was replayed so far counts. */
  deleted?(): void;
}

/** Events that were recorded during a snapshot wait in memory up to this size. Further ones are read again, if they can be. */
const maxHeldBytes = 64 * 2 ** 20;

interface FoundSnapshot {
  readonly pieces: ReturnType<ValuesInLog['filter']>;
  /** Event lists that were recorded while the snapshot was being written. */
  readonly events: [list: Uint8Array | LoggedBytes, position: number | undefined][];
  eventBytes: number;
}

/**
 * Restores a state from its log: from the beginning, or from the oldest snapshot if earlier entries were removed.
 * Entries are passed in order; positions start at 1.
 */
export class Replay {
  readonly #factory: StateFactory;
  readonly #logged: ValuesInLog | undefined;
  #state: unknown;
  #isMade = false;
  #isBegun = false;
  /** Number of entries after the newest complete snapshot. */
  sinceSnapshot = 0;
  /** Whether the actor has stored nothing, or nothing since its deletion. */
  isNew = true;
  /** Pieces of an incomplete event list. */
  #pieces: Uint8Array[] = [];
  #snapshot: FoundSnapshot | undefined;

  constructor(factory: StateFactory, logged?: ValuesInLog) {
    this.#logged = logged;
    this.#factory = factory;
  }

  /** Begins with the snapshot of an outline. `take` then gets the entries that it lacks. @throws errors of `restore` */
  async resume(snapshot: Uint8Array): Promise<void> {
    this.#isBegun = true;
    this.isNew = false;
    await this.#setState(this.#factory.restore(snapshot));
  }

  /** @throws errors of `init`, `restore` and `apply`; ClusterError `version_mismatch` */
  async take(first: number, values: readonly Uint8Array[]): Promise<void> {
    if (!this.#isBegun && first === 1 && values[0]?.[0] !== entryKinds.trimmed && values[0]?.[0] !== entryKinds.deleted)
      await this.#setState(this.#factory.init());
    this.#isBegun = true;
    for (const [at, value] of values.entries()) {
      const entry = readEntry(value);
      if (entry === undefined)
        throw new ClusterError(
          'version_mismatch',
          'A later version has written the log of the actor. Upgrade this node.',
        );
      this.sinceSnapshot = entry.kind === entryKinds.snapshotEnd ? 0 : this.sinceSnapshot + 1;
      this.isNew = entry.kind === entryKinds.deleted || (this.isNew && outlivesActor(entry));
      if (entry.kind === entryKinds.snapshotEnd) await this.#restore();
      else if (entry.kind === entryKinds.deleted) await this.#beginAnew();
      else this.#handle(entry.kind, entry.bytes, first + at);
    }
  }

  /** @throws ClusterError `unavailable` if the beginning of the log is missing */
  get state(): unknown {
    if (this.#isMade) return this.#state;
    throw new ClusterError(
      'unavailable',
      "The beginning of the actor's log is missing, and it contains no complete snapshot.",
    );
  }

  #handle(kind: EntryKind, bytes: Uint8Array, position: number): void {
    const start = position - this.#pieces.length;
    if (kind === entryKinds.snapshotBegin)
      this.#snapshot = this.#isMade
        ? undefined
        : { pieces: this.#logged?.filter() ?? wholePieces(), events: [], eventBytes: 0 };
    else if (kind === entryKinds.snapshotPiece) this.#snapshot?.pieces.add(bytes, position);
    else if (kind === entryKinds.eventsPiece) this.#pieces.push(bytes);
    // A previous owner that ended within a list has left incomplete pieces.
    else if (kind === entryKinds.life) this.#pieces = [];
    else if (kind === entryKinds.events) this.#events(concat(this.#pieces.splice(0), bytes), start);
    else if (kind === entryKinds.keyed || kind === entryKinds.step) this.#keyed(concat(this.#pieces.splice(0), bytes));
  }

  #keyed(entry: Uint8Array): void {
    // A store trims whole appends, so the end of an entry may be left before the snapshot that has replaced it.
    if (!this.#isMade && this.#snapshot === undefined) return;
    for (const events of this.#factory.keyed?.(entry, this.#isMade) ?? []) this.#events(events);
  }

  /** `position`: of its first piece. Undefined: it is inside another entry. */
  #events(list: Uint8Array, position?: number): void {
    const logged = position === undefined ? undefined : this.#logged;
    const apply = (): void => this.#factory.apply(this.#state, list);
    if (!this.#isMade) this.#hold(list, position);
    else if (logged === undefined) apply();
    else logged.applying(list, position as number, apply);
  }

  #hold(list: Uint8Array, position: number | undefined): void {
    const found = this.#snapshot;
    if (found === undefined) return;
    found.eventBytes += list.length;
    if (this.#logged === undefined || position === undefined) found.events.push([list, position]);
    else if (found.eventBytes > maxHeldBytes) found.events.push([this.#logged.listAt(position, list.length), position]);
    // Without a copy, a small list would keep its whole page.
    else found.events.push([Buffer.from(list), position]);
  }

  async #beginAnew(): Promise<void> {
    [this.#pieces, this.#snapshot] = [[], undefined];
    this.#factory.deleted?.();
    await this.#setState(this.#factory.init());
  }

  async #restore(): Promise<void> {
    const found = this.#snapshot;
    this.#snapshot = undefined;
    if (this.#isMade || found === undefined) return;
    await this.#setState(this.#factory.restore(found.pieces.end()));
    for (const [list, position] of found.events) this.#events('read' in list ? await list.read() : list, position);
  }

  async #setState(state: unknown): Promise<void> {
    this.#state = await state;
    this.#isMade = true;
  }
}

/** A log has these entries for every activation, and for the messages that a deleted actor has sent. */
function outlivesActor({ kind, bytes }: JournalEntry): boolean {
  if (kind !== entryKinds.pendingWork) return kind === entryKinds.life || kind === entryKinds.outbox;
  const { name, removed = name } = readChange(bytes) as { readonly name?: string; readonly removed?: string };
  return removed === '' || (removed !== undefined && isFailedName(removed));
}

function wholePieces(): FoundSnapshot['pieces'] {
  const pieces: Uint8Array[] = [];
  return { add: (piece) => void pieces.push(piece), end: () => concat(pieces) };
}

function concat(pieces: readonly Uint8Array[], last?: Uint8Array): Uint8Array {
  if (pieces.length === 0 && last !== undefined) return last;
  return Buffer.concat(last === undefined ? pieces : [...pieces, last]);
}
