import type { Stats } from 'node:fs';

/** In bytes. Smaller files are checked quickly, and would fill the table. */
const minSize = 65_536;
const maxFiles = 4_096;

/**
 * Remembers files whose checksum was right and that have not changed since, so that each process checks a file only once. Only a
 * power failure loses bytes without a change, and it ends the process too. This is only true of local file systems: a file server
 * can fail alone.
 */
export class CheckedFiles {
  /** When each file last changed, in ms, by its inode. */
  readonly #changed: Map<number, number> = new Map();

  has({ ino, ctimeMs }: Stats): boolean {
    return this.#changed.get(ino) === ctimeMs;
  }

  add({ ino, ctimeMs, size }: Stats): void {
    if (size < minSize) return;
    this.#changed.delete(ino);
    this.#changed.set(ino, ctimeMs);
    if (this.#changed.size <= maxFiles) return;
    for (const oldest of this.#changed.keys()) {
      this.#changed.delete(oldest);
      return;
    }
  }
}
