// The envelope of a durable actor's stored states, snapshots and event lists: a version prefix, and marks for shared
// objects and for the first state.

/**
 * The first byte of a version prefix; the version follows as a `u32`. No packed value begins with it, so builds without
 * versions refuse such data.
 */
const mark = 0xc1;

/** Prefixes a packed snapshot or list of events with the version of its kind. Version 1 has no prefix. */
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

/** Reserved versions that serve as marks. No kind can have them, so older code refuses the marked data. */
const linkedVersion = 2 ** 32 - 2;
const firstStateVersion = 2 ** 32 - 3;

/**
 * Adds the links of a state in which several paths lead to one object: their JSON, and its length as a `u32`. A state
 * without links is unchanged.
 */
export function withLinks(stored: Uint8Array, links: readonly number[]): Uint8Array {
  if (links.length === 0) return stored;
  const json = Buffer.from(JSON.stringify(links));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(json.length);
  return withVersion(Buffer.concat([stored, json, length]), linkedVersion);
}

/** Marks the state that `init` returned, which takes the place of the first list of events. */
export function asFirstState(stored: Uint8Array): Uint8Array {
  return withVersion(stored, firstStateVersion);
}

export function isFirstState(stored: Uint8Array): boolean {
  return readVersion(stored).version === firstStateVersion;
}

/** Takes a stored state, snapshot or list of events apart. */
export function readStored(stored: Uint8Array): ReturnType<typeof readVersion> & { readonly links: readonly number[] } {
  const { version, packed } = readVersion(stored);
  if (version === firstStateVersion) return readStored(packed);
  if (version !== linkedVersion) return { version, packed, links: [] };
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.length);
  const end = bytes.length - 4;
  const start = end - bytes.readUInt32BE(end);
  return {
    ...readVersion(bytes.subarray(0, start)),
    links: JSON.parse(bytes.toString('utf8', start, end)) as number[],
  };
}
