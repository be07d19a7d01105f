import { readVersion, withVersion } from './state-version.ts';

// A binary diff of packed states. A kind without `apply` records it, so that a small change of a large state is a small
// entry. A change is a list of steps. Each has three `u32`: where to copy from the earlier bytes, how many, and how
// many new bytes follow.

/** No kind can have this version, so code that expects events refuses a change. */
const changeVersion = 2 ** 32 - 1;
const headBytes = 12;
/** The number of equal bytes that counts as a match with the earlier state. */
const needleBytes = 32;
/**
 * Limits the searches, since each may read the whole earlier state. Bytes after the last search are written in full.
 */
const maxSearches = 64;

export function isChange(recorded: Uint8Array): boolean {
  return readVersion(recorded).version === changeVersion;
}

/** The diff that `applyChange` needs to turn `before` into `after`. */
export function changeBetween(before: Buffer, after: Buffer): Uint8Array {
  const parts: Uint8Array[] = [];
  let searches = 0;
  /** The next offsets after a difference at which both buffers agree. */
  const rejoin = (from: number, at: number): [from: number, at: number] => {
    for (let skip = headBytes; at + skip + needleBytes <= after.length && searches < maxSearches; skip *= 2) {
      searches += 1;
      const needle = after.subarray(at + skip, at + skip + needleBytes);
      const ahead = before.indexOf(needle, from);
      const found = ahead < 0 ? before.lastIndexOf(needle, from) : ahead;
      if (found >= 0) return [found, at + skip];
    }
    return [0, after.length];
  };
  for (let [from, at] = [0, 0]; at < after.length;) {
    const same = commonLength(before.subarray(from), after.subarray(at));
    const [nextFrom, nextAt] = rejoin(from + same, at + same);
    const head = Buffer.allocUnsafe(headBytes);
    [from, same, nextAt - at - same].forEach((value, n) => head.writeUInt32BE(value, 4 * n));
    parts.push(head, after.subarray(at + same, nextAt));
    [from, at] = [nextFrom, nextAt];
  }
  return withVersion(Buffer.concat(parts), changeVersion);
}

/** Applies a diff from `changeBetween`. */
export function applyChange(before: Uint8Array, change: Uint8Array): Buffer {
  const { buffer, byteOffset, length } = readVersion(change).packed;
  const steps = Buffer.from(buffer, byteOffset, length);
  const parts: Uint8Array[] = [];
  for (let at = 0; at < length;) {
    const from = steps.readUInt32BE(at);
    const end = at + headBytes + steps.readUInt32BE(at + 8);
    parts.push(before.subarray(from, from + steps.readUInt32BE(at + 4)), steps.subarray(at + headBytes, end));
    at = end;
  }
  return Buffer.concat(parts);
}

/** Long runs are compared natively. */
function commonLength(one: Buffer, other: Buffer): number {
  const max = Math.min(one.length, other.length);
  let same = 0;
  for (const step of [65_536, 4_096, 256])
    while (same + step <= max && one.compare(other, same, same + step, same, same + step) === 0) same += step;
  while (same < max && one[same] === other[same]) same += 1;
  return same;
}
