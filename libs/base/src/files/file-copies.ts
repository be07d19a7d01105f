// Holds the file contents of a `PinnedBuild`, so that they survive a new installation.
import { closeSync, openSync, readSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { open, statfs, unlink } from 'node:fs/promises';
import { dirname } from 'node:path';

/** With less free disk space the copies stay in memory, since the files that are written from them need that space. */
const minFreeBytes = 256 * 2 ** 20;

export interface Original {
  readonly path: string;
  readonly size: number;
}

/** Keeps copies of files, concatenated: in memory at first, and then in an unlinked file, which nobody can remove or change. */
export class FileCopies {
  readonly #starts: Map<Original, number> = new Map();
  /** Resizable, so that it can be freed at once. An idle process may never collect a plain buffer. */
  readonly #memory: ArrayBuffer;
  #file: FileHandle | undefined;

  /** @throws if a file cannot be read whole */
  constructor(files: readonly Original[]) {
    const total = files.reduce((sum, { size }) => sum + size, 0);
    this.#memory = new ArrayBuffer(total, { maxByteLength: total });
    let start = 0;
    for (const file of files) {
      const fd = openSync(file.path, 'r');
      try {
        fill(new Uint8Array(this.#memory, start, file.size), fd, 0);
      } finally {
        closeSync(fd);
      }
      this.#starts.set(file, start);
      start += file.size;
    }
  }

  of(original: Original): Uint8Array {
    const start = this.#starts.get(original) as number;
    if (this.#file === undefined) return new Uint8Array(this.#memory, start, original.size);
    return fill(new Uint8Array(original.size), this.#file.fd, start);
  }

  /**
   * Moves the copies to a file, which is unlinked while still empty. On an error or a nearly full disk they stay in
   * memory.
   */
  async moveToDisk(path: string): Promise<void> {
    let file: FileHandle | undefined;
    try {
      const { bavail, bsize } = await statfs(dirname(path));
      if (bavail * bsize < minFreeBytes) return;
      file = await open(path, 'wx+', 0o600);
      await unlink(path);
      await file.writeFile(new Uint8Array(this.#memory));
      this.#file = file;
      this.#memory.resize(0);
    } catch {
      await file?.close().catch(() => undefined);
    }
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }
}

function fill(bytes: Uint8Array, fd: number, position: number): Uint8Array {
  for (let done = 0; done < bytes.length;) {
    const size = readSync(fd, bytes, done, bytes.length - done, position + done);
    if (size === 0) throw new Error(`a file has ${done} of ${bytes.length} bytes`);
    done += size;
  }
  return bytes;
}
