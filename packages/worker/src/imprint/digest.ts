import { createHash } from 'node:crypto';

/** A file that counts for a release, and the paths of those that it imports, in order. */
export interface Source {
  readonly text: string;
  readonly imports: string[];
}

/** A digest of the sources that the entry reaches. Paths and line endings differ between machines, so they do not count. */
export function digestOf(entry: string, sources: ReadonlyMap<string, Source>): string {
  const hash = createHash('sha256');
  // Grows during the loop.
  const reached = new Set([entry]);
  for (const path of reached) {
    const source = sources.get(path);
    if (source === undefined) continue;
    hash.update(source.text.replaceAll('\r\n', '\n')).update('\0');
    for (const imported of source.imports) reached.add(imported);
  }
  return hash.digest('hex').slice(0, 12);
}
