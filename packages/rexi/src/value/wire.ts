/**
 * The packed form of a value, for implementations in other languages.
 *
 *     packed  = header msgpack-value                nothing may follow
 *     header  = 0x10 | 0x11 | 0x13                  version 1; 0x11: marked maps may be inside; 0x13: and escaped keys
 *                                                   0x04 is added if it has a Uint8Array, a blob or a stream
 *
 * msgpack, with these meanings:
 *
 *     0x40..0x7f                a record of that id: the values of its keys follow, in order. The integers from 64 on
 *                               are therefore written as uint8 (0xcc) and up
 *     d4 72 id [key...]         defines the record id (0x40..0x7f), once a message, <= 64 different keys, and is its
 *                               first record: the values follow. A plain object is always a record or marked
 *     map                       a Map: scalar keys (string, number, boolean, nil, undefined, integer of 64 bits)
 *     int64, uint64             a bigint; all other numbers are integers below 2^32 or doubles
 *     bin                       a Buffer
 *     d4 00 00                  undefined
 *     d4 73 00 array            a Set
 *     ext 0x42                  a bigint beyond 64 bits: big-endian two's complement, at most 1024 bytes
 *     ext 0x74 code bytes       a typed array (see `elementBytes`), little-endian; code 16: an ArrayBuffer
 *     ext 0xff                  msgpack's timestamp; one byte ff: an invalid date
 *
 * Strings are UTF-8. No key is `__proto__` or starts with U+FEFF. All other extensions and 0xc1 are refused.
 *
 * A map whose first key is the string U+0000 is marked; the value of that key says what it stands for:
 *
 *     'object'  a plain object: the other entries. For one that no record can carry
 *     'map'     a Map: the other entries. For one with an escaped key
 *     'error'   class, name, message, and where known stack, code, cause, errors. The last of `errors` may be a list that begins with
 *               'muster.own': names and values in turn of all other fields that the error has (see error-form.ts)
 *     'ref'     key: a string that the hook turns back into its object
 *     'utf16'   bytes: a string as UTF-16, little-endian, because UTF-8 or its decoders would change it
 *     '-0'      negative zero
 *     'blob'    type, bytes, and for a File name and lastModified
 *     'stream'  isWeb, and either bytes, or number and salt (see attachments.ts)
 *
 * So that nothing else begins like that: in a Map whose first key starts with U+0000, and in a marked object or Map, one
 * more U+0000 is put in front of each string key that starts with it.
 *
 * Escaped keys: decoders drop a leading U+FEFF, and treat `__proto__` specially. So U+0000 is also put in front of a key
 * that starts with U+FEFF, and of the key `__proto__` of a Map. An object never has that key. Only a value with such a key
 * has the header 0x13. Builds without the capability `escaped-keys` reject that header, and may end the session for it. So
 * the sender looks at the header, and fails that one job instead (PROTOCOL.md, section 5).
 */
export const HEADER = 0x10;
export const MARKED = 0x01;
export const ESCAPED = 0x02;
export const ATTACHED = 0x04;

export function isHeader(byte: number | undefined): boolean {
  const plain = (byte ?? 0) & ~ATTACHED;
  return plain === HEADER || plain === (HEADER | MARKED) || plain === (HEADER | MARKED | ESCAPED);
}

/** Whether a packed value or batch may only go to peers with the capability `attachments`. */
export function hasAttachments(packed: Uint8Array): boolean {
  return ((packed[0] ?? 0) & ATTACHED) !== 0;
}

/** Whether a packed value or batch may only go to peers with the capability `escaped-keys`. */
export function hasEscapedKeys(packed: Uint8Array): boolean {
  return ((packed[0] ?? 0) & ESCAPED) !== 0;
}

/** The first key of a marked map. */
export const MARK = '\0';

/** The value that a marked map represents. */
export type Kind = 'object' | 'map' | 'error' | 'ref' | 'utf16' | '-0' | 'blob' | 'stream';

/** Maximum number of records in a message, and of keys in a record. A decoder may compile code for each. */
export const MAX_RECORDS = 64;
export const MAX_FIELDS = 64;

/** An empty Map, Set or binary takes a few bytes on the wire, but hundreds in memory. */
export const HEAVY = 8;

/** The weight of a Map, in addition to its own item. */
export function mapWeight(entries: number): number {
  return HEAVY - 1 + 2 * entries;
}

export const BIG_BYTES = 1024;

export const Ext = { undefined: 0x00, big: 0x42, record: 0x72, set: 0x73, typed: 0x74, date: 0xff } as const;

/** Size of an element in bytes, by type code. */
export const elementBytes: ReadonlyMap<number, number> = new Map([
  [0, 1], // Int8Array
  [1, 1], // Uint8Array
  [2, 1], // Uint8ClampedArray
  [3, 2], // Int16Array
  [4, 2], // Uint16Array
  [5, 4], // Int32Array
  [6, 4], // Uint32Array
  [7, 4], // Float32Array
  [8, 8], // Float64Array
  [9, 8], // BigInt64Array
  [10, 8], // BigUint64Array
  [16, 1], // ArrayBuffer
]);

/** Whether a decoder would change or reject this key. */
export function needsEscape(key: unknown): boolean {
  return typeof key === 'string' && (key.charCodeAt(0) === 0xfeff || key === '__proto__');
}

/** Escapes such a key, and one that starts like the mark. */
export function escapeKey<Key>(key: Key | string): Key | string {
  return typeof key === 'string' && (key.startsWith(MARK) || needsEscape(key)) ? MARK + key : key;
}

/** Half a surrogate pair has no UTF-8 encoding. (TypeScript's library lacks this method.) */
function isWellFormed(text: string): boolean {
  return (text as unknown as { isWellFormed(): boolean }).isWellFormed();
}

/** Whether `text` survives UTF-8. Decoders also remove a leading byte order mark. */
export function survivesUtf8(text: string): boolean {
  return isWellFormed(text) && text.charCodeAt(0) !== 0xfeff;
}

/** Why `key` is not allowed in an object. Undefined: it is allowed. */
export function unfitField(key: string, keyBytes: number): string | undefined {
  // Code that copies the object field by field would set the prototype of the copy.
  return key === '__proto__' ? 'the key "__proto__" is not allowed' : unfitKey(key, keyBytes);
}

/** Why `key` is not allowed in a Map. Undefined: it is allowed. */
export function unfitKey(key: string, keyBytes: number): string | undefined {
  if (!isWellFormed(key)) return 'the key is not well-formed Unicode';
  // One byte is reserved for an escape, so that the limit does not depend on the form of the object.
  const max = escapeKey(key) === key ? keyBytes : keyBytes - 1;
  const fits = 3 * key.length <= max || (key.length <= max && Buffer.byteLength(key) <= max);
  return fits ? undefined : `the key is longer than ${keyBytes} bytes`;
}
