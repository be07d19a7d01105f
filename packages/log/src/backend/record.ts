import { LogError } from '../errors.ts';

/**
 * What one write stores: the values of one append, or of several that were made in one turn.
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
const headBytes = 1 + idBytes + 8 + 4;
/** What a value costs in a record beside its own bytes. */
export const bytesPerValue = 4;

/** Bytes that a record has beside its values. */
function overheadOf(count: number): number {
  return headBytes + bytesPerValue * count;
}

export function packRecord(id: Uint8Array, first: number, values: readonly Uint8Array[]): Buffer {
  const size = values.reduce((sum, { length }) => sum + length, overheadOf(values.length));
  const bytes = Buffer.allocUnsafe(size);
  bytes[0] = version;
  bytes.set(id, 1);
  bytes.writeBigUInt64BE(BigInt(first), 1 + idBytes);
  bytes.writeUInt32BE(values.length, 1 + idBytes + 8);
  let at = overheadOf(values.length);
  for (const [n, value] of values.entries()) {
    bytes.writeUInt32BE(value.length, headBytes + 4 * n);
    bytes.set(value, at);
    at += value.length;
  }
  return bytes;
}

/** @throws LogError `corrupt`, `newer_format` */
export function readRecord(from: Uint8Array): LogRecord {
  const bytes = Buffer.from(from.buffer, from.byteOffset, from.length);
  if ((bytes[0] ?? 0) > version)
    throw new LogError('newer_format', { detail: `version ${bytes[0]}, known are 1 to 1` });
  if (bytes[0] !== version || bytes.length < headBytes) throw new LogError('corrupt', { detail: 'no record' });
  const first = Number(bytes.readBigUInt64BE(1 + idBytes));
  const count = bytes.readUInt32BE(1 + idBytes + 8);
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
  readonly #writer: Uint8Array;
  #number = 0;

  /** `writer`: 8 random bytes. */
  constructor(writer: Uint8Array) {
    this.#writer = writer;
  }

  next(): Uint8Array {
    const id = Buffer.alloc(idBytes);
    id.set(this.#writer);
    id.writeUInt32BE((this.#number = (this.#number + 1) % 2 ** 32), 8);
    return id;
  }
}
