/** A file that counts for a release, and the paths of those that it imports, in order. */
export interface Source {
  readonly text: string;
  readonly imports: string[];
}

/** A digest of the sources that the entry reaches. Paths and line endings differ between machines, so they do not count. */
export function digestOf(entry: string, sources: ReadonlyMap<string, Source>): string {
  // It only tells releases apart, which is not worth loading `node:crypto` into an executor.
  let [low, high] = [1, 1];
  // Grows during the loop.
  const reached = new Set([entry]);
  for (const path of reached) {
    const source = sources.get(path);
    if (source === undefined) continue;
    const text = `${source.text.replaceAll('\r\n', '\n')}\0`;
    for (let at = 0; at < text.length; at += 1) {
      low = Math.imul(low ^ (low >>> 15) ^ text.charCodeAt(at), 0x85_eb_ca_6b);
      high = Math.imul(high ^ (high >>> 13) ^ low, 0xc2_b2_ae_35);
    }
    for (const imported of source.imports) reached.add(imported);
  }
  return [high, low].map((half) => (half >>> 8).toString(16).padStart(6, '0')).join('');
}
