import { orUndefined } from '@muster/base';
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  openSync,
  readlinkSync,
  readvSync,
  statfsSync,
  statSync,
  type Stats,
  writevSync,
} from 'node:fs';
import type { SharedMemory } from './ring.ts';
import type { MemorySharing } from './sharing.ts';

/*
 * Shares memory between two processes through a file in memory. The file has no name, so nothing is left however they end. Its
 * creator sends its process id and the descriptor, by which the kernel opens it for processes of the same user. In another
 * container that path is another file, or none, so the file is checked before it is opened.
 *
 * Over the socket alone, a put of 1 MB or more takes 1.6 to 2 times as long (`npm run bench -- store --only server/put`).
 */

const directory = '/dev/shm';
/** O_TMPFILE, for which Node has no constant. */
const nameless = 0o20_000_000 | constants.O_DIRECTORY;
/** Size in bytes for both directions. Memory is only allocated when it is used. */
const size = 4 * 2 ** 20;
/**
 * Unused bytes at the start. The C library places large arrays at this offset in a page, and some processors copy four
 * times slower if the target is up to 31 bytes further in its page than the source.
 */
const front = 16;
/**
 * A process uses at most this fraction of the available shared memory, because containers have little of it, and jobs
 * may need it.
 */
const shareDivisor = 4;
/** Number of allocated blocks. */
let made = 0;

/** Some machines have no such files or no room for them, and some sandboxes forbid them, so each step may fail. */
export const memoryOfMachine: MemorySharing = {
  make: () =>
    orUndefined(() => {
      const { blocks, bsize } = statfsSync(directory);
      if (blocks > 0 && (made + 1) * size * shareDivisor > blocks * bsize) return undefined; // 0: no separate limit.
      const pid = Number(readlinkSync('/proc/self')); // Read first, before anything has to be closed, because some systems have no /proc.
      const descriptor = openSync(directory, nameless | constants.O_RDWR, 0o600);
      ftruncateSync(descriptor, front + size);
      const { dev: device, ino: inode } = fstatSync(descriptor);
      made += 1;
      const memory = new FileMemory(descriptor, size, () => (made -= 1));
      return { memory, offer: { pid, descriptor, device, inode, size } };
    }),
  open: ({ pid: owner, descriptor, device, inode, size: bytes }) =>
    orUndefined(() => {
      const path = `/proc/${owner}/fd/${descriptor}`;
      const isIt = ({ dev, ino }: Stats): boolean => dev === device && ino === inode;
      if (!isIt(statSync(path))) return undefined;
      const found = openSync(path, constants.O_RDWR);
      if (isIt(fstatSync(found))) return new FileMemory(found, bytes);
      closeSync(found); // The owner has closed it and opened another file with the same number.
      return undefined;
    }),
};

function lengthOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0);
}

class FileMemory implements SharedMemory {
  readonly size: number;
  readonly #descriptor: number;
  readonly #closed: (() => void) | undefined;

  constructor(descriptor: number, bytes: number, closed?: () => void) {
    this.#descriptor = descriptor;
    this.#closed = closed;
    this.size = bytes;
  }

  write(parts: readonly Uint8Array[], at: number): boolean {
    return orUndefined(() => writevSync(this.#descriptor, parts, front + at)) === lengthOf(parts);
  }

  read(parts: readonly Uint8Array[], at: number): boolean {
    return orUndefined(() => readvSync(this.#descriptor, parts, front + at)) === lengthOf(parts);
  }

  close(): void {
    closeSync(this.#descriptor);
    this.#closed?.();
  }
}
