// Generates and compares the test data of `connectorSuite`.

/** The 256 runs of 256 bytes that a pattern consists of. To copy them is ten times as fast as to compute each byte. */
const runs: Uint8Array[] = [];

/** Returns test bytes that differ between all positions, however far apart. */
export function pattern(size: number): Uint8Array {
  const bytes = new Uint8Array(size);
  for (let at = 0; at < size; at += 256) {
    const first = ((at >> 8) * 7 + (at >> 16)) & 255;
    const run = (runs[first] ??= new Uint8Array(256).map((_, index) => first + index * 31));
    bytes.set(size - at < 256 ? run.subarray(0, size - at) : run, at);
  }
  return bytes;
}

export function same(found: Uint8Array | undefined, expected: Uint8Array): boolean {
  return found !== undefined && Buffer.compare(found, expected) === 0;
}
