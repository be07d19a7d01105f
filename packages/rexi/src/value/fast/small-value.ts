import { Buffer, isAscii } from 'node:buffer';
import { addBallast } from '../../ballast.ts';
import { minLarge } from '../../large-memory.ts';
import type { ValueLimits } from '../limits.ts';
import { Ext, HEADER, HEAVY, MAX_RECORDS } from '../wire.ts';

/**
 * Values up to this size in bytes are read here, and so are those from `minLarge` on. In between, guard and decoder
 * cost little in comparison.
 */
const maxBytes = 256;

/** The decoder compiles code for the records of each batch, which pays only for more rows, or more items, than these. */
const [maxRows, maxItems] = [32, 1_024];

/** Texts up to this length are checked byte by byte. */
const shortText = 256;

/** Returned for values that this class does not support. */
export const elsewhere: unique symbol = Symbol('elsewhere');

/** Number of remembered record definitions, a power of two. */
const cacheSize = 64;

/** The keys of a record, and their encoded form. */
interface Definition {
  readonly bytes: Uint8Array;
  readonly keys: readonly string[];
}

const nothing = Buffer.alloc(0);
const float = new DataView(new ArrayBuffer(8));

/**
 * Reads plain values of few items in one pass: numbers, ASCII strings, binaries, lists and objects. Most arguments and
 * results are like this, and so are batches of large rows. It accepts only what the guard would accept, and leaves
 * everything else to guard and decoder, which also report errors.
 *
 * With guard and decoder alone, the rate of small calls falls by 13 %: `npm run bench -- call --only 64-in-flight`.
 */
export class SmallValues {
  readonly #limits: ValueLimits;
  readonly #maxItems: number;
  readonly #known: (Definition | undefined)[] = Array.from({ length: cacheSize });
  #bytes: Buffer = nothing;
  /** Infinity after an unsupported value, so that nothing more is read. */
  #at = 0;
  #items = 0;
  /** Number of records so far, and their keys by id. */
  #records = 0;
  readonly #keys: (readonly string[])[] = [];

  constructor(limits: ValueLimits) {
    this.#limits = limits;
    this.#maxItems = Math.min(maxItems, limits.items);
  }

  /** Returns the value, or `elsewhere`. */
  read(bytes: Uint8Array): unknown {
    return bytes.length <= maxBytes || bytes.length >= minLarge ? this.#read(bytes, 0) : elsewhere;
  }

  /** Returns the rows of a batch that has exactly `count` rows, or `elsewhere`. */
  readRows(bytes: Uint8Array, count: number): unknown[] | typeof elsewhere {
    const rows = count <= maxRows ? this.#read(bytes, -1) : elsewhere;
    return Array.isArray(rows) && rows.length === count ? rows : elsewhere;
  }

  #read(bytes: Uint8Array, depth: number): unknown {
    if (bytes.length > this.#limits.bytes || bytes[0] !== HEADER || !Buffer.isBuffer(bytes)) return elsewhere;
    this.#bytes = bytes;
    this.#at = this.#items = 1;
    this.#records = 0;
    const value = this.#value(depth);
    this.#bytes = nothing; // It may be large.
    return this.#at === bytes.length ? value : elsewhere;
  }

  #value(depth: number): unknown {
    const token = this.#byte();
    if (token < 0x40) return token;
    if (token < 0x40 + this.#records) return this.#record(this.#keys[token - 0x40]!, depth);
    if (token >= 0xe0) return token - 0x100;
    if (token >= 0xa0 && token < 0xc0) return this.#text(token & 0x1f);
    if (token >= 0x90 && token < 0xa0) return this.#list(token & 0x0f, depth);
    switch (token) {
      case 0xc0:
        return null;
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xc4:
      case 0xc5:
      case 0xc6:
        return this.#binary(this.#uint(1 << (token - 0xc4)));
      case 0xcb:
        return this.#float();
      case 0xcc:
      case 0xcd:
      case 0xce:
        return this.#uint(1 << (token - 0xcc));
      case 0xd4:
        return this.#extension(depth);
      case 0xd9:
      case 0xda:
      case 0xdb:
        return this.#text(this.#uint(1 << (token - 0xd9)));
      case 0xdc:
        return this.#list(this.#uint(2), depth);
      default:
        return this.#giveUp();
    }
  }

  #giveUp(): undefined {
    this.#at = Infinity;
  }

  #byte(): number {
    return this.#bytes[this.#at++] ?? 0;
  }

  #uint(size: number): number {
    let value = 0;
    for (let left = size; left > 0; left -= 1) value = value * 0x100 + this.#byte();
    return value;
  }

  #float(): number {
    for (let i = 0; i < 8; i += 1) float.setUint8(i, this.#bytes[this.#at++] ?? 0);
    return float.getFloat64(0);
  }

  #text(length: number): string | undefined {
    const start = this.#at;
    const end = start + length;
    if (end > this.#bytes.length || !isAsciiBetween(this.#bytes, start, end)) return this.#giveUp();
    this.#at = end;
    return asciiBetween(this.#bytes, start, end);
  }

  /** A copy, whose memory is not filled with zeros first. */
  #binary(length: number): Buffer | undefined {
    const start = this.#at;
    const end = start + length;
    this.#items += HEAVY - 1;
    if (end > this.#bytes.length || this.#items > this.#maxItems) return this.#giveUp();
    this.#at = end;
    addBallast(length);
    const copy = Buffer.allocUnsafeSlow(length);
    this.#bytes.copy(copy, 0, start, end);
    return copy;
  }

  /** Whether a container with this many values is allowed here. */
  #enters(count: number, depth: number): boolean {
    this.#items += count;
    return depth < this.#limits.depth && this.#items <= this.#maxItems;
  }

  #list(count: number, depth: number): unknown[] | undefined {
    if (!this.#enters(count, depth)) return this.#giveUp();
    const list: unknown[] = [];
    for (let i = 0; i < count; i += 1) list.push(this.#value(depth + 1));
    return list;
  }

  #extension(depth: number): unknown {
    const type = this.#byte();
    const next = this.#byte();
    if (type === Ext.undefined && next === 0) return undefined;
    if (type !== Ext.record || next !== 0x40 + this.#records || this.#records === MAX_RECORDS) return this.#giveUp();
    const keys = this.#definition();
    if (keys === undefined) return this.#giveUp();
    this.#keys[this.#records++] = keys;
    return this.#record(keys, depth);
  }

  #record(keys: readonly string[], depth: number): Record<string, unknown> | undefined {
    if (!this.#enters(keys.length, depth)) return this.#giveUp();
    const record: Record<string, unknown> = {};
    for (const key of keys) record[key] = this.#value(depth + 1);
    return record;
  }

  /** Returns the keys of a record definition, usually from the cache. */
  #definition(): readonly string[] | undefined {
    const start = this.#at;
    const count = this.#byte() - 0x90;
    if (count < 0 || count > 0x0f) return undefined;
    let hash = count;
    for (let left = count; left > 0; left -= 1) {
      const length = this.#byte() - 0xa0;
      if (length < 0 || length > Math.min(0x1f, this.#limits.keyBytes)) return undefined;
      for (const end = this.#at + length; this.#at < end; this.#at += 1) {
        const byte = this.#bytes[this.#at] ?? 0xff;
        if (byte >= 0x80) return undefined;
        hash = (hash * 31 + byte) | 0;
      }
    }
    const place = hash & (cacheSize - 1);
    const known = this.#known[place];
    if (known !== undefined && this.#matches(known.bytes, start)) return known.keys;
    const bytes = Uint8Array.prototype.slice.call(this.#bytes, start, this.#at);
    const keys = keysOf(bytes);
    if (keys !== undefined) this.#known[place] = { bytes, keys };
    return keys;
  }

  #matches(bytes: Uint8Array, start: number): boolean {
    if (bytes.length !== this.#at - start) return false;
    for (let i = 0; i < bytes.length; i += 1) if (bytes[i] !== this.#bytes[start + i]) return false;
    return true;
  }
}

/**
 * Reusable arrays of character codes, one for each length at which JavaScript builds a string faster than Node does.
 */
const units = Array.from({ length: 21 }, (_, length) => Array.from({ length }, () => 0));

function asciiBetween(bytes: Buffer, start: number, end: number): string {
  const short = end - start < units.length ? units[end - start] : undefined;
  if (short === undefined) return bytes.toString('latin1', start, end);
  for (let at = 0; at < short.length; at += 1) short[at] = bytes[start + at]!;
  return String.fromCharCode(...short);
}

function isAsciiBetween(bytes: Buffer, start: number, end: number): boolean {
  if (end - start > shortText) return isAscii(bytes.subarray(start, end));
  for (let at = start; at < end; at += 1) if (bytes[at]! >= 0x80) return false;
  return true;
}

/** Returns the keys of a definition. Undefined: they are invalid. */
function keysOf(bytes: Uint8Array): readonly string[] | undefined {
  const keys: string[] = [];
  for (let at = 1; at < bytes.length;) {
    const end = at + 1 + (bytes[at]! - 0xa0);
    keys.push(String.fromCharCode(...bytes.subarray(at + 1, end)));
    at = end;
  }
  return keys.includes('__proto__') || new Set(keys).size < keys.length ? undefined : keys;
}
