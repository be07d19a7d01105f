import type { LogFence } from '@muster/log';
import { LogError } from '@muster/log';
import { ClusterError } from '@muster/rexi';
import { InvalidMessage } from '@muster/worker/extension';
import type { PendingWorkChange } from '../reminders/pending-work.ts';
import { PendingWork, entryOf, packChange, readChange, standInFor } from '../reminders/pending-work.ts';
import type { OutboxChange } from '../reminders/outbox.ts';
import type { EntryKind } from './journal-entry.ts';
import {
  cut,
  entriesOf,
  entryKinds,
  lifeEntry,
  maxListBytes,
  packEntry,
  packPage,
  pieceBytes,
  readEntry,
  snapshotBeginEntry,
  stateKinds,
  writerOf,
} from './journal-entry.ts';
import type { TakeOptions } from './take-log.ts';
import { eraseLog, takeLog } from './take-log.ts';

// Reads and writes the log of a durable actor during one activation, and holds output back until the log is durable:
//
//   ActorLogs.of            opens the log `kind/key` in the store that node/tree.ts has chosen
//   DurableLifecycle.open   makes a `Journal` of it
//   Journal.begin           takes the log over from the previous activation
//   Journal.page            reads it for the executor's replay
//   Journal.record          appends events, while `OutputGate` holds back the output of their message

/** Why nothing more can be recorded. */
export interface JournalLoss {
  readonly cause: string;
  /** True: another activation of the actor has started, so this one must end. False: the log cannot be written. */
  readonly isTaken: boolean;
  /** The node of the other activation, if known. */
  readonly owner?: string | undefined;
  /** Whether the store no longer has the log. */
  readonly isVanished?: boolean;
}

export interface JournalOptions extends TakeOptions {
  /** Called once. Ends all running messages. */
  readonly lost: (loss: JournalLoss) => void;
  /** Returns where the log ends, regardless of its writer. */
  readonly endOfLog?: () => Promise<number>;
}

/**
 * Maximum size of events that wait for the log. The next message waits too (`isBehind`), so only messages that record
 * this much at once, or an actor that records without callers, reach it.
 */
const maxWaiting = 64 * 1024 * 1024;
/** Number of pieces per append. */
const piecesPerAppend = 3;
/** A page of a replay ends with this many bytes. */
const pageBytes = 8 * pieceBytes;
/** Outbox messages per append. At their largest size, they take as many bytes as `piecesPerAppend` pieces. */
const messagesPerAppend = 12;
/** The maximum number of attempts to read the owner from a log. */
const maxReads = 4;
const empty = new Uint8Array(0);
const snapshotKinds: ReadonlySet<number> = new Set([
  entryKinds.snapshotBegin,
  entryKinds.snapshotPiece,
  entryKinds.snapshotEnd,
]);

/**
 * Reads and appends to the log of a durable actor for one activation. Each activation starts with its own entry, after
 * which the previous owner can no longer append. If there is no log yet, that entry waits for the first events, and of
 * two activations the first that writes wins. Output of the actor waits here until all previous events are durable.
 */
export class Journal {
  readonly pendingWork: PendingWork = new PendingWork();
  /** Whether the actor has recorded nothing, in this activation or before. Known once the log has been read. */
  isBlank = true;
  /** Whether it was deleted, and has recorded no events since. Its log may have stayed for its messages. */
  wasDeleted = false;
  /** How much of the log was read for the replay. */
  replayedBytes = 0;
  /** Pending work that appends must wait for; see `writeAfter`. */
  #gate: Promise<unknown> | undefined;
  readonly #options: JournalOptions;
  /** The position of the newest entry, which may not be durable yet. */
  #last = 0;
  #saved = 0;
  #waitingBytes = 0;
  /**
   * Whether an append has failed. A later one could succeed, since another activation may have written as many entries.
   */
  #hasFailed = false;
  /** Whether the loss was reported. */
  #isLost = false;
  readonly #held: { after: number; readonly run: () => void }[] = [];
  #entries: AsyncIterator<{ readonly position: number; readonly value: Uint8Array }> | undefined;
  /** The next page, which is read while the executor applies the last one. */
  #nextPage: Promise<Uint8Array> | undefined;
  /** The position of the entry of this activation, until the replay has reached it. */
  #unread: number | undefined;
  /** The start of the snapshot that is being written. */
  #snapshotAt = 0;
  /** The entry of this activation, while it is not appended. */
  #opening: Uint8Array | undefined;
  /** The page that stands for a log that does not exist. */
  #blankPage: Uint8Array | undefined;
  #remover: LogFence | undefined;
  /** Resolves when the deletion of the actor has succeeded or failed. */
  #erasure: Promise<unknown> | undefined;
  /** Pending reads of the log's end, for which output waits. */
  readonly #ownerChecks: Set<Promise<unknown>> = new Set();

  constructor(options: JournalOptions) {
    this.#options = options;
  }

  /** Takes over the log. @throws LogError */
  async begin(): Promise<void> {
    const { log, node } = this.#options;
    const { end, isBegun, remover } = await takeLog(this.#options);
    this.#last = this.#saved = end;
    this.#remover = remover;
    this.#unread = isBegun ? end : undefined;
    if (isBegun) this.#entries = log.read()[Symbol.asyncIterator]();
    else this.#blankPage = packPage(1, [(this.#opening = lifeEntry(node))]);
  }

  /** Whether anything of the log is durable. */
  get hasLog(): boolean {
    return this.#saved > 0;
  }

  get isErased(): boolean {
    return this.#erasure !== undefined;
  }

  /** An activation that has written nothing has fenced no other, so its output must check whether one has written. */
  get isUnwritten(): boolean {
    return this.#opening !== undefined;
  }

  /** Deletes the actor, after all recorded events. Output waits until its data has left the store. */
  erase(): void {
    this.pendingWork.clear();
    const keptFrom = this.pendingWork.hasSent ? this.#keepOnlyOutbox() : undefined;
    this.isBlank = true;
    const earlier = new Promise<void>((resolve) => (this.#opening ? this.whenOwned(resolve) : this.whenSaved(resolve)));
    const { log } = this.#options;
    const remove = (): Promise<unknown> =>
      keptFrom === undefined ? eraseLog(log, this.#last, this.#remover) : log.trim(keptFrom);
    const erased = earlier.then(async () => this.#isLost || this.#opening || remove());
    this.#erasure = erased.catch(() => undefined);
    this.waitFor(erased);
  }

  /** Returns the position up to which the log can be trimmed. A log that ended with `deleted` would be removed. */
  #keepOnlyOutbox(): number {
    const [{ outbox }, last] = [this.pendingWork, this.#last];
    // A store trims only whole writes.
    this.writeAfter(new Promise<void>((resolve) => this.whenSaved(resolve)));
    this.#append([packEntry(entryKinds.deleted), standInFor(outbox)]);
    this.changeOutbox(outbox.changes);
    for (const failed of this.pendingWork.changes) this.change(failed);
    return last;
  }

  /** Writes changes of the outbox. `beside` is saved with them, or not at all. */
  changeOutbox(changes: readonly OutboxChange[], ...beside: readonly PendingWorkChange[]): void {
    if (changes.length > 0) this.#append([...this.#stage(changes), ...beside.map((each) => this.#applied(each))]);
  }

  /** Writes all but the last of these changes, and returns the entries that complete them. */
  #stage(changes: readonly OutboxChange[]): Uint8Array[] {
    if (changes.length === 0) return [];
    const { outbox } = this.pendingWork;
    for (const change of changes) outbox.apply(change);
    const entries = changes.map((change) => packEntry(entryKinds.outbox, packChange(change)));
    const last = entries.splice(-1);
    for (let at = 0; at < entries.length; at += messagesPerAppend)
      this.#append(entries.slice(at, at + messagesPerAppend));
    return [...last, standInFor(outbox)];
  }

  /** Later entries are written after this work. If it fails, the log is lost. */
  writeAfter(work: Promise<unknown>): void {
    this.#gate = Promise.all([this.#gate, work]).then(
      () => undefined,
      (error: unknown) => void this.#failed(error),
    );
  }

  /** The state has events that must not be saved, so the actor crashes. */
  refuse(cause: string): void {
    this.#lose({ cause, isTaken: false });
  }

  /** Writes changes of the pending work, all or none. */
  change(...changes: readonly PendingWorkChange[]): void {
    if (changes.length > 0) this.#append(changes.map((change) => this.#applied(change)));
  }

  /** Later output waits for this work too. If it fails, the log is lost. */
  waitFor(work: Promise<unknown>): void {
    const held = { after: Infinity, run: (): void => undefined };
    if (!this.#isLost) this.#held.push(held);
    work.then(
      () => ((held.after = 0), this.#release()),
      (error: unknown) => this.#failed(error),
    );
  }

  #applied(change: PendingWorkChange): Uint8Array {
    if (!this.isErased) this.pendingWork.apply(change);
    return entryOf(change);
  }

  #replayed(value: Uint8Array): void {
    if (value[0] === entryKinds.pendingWork) this.pendingWork.apply(readChange(value.subarray(1)) as PendingWorkChange);
    else if (value[0] === entryKinds.deleted) this.pendingWork.clear();
    else if (value[0] === entryKinds.outbox)
      this.pendingWork.outbox.apply(readChange(value.subarray(1)) as OutboxChange);
    else if (value[0] === entryKinds.life) this.pendingWork.outbox.dropStaged();
    this.wasDeleted = value[0] === entryKinds.deleted || (this.wasDeleted && !stateKinds.has(value[0]));
    if (value[0] !== entryKinds.life) this.isBlank = value[0] === entryKinds.deleted;
  }

  /**
   * The next entries of earlier activations. Empty: no more. @throws LogError; ClusterError `unavailable` if the log is
   * lost
   */
  async page(): Promise<Uint8Array> {
    const page = await (this.#nextPage ?? this.#readPage());
    this.#nextPage = this.#entries && this.#readPage();
    this.#nextPage?.catch(() => undefined); // The next call throws it.
    return page;
  }

  async #readPage(): Promise<Uint8Array> {
    const blank = this.#blankPage;
    this.#blankPage = undefined;
    if (blank !== undefined) return blank;
    const values: Uint8Array[] = [];
    let first = 0;
    for (let bytes = 0; bytes < pageBytes && this.#entries !== undefined;) {
      const next = await this.#entries.next().catch(endIfGone);
      if (next.done === true || next.value.position > this.#saved) {
        void this.#entries.return?.();
        this.#entries = undefined;
        if (this.#unread === undefined) break;
        // Another activation has taken the log meanwhile, and has trimmed or deleted it.
        await this.#failed(undefined, true);
        throw notSaved();
      }
      const { position, value } = next.value;
      if (position === this.#unread) this.#unread = undefined;
      if (values.length === 0) first = position;
      this.#replayed(value);
      values.push(value);
      bytes += value.length;
      this.replayedBytes += value.length;
    }
    return values.length === 0 ? empty : packPage(first, values);
  }

  /** Lets the replay begin at this position, since the executor has an outline of all before. */
  skipTo(position: number): Uint8Array {
    this.isBlank = false;
    this.#entries = this.#options.log.read({ after: position - 1 })[Symbol.asyncIterator]();
    return empty;
  }

  /**
   * Writes bytes that every replay skips: as the pieces of a list of events that never ends. Resolves with their
   * position when they are durable. @throws ClusterError `unavailable`
   */
  async writeSkipped(bytes: Uint8Array): Promise<number> {
    if (this.isErased) throw notSaved();
    const position = this.nextPosition;
    const pieces = cut(bytes, entryKinds.eventsPiece, entryKinds.eventsPiece);
    for (let at = 0; at < pieces.length; at += piecesPerAppend) this.#append(pieces.slice(at, at + piecesPerAppend));
    await this.#write(lifeEntry(this.#options.node));
    return position;
  }

  /** The position that the next entry gets. */
  get nextPosition(): number {
    return this.#last + (this.#opening === undefined ? 1 : 2);
  }

  /** A page of about `bytes` that begins at a position. It has no entries if that was trimmed. @throws LogError */
  async entries(first: number, bytes: number): Promise<Uint8Array> {
    if (first + bytes / pieceBytes > this.#saved + 1) await new Promise<void>((resolve) => this.whenSaved(resolve));
    if (this.#isLost) throw notSaved();
    const values: Uint8Array[] = [];
    let left = bytes;
    try {
      for await (const { position, value } of this.#options.log.read({ after: first - 1 })) {
        values.push(value);
        left -= value.length;
        if (left <= 0 || position >= this.#saved) break;
      }
    } catch (error) {
      endIfGone(error);
    }
    return packPage(first, values);
  }

  /** Writes a list of events. `saved` is called when it is durable. `changes` and `sent` are saved with it, or not at all. */
  record(
    events: Uint8Array,
    saved: () => void,
    changes: readonly PendingWorkChange[] = [],
    sent: readonly OutboxChange[] = [],
  ): void {
    this.wasDeleted = false;
    this.#waitingBytes += events.length;
    if (this.#waitingBytes > maxWaiting)
      return this.#lose({ cause: `more than ${maxWaiting} bytes of events wait for its log`, isTaken: false });
    const entries = entriesOf(events);
    const closing = this.#stage(sent);
    for (const change of changes) closing.push(this.#applied(change));
    const done = (): void => {
      this.#waitingBytes -= events.length;
      saved();
    };
    for (let at = 0; at < entries.length; at += piecesPerAppend) {
      const isEnd = at + piecesPerAppend >= entries.length;
      const more = isEnd ? closing : [];
      this.#append([...entries.slice(at, at + piecesPerAppend), ...more], isEnd ? done : undefined);
    }
  }

  /** Writes a part of a snapshot. Resolves when it is durable. @throws InvalidMessage for other entries */
  async append(entry: Uint8Array): Promise<Uint8Array> {
    const kind = readEntry(entry)?.kind as EntryKind;
    if (!snapshotKinds.has(kind)) throw new InvalidMessage('an entry that is no part of a snapshot');
    if (this.isErased) return empty;
    const isBegin = kind === entryKinds.snapshotBegin;
    if (isBegin) this.#snapshotAt = this.#last + 1;
    // The pending work is no part of the state, and its entries are about to be trimmed.
    if (kind === entryKinds.snapshotEnd) for (const change of this.pendingWork.changes) this.change(change);
    if (kind === entryKinds.snapshotEnd) this.changeOutbox(this.pendingWork.outbox.changes);
    await this.#write(isBegin ? snapshotBeginEntry(this.#options.node) : Uint8Array.prototype.slice.call(entry));
    // If removing old entries fails, the next snapshot removes them.
    if (kind === entryKinds.snapshotEnd) await this.#options.log.trim(this.#snapshotAt - 1).catch(() => undefined);
    return empty;
  }

  /** Resolves when the entry is durable. @throws ClusterError `unavailable` */
  #write(entry: Uint8Array): Promise<void> {
    this.#append([entry]);
    return new Promise((resolve, reject) => this.whenSaved(() => (this.#isLost ? reject(notSaved()) : resolve())));
  }

  /**
   * Resolves when all that was recorded is durable, and no other activation has the log. @throws ClusterError
   * `unavailable`
   */
  saved(): Promise<void> {
    return new Promise((resolve, reject) => this.whenOwned(() => (this.#isLost ? reject(notSaved()) : resolve())));
  }

  /** Whether nothing more can be recorded. Output that has waited must then be dropped. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Whether nothing is waiting, so that output can be sent at once. */
  get isSaved(): boolean {
    return this.#isLost || (this.#saved === this.#last && this.#held.length === 0);
  }

  /** Whether so much waits for the log that the next message should not start yet. */
  get isBehind(): boolean {
    return this.#waitingBytes > maxWaiting - maxListBytes;
  }

  /** Calls `run` when everything that was recorded until now is durable or lost. */
  whenSaved(run: () => void): void {
    if (this.isSaved) run();
    else this.#held.push({ after: this.#last, run });
  }

  /**
   * Like `whenSaved`, for output with effects. Only a write shows that another activation has taken the log. So if none
   * is under way, this reads the log's end. Otherwise an old activation could act on its old state for ever.
   */
  whenOwned(run: () => void): void {
    if (this.#isLost || this.isErased || !this.isSaved) return this.whenSaved(run);
    const held = { after: Infinity, run };
    const saved = this.#saved;
    this.#held.push(held);
    const check = this.#options.log.end().then(
      (end) => {
        if (end < saved || end > this.#last) return this.#failed(undefined, true);
        // Later entries are those of this activation only if its appends succeed.
        held.after = end;
        return this.#release();
      },
      (error: unknown) => this.#failed(error),
    );
    this.#ownerChecks.add(check);
    void check.then(() => this.#ownerChecks.delete(check));
  }

  #release(): void {
    while ((this.#held[0]?.after ?? Infinity) <= this.#saved) this.#held.shift()?.run();
  }

  /** Resolves when no write is running, and no output waits for an answer of the store. */
  async close(): Promise<void> {
    this.#unread = undefined;
    void this.#entries?.return?.();
    if (this.#gate !== undefined) await this.#gate;
    await this.#erasure;
    while (this.#ownerChecks.size > 0) await Promise.all(this.#ownerChecks);
    await this.#options.log.close();
  }

  #append(own: readonly Uint8Array[], saved?: () => void): void {
    if (this.#isLost) return;
    if (this.isErased) return this.whenSaved(() => this.#lose({ cause: 'it was deleted', isTaken: false }));
    const entries = this.#opening === undefined ? own : [this.#opening, ...own];
    this.#opening = undefined;
    this.isBlank = false;
    const after = this.#last;
    this.#last += entries.length;
    if (this.#gate === undefined) this.#store(entries, after, saved);
    else void this.#gate.then(() => this.#store(entries, after, saved));
  }

  #store(entries: readonly Uint8Array[], after: number, saved: (() => void) | undefined): void {
    if (this.#hasFailed) return;
    this.#options.log.append(entries, { after }).then(
      (last) => {
        if (this.#isLost) return;
        this.#saved = last;
        saved?.();
        this.#release();
      },
      (error: unknown) => void this.#failed(error),
    );
  }

  async #failed(error: unknown, isTaken = error instanceof LogError && error.code === 'conflict'): Promise<void> {
    if (this.#isLost || this.#hasFailed) return;
    this.#hasFailed = true;
    let owner = isTaken ? await this.#findOwner(this.#saved).catch(() => undefined) : undefined;
    const end = isTaken && owner === undefined ? await this.#options.endOfLog?.().catch(() => undefined) : undefined;
    if (end !== undefined && end < this.#saved) {
      const cause = `its log has ${end} of ${this.#saved} entries: the store has lost them, or the actor was deleted meanwhile`;
      return this.#lose({ cause, isTaken, isVanished: end === 0 });
    }
    if (end !== undefined && this.hasLog) {
      // If the actor was deleted and has begun anew, its new log names the node before the position where this one ended.
      const writer = await this.#findOwner(0).catch(() => undefined);
      if (writer !== this.#options.node) owner = writer;
    }
    const cause = isTaken ? `it was restarted on ${owner ?? 'another node'}` : `its log failed: ${String(error)}`;
    this.#lose({ cause, isTaken, owner });
  }

  #lose(loss: JournalLoss): void {
    if (this.#isLost) return;
    this.#isLost = true;
    // Ends the messages first, so that delayed output is dropped, but their handlers are marked as ended.
    this.#options.lost(loss);
    for (const { run } of this.#held.splice(0)) run();
  }

  /** The node of the newest activation after a position. That activation may trim the log before or during the read. */
  async #findOwner(after: number): Promise<string | undefined> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        let owner: string | undefined;
        for await (const { value } of this.#options.log.read(after > 0 && attempt === 1 ? { after } : {}))
          owner = writerOf(value) ?? owner;
        return owner;
      } catch (error) {
        if (!(error instanceof LogError) || error.code !== 'trimmed' || attempt === maxReads) throw error;
      }
    }
  }
}

/** A reader gets `conflict` if its log was removed. */
function endIfGone(error: unknown): IteratorReturnResult<undefined> {
  if (error instanceof LogError && ['trimmed', 'conflict'].includes(error.code))
    return { done: true, value: undefined };
  throw error;
}

function notSaved(): ClusterError {
  const text = 'The actor has lost its log, so its latest events may not be saved. It continues in its next life.';
  return new ClusterError('unavailable', text, { detail: 'log' });
}
