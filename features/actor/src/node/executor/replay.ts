// Rebuilds the state of a durable actor from the entries of its log, in the executor.

import { ClusterError } from '@muster/rexi';
import type { EntryKind, JournalEntry } from '../agent/journal/journal-entry.ts';
import { entryKinds, readEntry } from '../agent/journal/journal-entry.ts';
import { readChange } from '../agent/reminders/pending-work.ts';
import { isFailedName } from '../agent/reminders/failed.ts';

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

interface FoundSnapshot {
  readonly pieces: Uint8Array[];
  /** Event lists that were recorded while the snapshot was being written. */
  readonly events: Uint8Array[];
}

/**
 * Restores a state from its log: from the beginning, or from the oldest snapshot if earlier entries were removed.
 * Entries are passed in order; positions start at 1.
 */
export class Replay {
  readonly #factory: StateFactory;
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

  constructor(factory: StateFactory) {
    this.#factory = factory;
  }

  /** @throws errors of `init`, `restore` and `apply`; ClusterError `version_mismatch` */
  async take(first: number, values: readonly Uint8Array[]): Promise<void> {
    if (!this.#isBegun && first === 1 && values[0]?.[0] !== entryKinds.trimmed && values[0]?.[0] !== entryKinds.deleted)
      await this.#setState(this.#factory.init());
    this.#isBegun = true;
    for (const value of values) {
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
      else this.#handle(entry.kind, entry.bytes);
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

  #handle(kind: EntryKind, bytes: Uint8Array): void {
    if (kind === entryKinds.snapshotBegin) this.#snapshot = this.#isMade ? undefined : { pieces: [], events: [] };
    else if (kind === entryKinds.snapshotPiece) this.#snapshot?.pieces.push(bytes);
    else if (kind === entryKinds.eventsPiece) this.#pieces.push(bytes);
    // A previous owner that ended within a list has left incomplete pieces.
    else if (kind === entryKinds.life) this.#pieces = [];
    else if (kind === entryKinds.events) this.#events(concat(this.#pieces.splice(0), bytes));
    else if (kind === entryKinds.keyed || kind === entryKinds.step) this.#keyed(concat(this.#pieces.splice(0), bytes));
  }

  #keyed(entry: Uint8Array): void {
    // A store trims whole appends, so the end of an entry may be left before the snapshot that has replaced it.
    if (!this.#isMade && this.#snapshot === undefined) return;
    for (const events of this.#factory.keyed?.(entry, this.#isMade) ?? []) this.#events(events);
  }

  #events(events: Uint8Array): void {
    if (this.#isMade) this.#factory.apply(this.#state, events);
    else this.#snapshot?.events.push(events);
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
    await this.#setState(this.#factory.restore(concat(found.pieces)));
    for (const events of found.events) this.#factory.apply(this.#state, events);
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

function concat(pieces: readonly Uint8Array[], last?: Uint8Array): Uint8Array {
  if (pieces.length === 0 && last !== undefined) return last;
  return Buffer.concat(last === undefined ? pieces : [...pieces, last]);
}
