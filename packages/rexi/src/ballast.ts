/**
 * An array of this length takes almost 128 KiB, and is still allocated among the young objects. Only one fits into each of their pages of
 * 256 KiB, so it uses up twice what it writes.
 */
const slots = 16_376;

/** Bytes of binaries for each such array. With more, full collections come back in small heaps. */
const bytesPerArray = 163_840;

/** More at once causes a full collection anyway. */
const maxBytes = 8 * 1024 * 1024;

let unmatched = 0;
/** Keeps the last array, so that the compiler cannot leave it out. */
const kept: unknown[] = [];

/**
 * So many bytes of binaries were allocated for rows. V8 frees them with its young objects, but looks at those only when their own space
 * is full, or after 32 MB of binaries. A heap that has less room than that gets a full collection first, again and again, which doubles
 * the cost of large rows. Garbage in proportion fills the young space in time, and needs no flag.
 */
export function addBallast(bytes: number): void {
  for (unmatched += Math.min(bytes, maxBytes); unmatched >= bytesPerArray; unmatched -= bytesPerArray) {
    // oxlint-disable-next-line unicorn/no-new-array -- only its size matters
    kept[0] = new Array(slots);
  }
}
