/** No packed value begins with this byte, so builds without versions refuse what has it. The version follows as a `u32`. */
const mark = 0xc1;

/** A packed snapshot or list of events with the version of its kind. Version 1 leaves it as it is. */
export function withVersion(packed: Uint8Array, version: number = 1): Uint8Array {
  if (version === 1) return packed;
  const head = Buffer.alloc(5, mark);
  head.writeUInt32BE(version, 1);
  return Buffer.concat([head, packed]);
}

export function readVersion(stored: Uint8Array): { readonly version: number; readonly packed: Uint8Array } {
  if (stored[0] !== mark || stored.length < 5) return { version: 1, packed: stored };
  return { version: Buffer.from(stored.subarray(1, 5)).readUInt32BE(), packed: stored.subarray(5) };
}
