// Converts typed arrays and ArrayBuffers to bytes plus a type code, and back, for the store's codec.

import { types } from 'node:util';

type Elements =
  | Int8ArrayConstructor
  | Uint8ArrayConstructor
  | Uint8ClampedArrayConstructor
  | Int16ArrayConstructor
  | Uint16ArrayConstructor
  | Int32ArrayConstructor
  | Uint32ArrayConstructor
  | Float32ArrayConstructor
  | Float64ArrayConstructor
  | BigInt64ArrayConstructor
  | BigUint64ArrayConstructor;

/** The same codes as in packed values. */
const classes: ReadonlyMap<number, Elements> = new Map<number, Elements>([
  [0, Int8Array],
  [1, Uint8Array],
  [2, Uint8ClampedArray],
  [3, Int16Array],
  [4, Uint16Array],
  [5, Int32Array],
  [6, Uint32Array],
  [7, Float32Array],
  [8, Float64Array],
  [9, BigInt64Array],
  [10, BigUint64Array],
]);
const codes: ReadonlyMap<string, number> = new Map(Array.from(classes, ([code, { name }]) => [name, code]));
/** The type code of an ArrayBuffer. */
const arrayBufferCode = 16;

/** The bytes of a typed array or an ArrayBuffer with the code of its class. Undefined for other values. */
export function arrayOf(value: unknown): { readonly code: number; readonly bytes: Uint8Array } | undefined {
  if (types.isArrayBuffer(value)) return { code: arrayBufferCode, bytes: new Uint8Array(value) };
  if (!types.isTypedArray(value)) return undefined;
  const code = codes.get(value[Symbol.toStringTag]);
  return code === undefined ? undefined : { code, bytes: value instanceof Uint8Array ? value : bytesOf(value) };
}

/**
 * Creates an array from bytes. It shares their memory if the alignment allows. Undefined: they do not fit the class.
 */
export function arrayFrom(code: number, bytes: Uint8Array): unknown {
  if (code === arrayBufferCode) return new Uint8Array(bytes).buffer;
  const elements = classes.get(code);
  if (elements === undefined || bytes.byteLength % elements.BYTES_PER_ELEMENT !== 0) return undefined;
  if (elements === Uint8Array) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const view = bytes.byteOffset % elements.BYTES_PER_ELEMENT === 0 ? bytes : new Uint8Array(bytes);
  return new elements(view.buffer as ArrayBuffer, view.byteOffset, view.byteLength / elements.BYTES_PER_ELEMENT);
}

function bytesOf({ buffer, byteOffset, byteLength }: NodeJS.TypedArray): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}
