// Spills the large arguments of waiting calls to temporary files, so that a burst of calls does not exhaust memory.
/* oxlint-disable no-restricted-globals -- this shell asks how much memory its process has */
import { orUndefined, systemEntropy } from '@muster/base';
import { closeSync, openSync, readSync, statfsSync, unlinkSync, writeSync } from 'node:fs';
import { tmpdir, totalmem } from 'node:os';
import { join } from 'node:path';
import { largeMemory } from './large-memory.ts';

/** A file takes no further arguments beyond this size, so that a backlog that never ends still frees the disk. */
const fileBytes = 64 * 2 ** 20;
const tmpfs = 0x0102_1994;

/** A request or a task, which holds its arguments in `largeMemory`. */
interface Holder {
  readonly args: Uint8Array;
}

/** A temporary file. It is unlinked at once, so it disappears with the process. */
interface SpillFile {
  readonly fd: number;
  size: number;
  entries: number;
}

/** The arguments of one call. In `Cluster.start`, its request and its task share them. */
interface Entry {
  readonly length: number;
  /** Undefined: they stay in memory. */
  readonly place: { readonly file: SpillFile; readonly position: number } | undefined;
  holders: number;
}

/** Moves the large arguments of calls to the disk once they exceed a budget. A burst would otherwise be in memory twice: its callers have it too. */
export class Spill {
  readonly #entries: WeakMap<Uint8Array, Entry> = new WeakMap();
  readonly #releases: WeakMap<Holder, () => void> = new WeakMap();
  /** Bytes that may still stay in memory. */
  #budgetLeft: number | undefined;
  #file: SpillFile | undefined;

  /** Default: a small part of the memory of the container or machine. */
  constructor(budget?: number) {
    this.#budgetLeft = budget;
  }

  /** The holder does not need its arguments now. Reading them brings them back. */
  offer(holder: Holder): void {
    if (this.#releases.has(holder) || !largeMemory.has(holder.args)) return;
    const entry = this.#entryOf(holder.args);
    entry.holders += 1;
    const { place, length } = entry;
    let args: Uint8Array | undefined = holder.args;
    this.#releases.set(holder, () => {
      if (args !== undefined) largeMemory.release(args);
      args ??= new Uint8Array();
      this.#leave(entry);
    });
    if (place === undefined) return;
    largeMemory.release(args);
    args = undefined;
    Object.defineProperty(holder, 'args', { get: () => (args ??= read(place, length)) });
  }

  /** The holder needs its arguments no more, whether it has offered them or not. */
  release(holder: Holder): void {
    const release = this.#releases.get(holder);
    if (release === undefined) largeMemory.release(holder.args);
    else release();
  }

  #entryOf(args: Uint8Array): Entry {
    const known = this.#entries.get(args);
    if (known !== undefined && known.holders > 0) return known;
    const { length } = args;
    this.#budgetLeft ??= Math.min(process.constrainedMemory() || Infinity, totalmem()) / 64;
    // Without a disk that takes them, they stay in memory.
    const place = length > this.#budgetLeft ? orUndefined(() => this.#write(args)) : undefined;
    if (place === undefined) this.#budgetLeft -= length;
    const entry = { length, place, holders: 0 };
    this.#entries.set(args, entry);
    return entry;
  }

  #write(args: Uint8Array): Entry['place'] {
    if (statfsSync(tmpdir()).type === tmpfs) return undefined;
    if (this.#file === undefined || this.#file.size >= fileBytes) this.#file = openFile();
    const file = this.#file;
    const position = file.size;
    if (writeSync(file.fd, args, 0, args.length, position) < args.length) return undefined;
    file.size += args.length;
    file.entries += 1;
    return { file, position };
  }

  #leave(entry: Entry): void {
    entry.holders -= 1;
    if (entry.holders > 0) return;
    const file = entry.place?.file;
    if (file === undefined) this.#budgetLeft = (this.#budgetLeft ?? 0) + entry.length;
    else if ((file.entries -= 1) === 0) {
      closeSync(file.fd);
      if (file === this.#file) this.#file = undefined;
    }
  }
}

function openFile(): SpillFile {
  const path = join(tmpdir(), `muster-${Buffer.from(systemEntropy.bytes(16)).toString('hex')}`);
  const fd = openSync(path, 'wx+', 0o600);
  unlinkSync(path);
  return { fd, size: 0, entries: 0 };
}

function read({ file, position }: NonNullable<Entry['place']>, length: number): Uint8Array {
  const args = largeMemory.take(length).subarray(0, length);
  if (readSync(file.fd, args, 0, length, position) < length) throw new Error('The file of arguments is too short.');
  return args;
}

export const spill: Spill = new Spill();
