import { escapeKey } from './wire.ts';

/** Half a surrogate pair has no UTF-8 encoding. (TypeScript's library lacks this method.) */
export function isWellFormed(text: string): boolean {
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
  const most = escapeKey(key) === key ? keyBytes : keyBytes - 1;
  const fits = 3 * key.length <= most || (key.length <= most && Buffer.byteLength(key) <= most);
  return fits ? undefined : `the key is longer than ${keyBytes} bytes`;
}
