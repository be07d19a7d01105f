// The stored format of a plain object whose fields are all typed arrays (columns).

import { asBuffer } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { aligned, headerBytes, Tag, withHeader } from './form.ts';
import { arrayFrom, arrayOf } from './arrays.ts';

/** Minimum size in bytes for this format. */
const minBytes = 1_024;

/**
 * Encodes a plain object of typed arrays, such as a table of columns or a record batch. Each buffer is stored unchanged
 * and aligned, so that arrays can share its memory. Undefined for other values.
 */
export function encodeColumns(value: unknown, codec: ValueCodec): Buffer | undefined {
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype)
    return undefined;
  const columns: { name: string; code: number; bytes: Uint8Array }[] = [];
  let room = 0;
  for (const [name, column] of Object.entries(value)) {
    const array = arrayOf(column);
    if (array === undefined) return undefined;
    columns.push({ name, ...array });
    room += aligned(array.bytes.length);
  }
  if (room < minBytes) return undefined;
  const list = codec.pack(columns.map(({ name, code, bytes }) => [name, code, bytes.length]));
  const start = aligned(4 + list.length);
  const object = withHeader(Tag.columns, 0, start + room);
  object.writeUInt32LE(list.length, headerBytes);
  object.set(list, headerBytes + 4);
  let at = headerBytes + start;
  for (const { bytes } of columns) {
    object.set(bytes, at);
    at += aligned(bytes.length);
  }
  return object;
}

/** Decodes the result of `encodeColumns` without copying. @throws Error for an invalid body */
export function decodeColumns(body: Uint8Array, codec: ValueCodec): Record<string, unknown> {
  const length = asBuffer(body).readUInt32LE(0);
  const list = codec.unpack(body.subarray(4, 4 + length)) as [string, number, number][];
  let at = aligned(4 + length);
  const table = list.map(([name, code, size]) => {
    const column = at + size <= body.length ? arrayFrom(code, body.subarray(at, at + size)) : undefined;
    if (column === undefined) throw new TypeError(`the column "${name}" is missing`);
    at += aligned(size);
    return [name, column] as const;
  });
  return Object.fromEntries(table);
}
