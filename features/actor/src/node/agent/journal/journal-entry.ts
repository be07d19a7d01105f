/**
 * The entries in the log of a durable actor. The first byte is the kind.
 *
 * Large event lists and snapshots are split into pieces, and are valid once the last piece exists. The actor continues
 * while a snapshot is written, so events can appear between its pieces.
 */
export const entryKinds = {
  /** A list of packed events, or its last piece. They change the state together or not at all. */
  events: 1,
  eventsPiece: 2,
  /** The start of a snapshot of the state at this position: the node's ID, or nothing. */
  snapshotBegin: 3,
  snapshotPiece: 4,
  /** All pieces exist, so entries before the start of the snapshot can be removed. */
  snapshotEnd: 5,
  /** An activation of the actor starts, or an outline ends: JSON with the node's ID and the version of this format. */
  life: 6,
  /** The log came from another node, which had trimmed the earlier entries. */
  trimmed: 7,
  /** Like `events`, for a message with an idempotency key: its lists of events with its reply. See keyed-messages.ts. */
  keyed: 16,
  /**
   * Like `keyed`, with data that earlier builds would lose: versions of events, or the numbers of received messages. It
   * may have no reply.
   */
  step: 17,
  /** The actor was deleted: nothing before this entry counts. */
  deleted: 20,
  /** A change of its reminders, or of the time of its last use: see `packChange`. */
  pendingWork: 21,
  /** A change of the messages that it has sent: see `OutboxChange`. */
  outbox: 22,
} as const;

export type EntryKind = (typeof entryKinds)[keyof typeof entryKinds];

/** The entries that give an actor a state. */
export const stateKinds: ReadonlySet<unknown> = new Set([
  entryKinds.events,
  entryKinds.keyed,
  entryKinds.step,
  entryKinds.snapshotEnd,
]);

/** The version of this format. Older ones can be read. */
const journalVersion = 1;

/** Size of a piece in bytes. Several fit into one append. */
export const pieceBytes: number = 256 * 1024;

/** Maximum size of one list of events in bytes. It has to fit beside others that wait for the log. */
export const maxListBytes: number = 48 * 1024 * 1024;

export interface JournalEntry {
  readonly kind: EntryKind;
  readonly bytes: Uint8Array;
}

const knownKinds: ReadonlySet<number> = new Set(Object.values(entryKinds));

/** Undefined: a later version has written it. */
export function readEntry(value: Uint8Array): JournalEntry | undefined {
  const kind = value[0] ?? 0;
  return knownKinds.has(kind) ? { kind: kind as EntryKind, bytes: value.subarray(1) } : undefined;
}

export function packEntry(kind: EntryKind, bytes: Uint8Array = new Uint8Array(0)): Uint8Array {
  const value = Buffer.allocUnsafe(1 + bytes.length);
  value[0] = kind;
  value.set(bytes, 1);
  return value;
}

/** The first entry of each activation. */
export function lifeEntry(node: string): Uint8Array {
  return packEntry(entryKinds.life, Buffer.from(JSON.stringify({ node, version: journalVersion })));
}

/**
 * The first entry of a snapshot. It names the node, because the activation's own entry is trimmed after the snapshot.
 */
export function snapshotBeginEntry(node: string): Uint8Array {
  return packEntry(entryKinds.snapshotBegin, Buffer.from(node));
}

/** The node that has written an entry, if the entry names it. */
export function writerOf(value: Uint8Array): string | undefined {
  const text = (): string => Buffer.from(value.subarray(1)).toString();
  if (value[0] === entryKinds.life) return (JSON.parse(text()) as { node: string }).node;
  return value[0] === entryKinds.snapshotBegin && value.length > 1 ? text() : undefined;
}

/** The prefix of keyed records. No packed value begins with this byte. */
const keyedMark = 0xc1;

/** Marks what an executor records as the content of a `keyed` entry, or twice for a `step`. */
export function keyedRecord(packed: Uint8Array, isStep: boolean = false): Uint8Array {
  return Buffer.concat([Buffer.alloc(isStep ? 2 : 1, keyedMark), packed]);
}

/** The entries for what an executor has recorded. */
export function entriesOf(record: Uint8Array): Uint8Array[] {
  const { events, eventsPiece, keyed, step } = entryKinds;
  if (record[0] === keyedMark && record[1] === keyedMark) return cut(record.subarray(2), eventsPiece, step);
  return record[0] === keyedMark ? cut(record.subarray(1), eventsPiece, keyed) : cut(record, eventsPiece, events);
}

/** Splits bytes into entries: pieces, and one of kind `last` at the end. */
export function cut(bytes: Uint8Array, piece: EntryKind, last: EntryKind): Uint8Array[] {
  const entries: Uint8Array[] = [];
  let at = 0;
  for (; bytes.length - at > pieceBytes; at += pieceBytes)
    entries.push(packEntry(piece, bytes.subarray(at, at + pieceBytes)));
  return [...entries, packEntry(last, bytes.subarray(at))];
}

/** Packs entries of a log for the executor: the position of the first, then each entry after its length. */
export function packPage(first: number, values: readonly Uint8Array[]): Uint8Array {
  const page = Buffer.allocUnsafe(values.reduce((sum, { length }) => sum + 4 + length, 6));
  page.writeUIntBE(first, 0, 6);
  let at = 6;
  for (const value of values) {
    at = page.writeUInt32BE(value.length, at);
    page.set(value, at);
    at += value.length;
  }
  return page;
}

/** @throws RangeError if the page is cut off */
export function readPage(from: Uint8Array): { readonly first: number; readonly values: readonly Uint8Array[] } {
  const page = Buffer.from(from.buffer, from.byteOffset, from.length);
  const values: Uint8Array[] = [];
  for (let at = 6; at < page.length;) {
    const end = at + 4 + page.readUInt32BE(at);
    if (end > page.length) throw new RangeError(`An entry would end at byte ${end} of ${page.length}.`);
    values.push(page.subarray(at + 4, end));
    at = end;
  }
  return { first: page.readUIntBE(0, 6), values };
}

/** Asks for the entries from a position on, until they have this many bytes. */
export function packRange(first: number, bytes: number): Uint8Array {
  return Buffer.from(`${first} ${bytes}`);
}

export function readRange(range: Uint8Array): [first: number, bytes: number] {
  return Buffer.from(range).toString().split(' ').map(Number) as [number, number];
}
