// The default codec of a `Store`: converts values to the bytes of stored objects (see form.ts), and back.

import { asBuffer, ClusterError } from '@muster/base';
import { excess, hasEscapedKeys, ValueCodec, type RefHook, type ValueLimits } from '@muster/rexi';
import { arrayFrom, arrayOf } from './arrays.ts';
import { decodeColumns, encodeColumns } from './columns.ts';
import { aligned, argumentOf, headerBytes, isRaw, NewerFormat, Tag, tagOf, withHeader } from './form.ts';
import { findSerializer, serializerFor } from './serializers.ts';

/** Encodes values as bytes. */
export interface StoreCodec {
  encode(value: unknown): Uint8Array;
  /** The bytes belong to the cache. With `shared`, the value may use their memory, because nobody changes it. */
  decode(bytes: Uint8Array, shared: boolean): unknown;
}

/** The code of a Uint8Array. */
const uint8 = 1;
/** An incomplete surrogate pair, which UTF-8 cannot represent. */
const halves = /\p{Surrogate}/u;
/** 1 GiB: objects are sent in chunks and can be larger than messages. */
const objectLimits: Partial<ValueLimits> = { bytes: 2 ** 30, items: 2 ** 26 };

/**
 * Encodes each value in the cheapest format: bytes unchanged and without copying, text as UTF-8, typed arrays and plain
 * objects of them as their memory, values of a registered serializer in its format, and anything else packed. The
 * object contains the format. Decoding never runs code from the data.
 */
export function storeCodec(refs: RefHook, limits: Partial<ValueLimits> = objectLimits): StoreCodec {
  const met: Set<string> = new Set();
  const encode = (value: object): string | undefined => {
    const key = refs.encode(value);
    if (key !== undefined) met.add(key);
    return key;
  };
  const values = new ValueCodec({ refs: { ...refs, encode }, limits });
  return {
    encode(value) {
      met.clear();
      const object = encodeCustom(value) ?? encodePlain(value, values);
      if (met.size > 0) references.set(object, [...met]);
      if (object.length <= values.limits.bytes) return object;
      const text = `The value is not serializable: it has ${object.length} bytes, ${excess(values.limits, 'bytes')}.`;
      throw new ClusterError('not_serializable', text);
    },
    decode(bytes, shared) {
      const tag = tagOf(bytes);
      // Packed values and text are decoded into new memory. Others use the memory of the bytes, so they need a copy
      // unless sharing is allowed.
      const own =
        shared || tag === Tag.value || tag === Tag.escaped || tag === Tag.text ? bytes : new Uint8Array(bytes);
      return tag === 0 ? asBuffer(own) : decode(own, tag, values);
    },
  };
}

const references: WeakMap<Uint8Array, readonly string[]> = new WeakMap();

/** The unique keys of all references in an encoded value. */
export function referencesIn(object: Uint8Array): readonly string[] {
  return references.get(object) ?? [];
}

function encodePlain(value: unknown, values: ValueCodec): Uint8Array {
  if (typeof value === 'string' && !halves.test(value)) return encodeText(value);
  const array = arrayOf(value);
  if (array !== undefined) return encodeArray(array.code, array.bytes);
  return encodeColumns(value, values) ?? encodeValue(value, values);
}

function encodeText(text: string): Uint8Array {
  const object = withHeader(Tag.text, 0, Buffer.byteLength(text));
  object.write(text, headerBytes);
  return object;
}

function encodeArray(code: number, bytes: Uint8Array): Uint8Array {
  if (code === uint8 && isRaw(bytes)) return bytes;
  return code === uint8 ? joined(Tag.bytes, 0, bytes) : joined(Tag.array, code, bytes);
}

function encodeValue(value: unknown, values: ValueCodec): Uint8Array {
  const packed = values.pack(value);
  return joined(hasEscapedKeys(packed) ? Tag.escaped : Tag.value, 0, packed);
}

function encodeCustom(value: unknown): Uint8Array | undefined {
  const found = serializerFor(value);
  if (found === undefined) return undefined;
  const { name, serializer } = found;
  const made: unknown = serializer.encode(value);
  if (!(made instanceof Uint8Array)) throw new TypeError(`The serializer "${name}" made no bytes.`);
  const start = aligned(name.length);
  const object = withHeader(Tag.custom, name.length, start + made.length);
  object.fill(0, headerBytes, headerBytes + start).write(name, headerBytes, 'latin1');
  object.set(made, headerBytes + start);
  return object;
}

function joined(tag: number, argument: number, body: Uint8Array): Uint8Array {
  const object = withHeader(tag, argument, body.length);
  object.set(body, headerBytes);
  return object;
}

function decode(object: Uint8Array, tag: number, values: ValueCodec): unknown {
  const body = object.subarray(headerBytes);
  switch (tag) {
    case Tag.value:
    case Tag.escaped:
      return values.unpack(body);
    case Tag.bytes:
      return asBuffer(body);
    case Tag.text:
      return asBuffer(body).toString();
    case Tag.array:
      return arrayFrom(argumentOf(object), body) ?? unreadable('an array of no known class');
    case Tag.columns:
      return decodeColumns(body, values);
    case Tag.custom:
      return decodeCustom(body, argumentOf(object));
    default:
      throw new NewerFormat(`form ${tag}`);
  }
}

function decodeCustom(body: Uint8Array, length: number): unknown {
  const name = asBuffer(body).toString('latin1', 0, length);
  const serializer = findSerializer(name);
  if (serializer === undefined) return unreadable(`what the serializer "${name}" wrote, which is not registered here`);
  return serializer.decode(body.subarray(aligned(length)));
}

function unreadable(what: string): never {
  throw new TypeError(`it is ${what}`);
}
