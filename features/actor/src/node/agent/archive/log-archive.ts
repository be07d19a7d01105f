/** Offline access to the logs of durable actors, for `muster actors` to show, export and import them. */
import { ClusterError } from '@muster/base';
import type { LogStore } from '@muster/log';
import { ValueCodec, valueLimits } from '@muster/rexi';
import { PendingWork, type PendingWorkChange, readChange } from '../reminders/pending-work.ts';
import { factsOf, type Failed, isFailedName } from '../reminders/failed.ts';
import { Outbox, type OutboxChange } from '../reminders/outbox.ts';
import { isFirstState, readStored } from '../journal/state-version.ts';
import { applyChange, isChange } from '../journal/state-change.ts';
import { blankEndOf } from '../journal/empty-log-sweeper.ts';
import { LogHandover } from '../placement/log-handover.ts';
import { entryKinds } from '../journal/journal-entry.ts';
import { identityOf, sealOf } from '../journal/store-identity.ts';
import { expectFinished, fill } from '../journal/unfinished-store.ts';
import { withLog } from '../journal/whole-log.ts';
import { isSnapshot, readSnapshot, snapshotsIn, writeSnapshot } from './stored-snapshots.ts';

// The operators' tools for logs:
//
//   StoredActors   reads and writes whole logs in a store
//   entriesOf      reads a log while its actor may run
//   explain        makes its entries readable
//   moveLogs       copies all logs to another store (move-logs.ts)

type ReadPart = (after: number) => ReturnType<LogHandover['part']>;

/** How often a log is read again if it was trimmed or removed meanwhile. */
const maxAttempts = 5;

/** Receives the entries of a log. */
interface Sink {
  push(entry: Uint8Array): void;
  /** The entries so far do not count. */
  clear(): void;
}

/** Copies the entries of a log as they were at one moment, although its actor may run. None: it has no state. */
export async function copyEntries(read: ReadPart, sink: Sink): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      sink.clear();
      let isBlank = true;
      // Read on after the first part: its `isLast` may refer to an end that is older than the part's snapshot.
      for (let after = 0, isOver = false; !isOver;) {
        const { values, last, isLast } = await read(after);
        for (const value of values) {
          const isDeleted = value[0] === entryKinds.deleted;
          if (isDeleted) sink.clear();
          else sink.push(value);
          isBlank = isDeleted || (isBlank && value[0] === entryKinds.life);
        }
        isOver = isLast && (after > 0 || last === 0);
        after = last;
      }
      if (isBlank) sink.clear();
      return;
    } catch (error) {
      if (attempt === maxAttempts) throw error;
    }
  }
}

/** Like `copyEntries`, into memory. */
export async function entriesOf(read: ReadPart): Promise<Uint8Array[]> {
  const entries: Uint8Array[] = [];
  await copyEntries(read, sinkOf(entries));
  return entries;
}

function sinkOf(entries: Uint8Array[]): Sink {
  return { push: (entry) => entries.push(entry), clear: () => entries.splice(0) };
}

/** Lists, reads and writes the actors in a log store, for an operator. */
export class StoredActors {
  readonly #store: LogStore;
  readonly #logs: LogHandover;
  /** The identity that the store had before its first list. */
  #identity: string | undefined;

  constructor(store: LogStore) {
    this.#store = store;
    this.#logs = new LogHandover(store, '');
  }

  /** The store to which the logs were moved. Undefined: they were not moved. */
  movedTo(): Promise<string | undefined> {
    return sealOf(this.#store);
  }

  /** @throws ClusterError `unavailable` while an import or a move into the store has not ended */
  expectFinished(): Promise<void> {
    return expectFinished(this.#store);
  }

  /**
   * Runs the import of a backup. Nodes refuse the store until it has succeeded.
   * @throws ClusterError `unavailable`; LogError
   */
  importing(digest: string, work: () => Promise<void>): Promise<void> {
    return fill(this.#store, `import ${digest}`, work);
  }

  /** The names `kind/key` of the actors with a state, in order. @throws ClusterError `unavailable`; LogError */
  async *names(kind?: string): AsyncGenerator<string> {
    this.#identity ??= await identityOf(this.#store);
    const all = await this.#store.list?.(kind === undefined ? '' : `${kind}/`);
    if (all === undefined)
      throw new ClusterError('bad_options', `The store "${this.#store.name}" cannot list its logs.`);
    const actors = all.filter((name) => name.indexOf('/') > 0).sort();
    for (let at = 0; at < actors.length; at += 32) {
      const some = actors.slice(at, at + 32);
      const found = await Promise.all(some.map((actor) => this.has(actor)));
      yield* some.filter((_, n) => found[n]);
    }
    if (this.#identity === undefined || this.#identity === (await identityOf(this.#store))) return;
    const text = `The store "${this.#store.name}" has lost its data while it was read. Bring its data back.`;
    throw new ClusterError('unavailable', text);
  }

  /** The names under which `read` and `write` take the snapshots of plain actors. */
  snapshots(): Promise<string[]> {
    return snapshotsIn(this.#store);
  }

  async has(actor: string): Promise<boolean> {
    if ((await this.#logs.holding(actor)) === 'none') return false;
    return (await withLog(this.#store, actor, (log) => blankEndOf(log).catch(() => blankEndOf(log)))) === undefined;
  }

  async read(actor: string): Promise<Uint8Array[]> {
    const entries: Uint8Array[] = [];
    await this.copy(actor, sinkOf(entries));
    return entries;
  }

  /** Like `read`, for a log of any size. */
  async copy(actor: string, sink: Sink): Promise<void> {
    if (isSnapshot(actor)) for (const entry of await readSnapshot(this.#store, actor)) sink.push(entry);
    else if ((await this.#logs.holding(actor)) !== 'none')
      await copyEntries((after) => this.#logs.part(actor, after), sink);
  }

  /**
   * Writes the log of an actor that has no state here. The log is valid once it is complete.
   * @throws ClusterError `unavailable`; LogError
   */
  async write(actor: string, entries: Iterable<Uint8Array>): Promise<void> {
    if (isSnapshot(actor)) return writeSnapshot(this.#store, actor, [...entries]);
    const isFree = (await this.#logs.holding(actor)) === 'none' || (await this.#removeIfBlank(actor));
    if (isFree && (await this.#logs.restore(actor, entries))) return;
    const text = `Actor ${actor} was written to meanwhile. Stop the nodes, and repeat the import; they refuse the store until it has ended.`;
    throw new ClusterError('unavailable', text);
  }

  #removeIfBlank(actor: string): Promise<boolean> {
    return withLog(this.#store, actor, async (log) => {
      const end = await blankEndOf(log);
      if (end !== undefined) await (log.fence?.()?.removeAt(end) ?? this.#store.remove(actor));
      return end !== undefined;
    });
  }
}

const codec = new ValueCodec({
  limits: { ...valueLimits, bytes: 2 ** 32, items: Number.MAX_SAFE_INTEGER },
  refs: { encode: () => undefined, decode: (key) => ({ object: key }) },
});

type Line = { readonly is: string; readonly value: unknown };

/** Decodes the entries of a log for display. Pieces are joined. */
export function* explain(entries: Iterable<Uint8Array>): Generator<{ readonly is: string; readonly value?: unknown }> {
  const outbox = new Outbox();
  let [events, snapshot]: [Uint8Array[], Uint8Array[]] = [[], []];
  // The state of a kind without events. It is unknown until the first snapshot if the log was trimmed.
  const [first] = entries;
  let state: Uint8Array | undefined = first?.[0] === entryKinds.life ? new Uint8Array(0) : undefined;
  /** The changes since the last snapshot began. */
  const early: Uint8Array[] = [];
  const recorded = (is: string, bytes: Uint8Array): Line[] => {
    if (!isChange(bytes)) return [{ is: isFirstState(bytes) ? 'first state' : is, value: unpacked([bytes]) }];
    if (is === 'snapshot') state = early.reduce(applyChange, applyChange(new Uint8Array(0), bytes));
    else early.push(bytes);
    if (is !== 'snapshot') state &&= applyChange(state, bytes);
    return state === undefined || state.length === 0 ? [] : [{ is: 'state', value: unpacked([state]) }];
  };
  for (const entry of entries) {
    const [kind, bytes] = [entry[0], entry.subarray(1)];
    if (kind === entryKinds.eventsPiece) events.push(bytes);
    else if (kind === entryKinds.snapshotPiece) snapshot.push(bytes);
    else if (kind === entryKinds.snapshotEnd) yield* recorded('snapshot', Buffer.concat(snapshot));
    else if (kind === entryKinds.events) yield { is: 'events', value: unpacked([...events.splice(0), bytes]) };
    else if (kind === entryKinds.keyed || kind === entryKinds.step)
      yield* keyedOf(unpacked([...events.splice(0), bytes]), (list) => recorded('events', list));
    else if (kind === entryKinds.pendingWork) yield* planOf(bytes);
    else if (kind === entryKinds.outbox) outbox.apply(readChange(bytes) as OutboxChange);
    else if (kind === entryKinds.trimmed) yield { is: 'trimmed' };
    else if (kind === entryKinds.snapshotBegin) {
      snapshot = [];
      early.length = 0;
      yield { is: 'snapshot begins' };
    } else if (kind === entryKinds.life) {
      events = [];
      outbox.dropStaged();
      yield { is: 'life', value: JSON.parse(Buffer.from(bytes).toString()) };
    } else yield { is: `entry of kind ${kind}`, value: { bytes: bytes.length } };
  }
  yield* waitingIn(outbox);
  for (const kept of failedIn(entries))
    for (const facts of factsOf(kept)) yield { is: 'failed', value: { ...facts, message: unpacked([kept.message]) } };
}

/** The reminders and messages that a log keeps as failed. `entries` begin behind its last deletion. */
export function failedIn(entries: Iterable<Uint8Array>): Failed[] {
  const pendingWork = new PendingWork();
  for (const entry of entries)
    if (entry[0] === entryKinds.pendingWork) pendingWork.apply(readChange(entry.subarray(1)) as PendingWorkChange);
  return [...pendingWork.failed.values()];
}

function* waitingIn({ changes }: Outbox): Generator<{ readonly is: string; readonly value: unknown }> {
  const { from } = changes.find((one) => 'from' in one) ?? {};
  for (const one of changes) {
    if ('number' in one)
      yield {
        is: 'waiting message',
        value: { number: one.number, to: one.to, handler: one.handler, args: unpacked([one.message]), from },
      };
    else if ('why' in one) yield { is: 'failed delivery', value: { to: one.to, attempts: one.attempts, why: one.why } };
  }
}

/** The entry of a message with an idempotency key. */
function* keyedOf(entry: unknown, linesOf: (list: Uint8Array) => Line[]): Generator<Line> {
  const { lists = [], reply } = Object(entry) as { lists?: readonly Uint8Array[]; reply?: { readonly id: string } };
  for (const list of lists) yield* linesOf(list);
  if (reply !== undefined) yield { is: 'idempotency key', value: reply.id };
}

function planOf(bytes: Uint8Array): { readonly is: string; readonly value: unknown }[] {
  const { message, ...change } = readChange(bytes);
  if ('usedUntil' in change) return [{ is: 'used', value: change }];
  if ('failed' in change) return [];
  if ('removed' in change)
    return change.removed === '' || isFailedName(String(change.removed))
      ? []
      : [{ is: 'reminder ends', value: change.removed }];
  return 'name' in change && change.name === ''
    ? []
    : [{ is: 'reminder', value: { ...change, message: unpacked([message]) } }];
}

function unpacked(pieces: readonly Uint8Array[]): unknown {
  try {
    return codec.unpack(readStored(Buffer.concat(pieces)).packed);
  } catch (error) {
    return `unreadable: ${String(error)}`;
  }
}
