// Computes the hash that identifies a release of a jobs module, from the text of its source files.

/** A file that counts for a release, and the paths of those that it imports, in order. */
export interface Source {
  readonly text: string;
  readonly imports: string[];
  /** The packages that it imports only when they are needed: their names and versions, by the paths of their entries. */
  packages?: ReadonlyMap<string, string>;
}

/** A digest of the sources that the entry reaches. Paths and line endings differ between machines, so they do not count. */
export function digestOf(entry: string, sources: ReadonlyMap<string, Source>): string {
  const texts: string[] = [];
  const packages = new Map<string, string>();
  // Grows during the loop.
  const reached = new Set([entry]);
  for (const path of reached) {
    const source = sources.get(path);
    if (source === undefined) continue;
    texts.push(source.text);
    for (const imported of source.imports) reached.add(imported);
    for (const [found, label] of source.packages ?? []) packages.set(found, label);
  }
  for (const [found, label] of packages) if (!reached.has(found)) texts.push(label);
  return hashOf(texts);
}

/** A simple hash. It only tells releases apart, which is not worth loading `node:crypto` into an executor. */
function hashOf(texts: readonly string[]): string {
  let low = 1;
  let high = 1;
  for (const given of texts) {
    const text = `${given.replaceAll('\r\n', '\n')}\0`;
    for (let at = 0; at < text.length; at += 1) {
      low = Math.imul(low ^ (low >>> 15) ^ text.charCodeAt(at), 0x85_eb_ca_6b);
      high = Math.imul(high ^ (high >>> 13) ^ low, 0xc2_b2_ae_35);
    }
  }
  return [high, low].map((half) => (half >>> 8).toString(16).padStart(6, '0')).join('');
}
