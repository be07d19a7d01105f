// Holds the entries of one log for an export or an import. The log of a queue can be larger than memory.
import { systemEntropy } from '@muster/base';
import { closeSync, openSync, readSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const memoryBytes = 16 * 2 ** 20;

/** A list of entries that can be read several times. Those beyond the first `memoryBytes` are in a temporary file. */
export class Spool implements Iterable<Uint8Array> {
  readonly #first: Uint8Array[] = [];
  /** Of the entries in the file. */
  readonly #lengths: number[] = [];
  #bytes = 0;
  #file: number | undefined;

  get length(): number {
    return this.#first.length + this.#lengths.length;
  }

  push(entry: Uint8Array): void {
    this.#bytes += entry.length;
    if (this.#bytes <= memoryBytes) this.#first.push(entry);
    else {
      writeFileSync((this.#file ??= openNameless()), entry);
      this.#lengths.push(entry.length);
    }
  }

  *[Symbol.iterator](): Generator<Uint8Array> {
    yield* this.#first;
    let position = 0;
    for (const length of this.#lengths) {
      const entry = Buffer.allocUnsafe(length);
      for (let at = 0; at < length;) at += readSync(this.#file as number, entry, at, length - at, position + at);
      position += length;
      yield entry;
    }
  }

  [Symbol.dispose](): void {
    this.clear();
  }

  /** Removes all entries, and the file. */
  clear(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
    this.#first.length = this.#lengths.length = this.#bytes = 0;
  }
}

/** The file goes with this process, however that ends. */
function openNameless(): number {
  const path = join(tmpdir(), `muster-log-${Buffer.from(systemEntropy.bytes(8)).toString('hex')}`);
  const file = openSync(path, 'wx+', 0o600);
  rmSync(path);
  return file;
}
