// Recognises the header with which stored data states its format version.

/** `c1 'M' 'S' version`. No packed value starts with the byte c1. */
const magic = [0xc1, 0x4d, 0x53] as const;

/**
 * Reads the version from the 8-byte header of stored data. 0: there is no header. Its last two bytes are always 0, so
 * that user data is hardly ever mistaken for a header.
 */
export function storedVersion(bytes: Uint8Array): number {
  const isHeader =
    bytes.length >= 8 && magic.every((byte, at) => bytes[at] === byte) && bytes[6] === 0 && bytes[7] === 0;
  return isHeader ? (bytes[3] ?? 0) : 0;
}
