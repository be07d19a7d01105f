// Makes V8 free the buffers of large rows in cheap young-generation collections, by allocating short-lived garbage.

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
let collect: (() => void) | undefined;

/** Replaces the ballast by a direct young collection after each `maxBytes`, in a process whose V8 flags Muster sets. */
export function replaceBallast(collectYoung: () => void): void {
  collect = collectYoung;
}

/**
 * Allocates garbage in proportion to the bytes of binaries that were allocated for rows, so that V8 frees them in a cheap young
 * collection. V8 collects young objects only when their space is full, or after 32 MB of binaries. A heap with less free space
 * than that gets repeated full collections first, which doubles the cost of large rows. The garbage fills the young space in
 * time, and needs no flag.
 */
export function addBallast(bytes: number): void {
  unmatched += Math.min(bytes, maxBytes);
  if (collect === undefined) {
    // oxlint-disable-next-line unicorn/no-new-array -- only its size matters
    for (; unmatched >= bytesPerArray; unmatched -= bytesPerArray) kept[0] = new Array(slots);
  } else if (unmatched >= maxBytes) {
    unmatched = 0;
    collect();
  }
}
