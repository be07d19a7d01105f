// Validates packed values (see wire.ts) without decoding them, so that a peer cannot crash or stall the decoder.

import { ProtocolError } from '@muster/base';
import { CloseCode } from '../close-code.ts';
import { extWeight, keyText } from './guard-ext.ts';
import type { ValueLimits } from './limits.ts';
import { valueLimits } from './limits.ts';
import { Ext, HEAVY, MAX_FIELDS, MAX_RECORDS, isHeader, mapWeight } from './wire.ts';

/** For each first byte, the number of following bytes that need no check. `LOOK`: the value must be checked. */
const LOOK = 0xff;
const plain = Uint8Array.from({ length: 256 }, (_, token) => plainBytes(token) ?? LOOK);

/** The type of the innermost container. In a Map, keys and values alternate. The items of a Set are hashed. */
const LIST = 0;
const MAP = 1;
const SET = 2;

/**
 * Checks a packed value before it is decoded: nesting, weight, lengths, keys, record definitions and extensions. An
 * accepted value can be decoded without errors, in bounded time and memory. With `rows`, it must be a batch with
 * exactly that many rows. Returns the size of its binaries in bytes.
 * @throws ProtocolError `badValue`
 */
export function guard(bytes: Uint8Array, limits: ValueLimits, rows?: number): number {
  if (bytes.length > limits.bytes) refuse(`more than ${limits.bytes} bytes`);
  if (!isHeader(bytes[0])) refuse('an unknown header');
  if (scan.run(bytes, limits, rows) !== bytes.length) refuse('trailing bytes');
  return scan.binaryBytes;
}

/** Returns the first rows of a checked batch as a new batch, without decoding them. */
export function firstRows(batch: Uint8Array, rows: number): Uint8Array {
  const cut = Buffer.from(batch);
  const token = cut[1]!;
  // Only the row count changes, because records are defined in the rows that remain.
  if (token < 0xa0) cut[1] = 0x90 | rows;
  else cut.writeUIntBE(rows, 2, 2 << (token - 0xdc));
  return cut.subarray(0, scan.run(cut, valueLimits, rows));
}

const nothing = Buffer.alloc(0);

/** The lowest id of a record. */
const firstRecord = 0x40;

/** Checks one value after the other. It has its own stack, so that deep values cannot overflow the call stack. */
class Scan {
  /** The total size of the binaries in the last scanned value. */
  binaryBytes = 0;
  #bytes: Buffer = nothing;
  #limits: ValueLimits = valueLimits;
  #depth = 0;
  /** Number of keys of each record, by id. Negative: undefined record. */
  readonly #records: Int8Array = new Int8Array(MAX_RECORDS);
  /** The keys of the definition that is being checked, and leftovers of longer ones. */
  readonly #keys: string[] = [];
  #position = 1;
  #items = 1;
  /** Entries of Maps and Sets. */
  #entries = 0;
  /** Number of values or Map entries that are left in the innermost container. */
  #left = 1;
  #within = LIST;
  /** `#left` and `#within` of the outer containers. */
  readonly #above: number[] = [];

  /** Returns the end of the value. */
  run(bytes: Uint8Array, limits: ValueLimits, rows: number | undefined): number {
    this.#bytes = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#limits = limits;
    this.#depth = rows === undefined ? limits.depth : limits.depth + 1;
    this.#position = this.#items = this.#left = 1;
    this.#within = LIST;
    this.#entries = this.binaryBytes = 0;
    this.#records.fill(-1);
    if (this.#above.length > 0) this.#above.length = 0; // The previous value was rejected.
    try {
      if (rows !== undefined && this.#listLength(this.#byte()) !== rows) refuse(`not a batch of ${rows} rows`);
      this.#position = 1;
      this.#pass(this.#bytes);
      return this.#position;
    } finally {
      this.#bytes = nothing; // It may be large.
    }
  }

  #pass(bytes: Buffer): void {
    do {
      while (this.#left > 0) {
        this.#left--;
        if (this.#within === MAP) this.#mapKey();
        const token = this.#byte();
        if (plain[token] === LOOK) this.#checkOne(token);
        else this.#position += plain[token]!;
        if (this.#within === LIST) this.#skipPlain(bytes);
      }
    } while (this.#leave());
    if (this.#position > bytes.length) refuse('it is cut short');
  }

  /** Skips plain values and texts of up to 255 bytes in a list. Most values in rows are plain, so this loop uses only local variables. */
  #skipPlain(bytes: Buffer): void {
    let position = this.#position;
    let left = this.#left;
    while (left > 0) {
      // Beyond the end, the byte is undefined and also needs a check.
      const token = bytes[position]!;
      const skip = plain[token] ?? LOOK;
      if (skip !== LOOK) position += 1 + skip;
      else if (token === 0xd9 && position + 1 < bytes.length) position += 2 + bytes[position + 1]!;
      else break;
      left--;
    }
    this.#position = position;
    this.#left = left;
  }

  #checkOne(token: number): void {
    if (token < 0x80) return this.#repeatRecord(this.#records[token - firstRecord]!);
    if (token < 0x90) return this.#enter(token & 0x0f, MAP);
    if (token < 0xa0) return this.#enter(token & 0x0f, LIST);
    if (token <= 0xc6) return this.#bin(token);
    if (token <= 0xc9) return this.#ext(this.#uint(1 << (token - 0xc7)), token);
    if (token <= 0xd8) return this.#ext(1 << (token - 0xd4), token);
    if (token <= 0xdb) return this.#skip(this.#uint(1 << (token - 0xd9)));
    return token <= 0xdd
      ? this.#enter(this.#uint(2 << (token - 0xdc)), LIST)
      : this.#enter(this.#uint(2 << (token - 0xde)), MAP);
  }

  #repeatRecord(keys: number): void {
    if (keys < 0) refuseUndefined();
    this.#enter(keys, LIST);
  }

  #enter(count: number, within: number): void {
    if (this.#above.length === 2 * this.#depth) refuse(`nested deeper than ${this.#depth}`);
    if (within !== LIST) this.#hash(count);
    this.#weigh(within === MAP ? mapWeight(count) : within === SET ? HEAVY - 1 + count : count);
    this.#above.push(this.#left, this.#within);
    this.#left = count;
    this.#within = within;
  }

  #hash(entries: number): void {
    this.#entries += entries;
    const { entries: max = Infinity } = this.#limits;
    if (this.#entries > max) refuse(`more than ${max} entries of Maps and Sets`);
  }

  #leave(): boolean {
    if (this.#above.length === 0) return false;
    this.#within = this.#above.pop()!;
    this.#left = this.#above.pop()!;
    return true;
  }

  #weigh(items: number): void {
    this.#items += items;
    if (this.#items > this.#limits.items) refuse(`more than ${this.#limits.items} items`);
  }

  #bin(token: number): void {
    if (token === 0xc1) refuse('the byte 0xc1');
    this.#weigh(HEAVY - 1);
    const length = this.#uint(1 << (token - 0xc4));
    this.binaryBytes += length;
    this.#skip(length);
  }

  #ext(length: number, token: number): void {
    const type = this.#byte();
    if (token === 0xd4 && type === Ext.record) return this.#define(this.#byte());
    if (token === 0xd4 && type === Ext.set) return this.#set();
    const start = this.#position;
    this.#skip(length);
    const payload = this.#bytes.subarray(start, this.#position);
    if (token === 0xd4 && type === Ext.undefined && payload[0] === 0) return;
    if (type === Ext.typed) this.binaryBytes += length;
    // V8 hashes only 64 bits of a bigint. Colliding ones in a Set would make each insertion slow.
    if (type === Ext.big && this.#within === SET) refuse('a big integer in a Set');
    this.#weigh(extWeight(type, payload) ?? refuse(`an extension of type ${type}`));
  }

  #set(): void {
    if (this.#byte() !== 0) refuse('a Set with a wrong filler');
    this.#enter(this.#listLength(this.#byte()) ?? refuse('a Set of no array'), SET);
  }

  #define(id: number): void {
    const count = this.#listLength(this.#byte());
    if (id < firstRecord || id > 0x7f || this.#records[id - firstRecord]! >= 0) refuse('a record with a wrong id');
    if (count === undefined || count > MAX_FIELDS) refuse(`a record of no array of at most ${MAX_FIELDS} keys`);
    const keys = this.#keys;
    for (let at = 0; at < count; at += 1) {
      const key = this.#stringKey(this.#byte()) ?? refuse('a record with a key that is no string');
      for (let before = 0; before < at; before += 1) if (keys[before] === key) refuse('a record with one key twice');
      keys[at] = key;
    }
    this.#records[id - firstRecord] = count;
    this.#enter(count, LIST);
  }

  #mapKey(): void {
    const token = this.#byte();
    if (this.#stringKey(token) !== undefined) return;
    const skip = plain[token]!;
    if (skip !== LOOK) this.#position += skip;
    else if (token !== 0xd4 || this.#uint(2) !== 0) refuse('a Map with a key of a wrong type');
  }

  /** Reads the key that starts with `token`. Undefined: it is no string. */
  #stringKey(token: number): string | undefined {
    if ((token < 0xa0 || token > 0xbf) && (token < 0xd9 || token > 0xdb)) return undefined;
    const length = token <= 0xbf ? token & 0x1f : this.#uint(1 << (token - 0xd9));
    if (length > this.#limits.keyBytes) refuse(`a key of more than ${this.#limits.keyBytes} bytes`);
    const start = this.#position;
    this.#skip(length);
    return keyText(this.#bytes, start, this.#position) ?? refuse('a key that is "__proto__" or no UTF-8');
  }

  #listLength(token: number): number | undefined {
    if (token >= 0x90 && token < 0xa0) return token & 0x0f;
    return token === 0xdc || token === 0xdd ? this.#uint(2 << (token - 0xdc)) : undefined;
  }

  #byte(): number {
    return this.#bytes[this.#position++] ?? refuse('it is cut short');
  }

  #uint(size: number): number {
    const start = this.#position;
    this.#skip(size);
    return this.#bytes.readUIntBE(start, size);
  }

  #skip(length: number): void {
    this.#position += length;
    if (this.#position > this.#bytes.length) refuse('it is cut short');
  }
}

const scan = new Scan();

/** The number of bytes that follow `token` in a number or short string. */
function plainBytes(token: number): number | undefined {
  if (token < 0x40 || token >= 0xe0) return 0; // small integers
  if (token >= 0xa0 && token < 0xc0) return token & 0x1f; // short strings
  if (token === 0xc0 || token === 0xc2 || token === 0xc3) return 0; // nil, false, true
  if (token === 0xca || token === 0xcb) return 4 << (token - 0xca); // floats
  if (token >= 0xcc && token <= 0xcf) return 1 << (token - 0xcc); // unsigned integers
  if (token >= 0xd0 && token <= 0xd3) return 1 << (token - 0xd0); // integers
  return undefined;
}

/** Stores and actors recognise this error by its `detail`, and add their own advice. */
function refuseUndefined(): never {
  const why = 'An earlier build of Muster wrote some objects without the names of their fields';
  const text = `The value was rejected: a record that is not defined. ${why}; upgrade the process that wrote it.`;
  throw new ProtocolError(CloseCode.badValue, text, { detail: 'field names' });
}

function refuse(what: string): never {
  throw new ProtocolError(CloseCode.badValue, `The value was rejected: ${what}.`);
}
