// The building blocks of the binary message format. `Reader` and `Writer` move over the bytes of one message. A `Field`
// writes and reads one value: the simple ones are integers, flags, texts and bytes, and `optional`, `list`, `group` and
// `added` compose them. layouts.ts builds each message from these.
import { ProtocolError } from '@muster/base';
import type { Capability } from '../capabilities.ts';
import { CloseCode } from '../close-code.ts';
import { isShortAscii, StringCache, writeAscii } from '../value/fast/string-cache.ts';

/** Reads the fields of one message, and never beyond its end. */
export class Reader {
  readonly bytes: Buffer;
  /** The position of the next field. */
  at: number;
  readonly end: number;

  /** The message is the part of `bytes` from `at` to `end`. Default: all of it. */
  constructor(bytes: Uint8Array, at: number = 0, end: number = bytes.length) {
    this.bytes = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.at = at;
    this.end = end;
  }

  /** Number of bytes that were not read yet. */
  get left(): number {
    return this.end - this.at;
  }

  /** The bytes that were not read yet. */
  get unread(): Buffer {
    return this.bytes.subarray(this.at, this.end);
  }

  /** Returns the position of the next `size` bytes and skips them. */
  take(size: number): number {
    const start = this.at;
    if (size > this.end - start) throw malformed(`ends ${size - (this.end - start)} bytes too early`);
    this.at = start + size;
    return start;
  }
}

/** Memory for fields. */
export interface FieldWriter {
  /** The current memory. It may change with each `reserve`. */
  readonly bytes: Buffer;
  /** Reserves the next `size` bytes, and returns their position. */
  reserve(size: number): number;
  /** The rest of the message, which is not copied. */
  tail: Uint8Array | undefined;
}

/** Messages share memory of this size, in bytes. */
const slab = 8_192;

/** Collects the fields of a message. The payload stays a separate part without copying. */
export class Writer implements FieldWriter {
  bytes: Buffer = Buffer.allocUnsafeSlow(slab);
  tail: Uint8Array | undefined;
  /** Where the message begins. Earlier ones are in use. */
  #start = 0;
  #at = 0;

  reserve(size: number): number {
    if (this.#at + size > this.bytes.length) this.#move(size);
    const start = this.#at;
    this.#at = start + size;
    return start;
  }

  /** Discards the rest of a message that could not be encoded. */
  reset(): void {
    this.#at = this.#start;
    this.tail = undefined;
  }

  /** Ends the message and prepares the next one. */
  finish(): Uint8Array[] {
    const head = this.bytes.subarray(this.#start, this.#at);
    const tail = this.tail;
    this.#start = this.#at;
    this.tail = undefined;
    return tail === undefined || tail.length === 0 ? [head] : [head, tail];
  }

  /** Moves to a new buffer, with space for `size` more bytes of the message. */
  #move(size: number): void {
    const written = this.bytes.subarray(this.#start, this.#at);
    this.bytes = Buffer.allocUnsafeSlow(Math.max(slab, 2 * (written.length + size)));
    this.bytes.set(written);
    this.#start = 0;
    this.#at = written.length;
  }
}

/** A field: how it is written, how it is read, and its line in the specification. */
export interface Field<T> {
  readonly says: string;
  write(writer: FieldWriter, value: T): void;
  read(reader: Reader): T;
}

export type Fields<T> = { readonly [Name in keyof T]-?: Field<T[Name]> };

/**
 * A big-endian unsigned integer of `size` bytes. Messages mostly consist of these, and Node's own methods for any size
 * take several times as long.
 */
function uint(size: number): Field<number> {
  const end = 2 ** (8 * size);
  return {
    says: `u${8 * size}`,
    write(writer, value) {
      if (!Number.isSafeInteger(value) || value < 0 || value >= end) {
        throw new RangeError(`${value} does not fit a u${8 * size}`);
      }
      const start = writer.reserve(size);
      const { bytes } = writer;
      for (let at = start + size - 1, left = value; at >= start; at -= 1, left = Math.floor(left / 256))
        bytes[at] = left;
    },
    read(reader) {
      const { bytes } = reader;
      let value = 0;
      for (let at = reader.take(size); at < reader.at; at += 1) value = value * 256 + bytes[at]!;
      return value;
    },
  };
}

export const u8: Field<number> = uint(1);
export const u16: Field<number> = uint(2);
export const u32: Field<number> = uint(4);
export const u48: Field<number> = uint(6);

export const flag: Field<boolean> = {
  says: 'u8, 0 or 1',
  write(writer, value) {
    const at = writer.reserve(1);
    writer.bytes[at] = value ? 1 : 0;
  },
  read(reader) {
    const value = reader.bytes[reader.take(1)]!;
    if (value > 1) throw malformed(`has a flag of ${value}`);
    return value === 1;
  },
};

const names = new StringCache();

/** UTF-8 after its length. Invalid UTF-8 is rejected. */
export function text(max: number): Field<string> {
  return {
    says: `u16 length of at most ${max}, then UTF-8`,
    write(writer, value) {
      const isShort = isShortAscii(value);
      const size = isShort ? value.length : Buffer.byteLength(value);
      if (size > max) throw new RangeError(`a text of ${size} bytes exceeds the limit of ${max}`);
      u16.write(writer, size);
      const at = writer.reserve(size);
      if (isShort) writeAscii(writer.bytes, at, value);
      else writer.bytes.write(value, at);
    },
    read(reader) {
      const size = u16.read(reader);
      if (size > max) throw malformed(`has a text of ${size} bytes, more than ${max}`);
      const start = reader.take(size);
      return names.read(reader.bytes, start, start + size) ?? strictText(reader.bytes.subarray(start, start + size));
    },
  };
}

// Without `ignoreBOM`, a leading U+FEFF would be lost.
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function strictText(bytes: Uint8Array): string {
  try {
    return utf8.decode(bytes);
  } catch {
    throw malformed('has a text that is not UTF-8');
  }
}

const noBytes = Buffer.alloc(0);

/** Bytes after their length. */
export const bytes: Field<Uint8Array> = {
  says: 'u32 length, then bytes',
  write(writer, value) {
    u32.write(writer, value.length);
    const at = writer.reserve(value.length);
    if (value.length > 0) writer.bytes.set(value, at);
  },
  read(reader) {
    const size = u32.read(reader);
    const start = reader.take(size);
    return size === 0 ? noBytes : reader.bytes.subarray(start, start + size);
  },
};

/** Exactly this many bytes. */
export function fixed(size: number): Field<Uint8Array> {
  return {
    says: `${size} bytes`,
    write(writer, value) {
      if (value.length !== size) throw new RangeError(`${value.length} bytes instead of ${size}`);
      const at = writer.reserve(size);
      writer.bytes.set(value, at);
    },
    read(reader) {
      const start = reader.take(size);
      return reader.bytes.subarray(start, start + size);
    },
  };
}

/** An optional field. If it is absent, it takes one byte. */
export function optional<T>(field: Field<T>): Field<T | undefined> {
  return {
    says: `u8, 0 or 1; behind 1: ${field.says}`,
    write(writer, value) {
      const at = writer.reserve(1);
      writer.bytes[at] = value === undefined ? 0 : 1;
      if (value !== undefined) field.write(writer, value);
    },
    read: (reader) => (flag.read(reader) ? field.read(reader) : undefined),
  };
}

/** A field that was added after the first release. */
export interface AddedField<T> extends Field<T | undefined> {
  /** 1 to 255. A number is never reused for another field of the message. */
  readonly number: number;
  /** The field is left out for peers without this capability. */
  readonly needs: Capability;
  readonly field: Field<T>;
}

/**
 * Adds a field to an existing message. It is undefined if the peer did not send it. It is written before the message
 * (PROTOCOL.md, section 4), so its position in the table does not matter.
 */
export function added<T>(number: number, needs: Capability, field: Field<T>): AddedField<T> {
  const write = (): never => {
    throw new TypeError('An added field must be written before its message.');
  };
  return { says: `field ${number} with \`${needs}\`: ${field.says}`, number, needs, field, write, read: write };
}

/** The rest of the message. It must be the last field. */
export const rest: Field<Uint8Array> = {
  says: 'bytes to the end',
  write(writer, value) {
    writer.tail = value;
  },
  read(reader) {
    const start = reader.take(reader.left);
    return reader.bytes.subarray(start, reader.end);
  },
};

/** Maximum length of a list, so that reading a message takes at most some milliseconds. */
export const maxListed = 4_096;

/**
 * Maximum number of kills in a session that may arrive before their casts. The node remembers each until it has read
 * the cast.
 */
export const maxTombstones = 65_536;

/**
 * A count, then the items. The count is checked against the limit and the remaining bytes before memory is allocated.
 */
export function list<T>(item: Field<T>, min: number): Field<readonly T[]> {
  return {
    says: `u32 count of at most ${maxListed}, then each: ${item.says}`,
    write(writer, values) {
      if (values.length > maxListed)
        throw new RangeError(`a list of ${values.length} items exceeds the limit of ${maxListed}`);
      u32.write(writer, values.length);
      for (const value of values) item.write(writer, value);
    },
    read(reader) {
      const count = u32.read(reader);
      if (count > maxListed) throw malformed(`counts ${count} items, more than ${maxListed}`);
      if (count * min > reader.left) throw malformed(`counts ${count} items, more than it has bytes for`);
      // Most lists have one item, and a list that grows reserves room for many.
      const items: T[] = count === 0 ? [] : [item.read(reader)];
      while (items.length < count) items.push(item.read(reader));
      return items;
    },
  };
}

/** Several successive fields as an object. */
export function group<T extends object>(fields: Fields<T>): Field<T> {
  return successive(fields);
}

/** `known`: a property that needs no bytes. */
function successive<T extends object>(fields: Fields<T>, known?: readonly [key: keyof T, value: T[keyof T]]): Field<T> {
  const names = Object.keys(fields) as (keyof T)[];
  const each = names.map((name) => fields[name] as Field<T[keyof T]>);
  return {
    says: names.map((name) => `${String(name)} (${fields[name].says})`).join(', '),
    write(writer, value) {
      for (let i = 0; i < names.length; i++) each[i]!.write(writer, value[names[i]!]);
    },
    read(reader) {
      const value = {} as T;
      if (known !== undefined) value[known[0]] = known[1];
      for (let i = 0; i < names.length; i++) value[names[i]!] = each[i]!.read(reader);
      return value;
    },
  };
}

/** The fields of a message as an object, with what its tag has already said, such as `{ type: 'cast' }`. */
export function tagged<T extends object>(
  key: string,
  tag: string,
  fields: Readonly<Record<string, Field<unknown>>>,
): Field<T> {
  return successive(fields as Fields<T>, [key as keyof T, tag as T[keyof T]]);
}

export function malformed(what: string): ProtocolError {
  return new ProtocolError(CloseCode.badMessage, `The peer sent a message that ${what}.`);
}
