import { storedVersion } from '@muster/rexi';

/**
 * The header that says how a stored object is encoded. Raw bytes are stored without one, so that other programs can
 * read them from a file or bucket. They get a header only if they happen to begin like one.
 *
 *     object  = raw bytes
 *             | c1 'M' 'S' 01  tag  argument  00 00  body      bodies begin at a multiple of 8 bytes
 *
 * The fourth byte is the version. Objects of later ones are refused, and raw bytes that look like one are marked.
 */
export const headerBytes = 8;

/** The type of a body. `argument` is the length of a name, or the code of an array or algorithm, otherwise 0. */
export const Tag = {
  /** A packed value, see rexi/value/wire.ts. */
  value: 1,
  /** Raw bytes that start like a header. */
  bytes: 2,
  /** UTF-8. */
  text: 3,
  /** The elements of a typed array, little-endian; argument: its code. */
  array: 4,
  /** u32 length of a packed list of [name, code, bytes], that list, and the columns, each at a multiple of 8 bytes. */
  columns: 5,
  /**
   * argument: length of the serializer's name; the name, padded to a multiple of 8 bytes, and the serializer's output.
   */
  custom: 6,
  /** argument: algorithm; u64 length of the object behind it, little-endian, and that object, compressed. */
  compressed: 7,
  /** A packed value with escaped keys. Under its own tag, earlier builds report a newer format instead of damage. */
  escaped: 8,
} as const;

const version = 1;
const magic = Buffer.from([0xc1, 0x4d, 0x53, version]);

/** Creates a buffer with a header and space for a body of `length` bytes, which is uninitialised. */
export function withHeader(tag: number, argument: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafeSlow(headerBytes + length);
  bytes.set(magic);
  bytes.set([tag, argument, 0, 0], magic.length);
  return bytes;
}

/** The tag of an object with a header. 0: raw bytes. @throws NewerFormat */
export function tagOf(bytes: Uint8Array): number {
  if (isNewer(bytes)) throw new NewerFormat(`version ${storedVersion(bytes)}`);
  return isRaw(bytes) ? 0 : (bytes[magic.length] ?? 0);
}

/** Whether the bytes can be stored without a header. */
export function isRaw(bytes: Uint8Array): boolean {
  if (bytes.length < headerBytes) return true;
  return !isNewer(bytes) && !magic.every((byte, at) => bytes[at] === byte);
}

function isNewer(bytes: Uint8Array): boolean {
  return storedVersion(bytes) > version;
}

/** A later version has written the object. */
export class NewerFormat extends Error {
  override readonly name: string = 'NewerFormat';

  constructor(format: string) {
    super(`it has ${format}, and this build reads version ${version}`);
  }
}

export function argumentOf(bytes: Uint8Array): number {
  return bytes[magic.length + 1] ?? 0;
}

export function aligned(length: number): number {
  return (length + 7) & ~7;
}
