// The binary format of a log's records, which all stores share, and the ids that tell records and writers apart.
import { LogError } from '../errors.ts';

/**
 * The record that one write stores: the values of one append, or of several that were made in one tick.
 *
 *     version 1 │ writer 8 │ number 4 │ first position 8 │ count 4 │ length of each value 4 … │ values …
 */
export interface LogRecord {
  /** Writer and number together: no other record has them, so a writer recognizes its own after a lost answer. */
  readonly id: Uint8Array;
  readonly first: number;
  readonly last: number;
  readonly values: readonly Uint8Array[];
}

const version = 1;
const idBytes = 12;
const countAt = 1 + idBytes + 8;
const headBytes = countAt + 4;
/** The overhead of a value in a record, beside its own bytes. */
export const bytesPerValue = 4;

/** Bytes that a record has beside its values. */
function overheadOf(count: number): number {
  return headBytes + bytesPerValue * count;
}

export function packRecord(id: Uint8Array, first: number, values: readonly Uint8Array[]): Buffer {
  return stamp(draftOf(values), id, first);
}

/** A copy of the values, as a record that has no id and no position yet. */
export function draftOf(values: readonly Uint8Array[]): Buffer {
  const size = values.reduce((sum, { length }) => sum + length, overheadOf(values.length));
  const bytes = Buffer.allocUnsafe(size);
  bytes.writeUInt32BE(values.length, countAt);
  let at = overheadOf(values.length);
  for (const [n, value] of values.entries()) {
    bytes.writeUInt32BE(value.length, headBytes + 4 * n);
    bytes.set(value, at);
    at += value.length;
  }
  return bytes;
}

/** Joins drafts into a new one. `count` is their total number of values. */
export function joinDrafts(drafts: readonly Buffer[], count: number): Buffer {
  const bytes = Buffer.allocUnsafe(drafts.reduce((sum, { length }) => sum + length - headBytes, headBytes));
  bytes.writeUInt32BE(count, countAt);
  let [lengthAt, at] = [headBytes, overheadOf(count)];
  for (const draft of drafts) {
    const start = overheadOf(draft.readUInt32BE(countAt));
    for (let from = headBytes; from < start; from += 4)
      lengthAt = bytes.writeUInt32BE(draft.readUInt32BE(from), lengthAt);
    at += draft.copy(bytes, at, start);
  }
  return bytes;
}

/** Turns a draft into a record, in place. */
export function stamp(draft: Buffer, id: Uint8Array, first: number): Buffer {
  draft[0] = version;
  draft.set(id, 1);
  draft.writeBigUInt64BE(BigInt(first), 1 + idBytes);
  return draft;
}

/** The start of a record, which tells it from all others. */
export function headOf(record: Uint8Array): Uint8Array {
  return record.subarray(0, headBytes);
}

/** Whether the id of a record, or of its head, begins with `id`. True if `id` is undefined. */
export function hasId(record: Uint8Array | undefined, id: Uint8Array | undefined): boolean {
  return id === undefined || (record !== undefined && Buffer.compare(idOf(record).subarray(0, id.length), id) === 0);
}

export function idOf(record: Uint8Array): Uint8Array {
  return record.subarray(1, 1 + idBytes);
}

/**
 * Checks that a log goes on from the record that a reader has seen. `there` is the record, or its head, that ends at the same position
 * now, or did so until it was trimmed. @throws LogError `conflict`
 */
export function checkSeen(seen: Uint8Array, there: Uint8Array | undefined, position: number): void {
  if (there !== undefined && Buffer.compare(headOf(seen), headOf(there)) === 0) return;
  throw new LogError('conflict', { detail: `the entries up to ${position} were lost or removed` });
}

/** @throws LogError `corrupt`, `newer_format` */
export function readRecord(from: Uint8Array): LogRecord {
  const bytes = Buffer.from(from.buffer, from.byteOffset, from.length);
  if ((bytes[0] ?? 0) > version)
    throw new LogError('newer_format', { detail: `version ${bytes[0]}, known are 1 to 1` });
  if (bytes[0] !== version || bytes.length < headBytes) throw new LogError('corrupt', { detail: 'no record' });
  const first = Number(bytes.readBigUInt64BE(1 + idBytes));
  const count = bytes.readUInt32BE(countAt);
  const values: Uint8Array[] = [];
  let at = overheadOf(count);
  for (let n = 0; n < count && at <= bytes.length; n += 1) {
    const end = at + bytes.readUInt32BE(headBytes + 4 * n);
    values.push(bytes.subarray(at, end));
    at = end;
  }
  if (count === 0 || at !== bytes.length) throw new LogError('corrupt', { detail: 'a record of another length' });
  if (first > Number.MAX_SAFE_INTEGER - count)
    throw new LogError('corrupt', { detail: `a record at position ${first}` });
  return { id: bytes.subarray(1, 1 + idBytes), first, last: first + count - 1, values };
}

/** Gives each record of one writer an id of its own. */
export class RecordIds {
  /** The prefix of its ids. */
  readonly writer: Uint8Array;
  #number = 0;

  /** `writer`: 8 random bytes. */
  constructor(writer: Uint8Array) {
    this.writer = writer;
  }

  /** Whether this writer has made the record. */
  hasMade(record: Uint8Array | undefined): boolean {
    return hasId(record, this.writer);
  }

  next(): Uint8Array {
    const id = Buffer.alloc(idBytes);
    id.set(this.writer);
    id.writeUInt32BE((this.#number = (this.#number + 1) % 2 ** 32), 8);
    return id;
  }
}
