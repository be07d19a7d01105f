import { spoil } from '#chance';
import { Ext, survivesUtf8 } from '../wire.ts';

/** Texts up to this length are written byte by byte. For longer ones, the native method is faster. */
const shortText = 31;

/** Buffers begin with this size in bytes, and grow fourfold. */
const firstBuffer = 1_024;

/** Large buffers return here, because allocating one for each batch would cost more than filling it. */
const pooledBytes = 65_536;
const maxPooled = 8;
const pool: Buffer[] = [];
const nothing = Buffer.alloc(0);

function bufferOf(bytes: number): Buffer {
  let size = firstBuffer;
  while (size < bytes) size *= 4;
  return (size === pooledBytes ? pool.pop() : undefined) ?? Buffer.allocUnsafeSlow(size);
}

/** The size of the msgpack header of a string with `size` bytes. */
function textHead(size: number): number {
  return size < 0x20 ? 1 : size < 0x100 ? 2 : size < 0x1_0000 ? 3 : 5;
}

const number = new DataView(new ArrayBuffer(8));
const numberBytes = new Uint8Array(number.buffer);

/**
 * Writes single values as msgpack into a buffer that grows up to a limit. Each method returns false if the value does not fit, or
 * has no form here.
 *
 * It is the base of `PlainWriter`, without which 23 % fewer small rows arrive per second:
 * `npm run bench -- rows --only rows/100B/1node/by-row`.
 */
export class ScalarWriter {
  /** Whether a write has failed because it would exceed the limit. */
  isFull = false;
  protected bytes: Buffer = nothing;
  protected at = 0;
  #limit = 0;
  /** The lower one of the buffer's size and the limit. */
  #end = 0;
  /** The bytes used in the last released buffer. */
  #lastUsed = 0;

  /** Nothing is written beyond this number of bytes. */
  protected limitTo(bytes: number): void {
    this.isFull = false;
    this.#limit = bytes;
    this.#end = Math.min(bytes, this.bytes.length);
  }

  /** Returns the buffer to the pool. The next buffer is allocated large enough for as many bytes. */
  protected release(): void {
    spoil(this.bytes);
    if (this.bytes.length === pooledBytes && pool.length < maxPooled) pool.push(this.bytes);
    this.#lastUsed = this.at;
    this.bytes = nothing;
    this.#end = 0;
  }

  /** Switches to a new buffer. The values already written keep the old one. */
  protected renew(size: number): void {
    this.bytes = Buffer.allocUnsafeSlow(size);
    this.at = 0;
  }

  protected room(bytes: number): boolean {
    return this.at + bytes <= this.#end || this.#grow(bytes);
  }

  #grow(bytes: number): boolean {
    const needed = this.at + bytes;
    this.isFull = needed > this.#limit;
    if (this.isFull) return false;
    if (needed > this.bytes.length) this.bytes = this.larger(needed);
    this.limitTo(this.#limit);
    return true;
  }

  /** Returns a buffer of at least `needed` bytes, with a copy of the bytes written so far. */
  protected larger(needed: number): Buffer {
    const larger = bufferOf(Math.max(needed, this.#lastUsed));
    larger.set(this.bytes.subarray(0, this.at));
    return larger;
  }

  protected token(value: number): boolean {
    if (!this.room(1)) return false;
    this.bytes[this.at++] = value;
    return true;
  }

  protected undefined(): boolean {
    if (!this.room(3)) return false;
    this.bytes[this.at++] = 0xd4;
    this.bytes[this.at++] = Ext.undefined;
    this.bytes[this.at++] = 0;
    return true;
  }

  protected number(value: number): boolean {
    if (!this.room(9)) return false;
    const { bytes } = this;
    if (value >>> 0 !== value) return this.#negativeOrFloat(value);
    if (value < 0x40) {
      if (Object.is(value, -0)) return false;
      bytes[this.at++] = value;
    } else if (value < 0x100) {
      bytes[this.at++] = 0xcc;
      bytes[this.at++] = value;
    } else if (value < 0x1_0000) {
      bytes[this.at++] = 0xcd;
      bytes[this.at++] = value >>> 8;
      bytes[this.at++] = value;
    } else {
      bytes[this.at++] = 0xce;
      this.#uint32(value);
    }
    return true;
  }

  #negativeOrFloat(value: number): boolean {
    const { bytes } = this;
    if (value >> 0 !== value) {
      number.setFloat64(0, value);
      return this.#eight(0xcb);
    }
    if (value < -0x8000) {
      bytes[this.at++] = 0xd2;
      this.#uint32(value);
    } else if (value < -0x80) {
      bytes[this.at++] = 0xd1;
      bytes[this.at++] = value >>> 8;
      bytes[this.at++] = value;
    } else {
      if (value < -0x20) bytes[this.at++] = 0xd0;
      bytes[this.at++] = value;
    }
    return true;
  }

  protected bigint(value: bigint): boolean {
    if (!this.room(9)) return false;
    const isSigned = BigInt.asIntN(64, value) === value;
    if (isSigned) number.setBigInt64(0, value);
    else if (BigInt.asUintN(64, value) === value) number.setBigUint64(0, value);
    else return false;
    return this.#eight(isSigned ? 0xd3 : 0xcf);
  }

  protected text(text: string): boolean {
    const { length } = text;
    let { at } = this;
    if (length > shortText || at + length >= this.#end) return this.#longText(text);
    const { bytes } = this;
    bytes[at++] = 0xa0 | length;
    for (let i = 0; i < length; i++) {
      const unit = text.charCodeAt(i);
      if (unit >= 0x80) return this.#longText(text);
      bytes[at++] = unit;
    }
    this.at = at;
    return true;
  }

  /** Returns false for a lone surrogate or a leading byte order mark, which would not survive decoding. */
  #longText(text: string): boolean {
    if (!this.room(3 * text.length + 5) && !this.room(Buffer.byteLength(text) + 5)) return false;
    const { bytes, at } = this;
    // Most texts have as many bytes as characters.
    const expected = textHead(text.length);
    const size = bytes.write(text, at + expected);
    if (size !== text.length && !survivesUtf8(text)) return false;
    const head = textHead(size);
    if (head !== expected) bytes.copyWithin(at + head, at + expected, at + expected + size);
    if (head === 1) bytes[at] = 0xa0 | size;
    else this.#sizeHead(0xd9, size);
    this.at = at + head + size;
    return true;
  }

  protected binary(value: Uint8Array): boolean {
    const size = value.byteLength;
    if (!this.room(5 + size)) return false;
    this.#sizeHead(0xc4, size);
    this.bytes.set(value, this.at);
    this.at += size;
    return true;
  }

  /** Writes the header of an array. */
  protected listHead(length: number): boolean {
    if (!this.room(length > 0xffff ? 5 : 3)) return false;
    if (length < 16) this.bytes[this.at++] = 0x90 | length;
    else if (length > 0xffff) {
      this.bytes[this.at++] = 0xdd;
      this.#uint32(length);
    } else {
      this.bytes[this.at++] = 0xdc;
      this.bytes[this.at++] = length >>> 8;
      this.bytes[this.at++] = length;
    }
    return true;
  }

  /** Writes a type byte and a size. `token` is the type for 1-byte sizes; the types for 2 and 4 bytes follow it. */
  #sizeHead(token: number, size: number): void {
    const { bytes } = this;
    if (size < 0x100) bytes[this.at++] = token;
    else if (size < 0x1_0000) {
      bytes[this.at++] = token + 1;
      bytes[this.at++] = size >>> 8;
    } else {
      bytes[this.at++] = token + 2;
      return this.#uint32(size);
    }
    bytes[this.at++] = size;
  }

  /** Appends raw bytes. */
  protected copy(source: Uint8Array): boolean {
    if (!this.room(source.length)) return false;
    const { bytes } = this;
    let { at } = this;
    if (source.length > shortText) bytes.set(source, at);
    else for (let i = 0; i < source.length; i++) bytes[at + i] = source[i]!;
    this.at = at += source.length;
    return true;
  }

  /** Dates from 1970 to 2106 take 6 bytes, or 10 with a fraction of a second. All other dates take 15. */
  protected date(value: Date): boolean {
    if (!this.room(15)) return false;
    const time = Date.prototype.getTime.call(value);
    const seconds = Math.floor(time / 1_000);
    const nanoseconds = (time - 1_000 * seconds) * 1_000_000;
    const { bytes } = this;
    if (Number.isNaN(time)) {
      bytes[this.at++] = 0xd4;
      bytes[this.at++] = Ext.date;
      bytes[this.at++] = 0xff;
    } else if (seconds >>> 0 !== seconds) {
      bytes[this.at++] = 0xc7;
      bytes[this.at++] = 12;
      bytes[this.at++] = Ext.date;
      this.#uint32(nanoseconds);
      this.at = bytes.writeBigInt64BE(BigInt(seconds), this.at);
    } else {
      bytes[this.at++] = nanoseconds === 0 ? 0xd6 : 0xd7;
      bytes[this.at++] = Ext.date;
      if (nanoseconds > 0) this.#uint32(4 * nanoseconds);
      this.#uint32(seconds);
    }
    return true;
  }

  #uint32(value: number): void {
    const { bytes } = this;
    bytes[this.at++] = value >>> 24;
    bytes[this.at++] = value >>> 16;
    bytes[this.at++] = value >>> 8;
    bytes[this.at++] = value;
  }

  #eight(token: number): boolean {
    const { bytes } = this;
    bytes[this.at++] = token;
    for (let i = 0; i < 8; i++) bytes[this.at++] = numberBytes[i]!;
    return true;
  }
}
