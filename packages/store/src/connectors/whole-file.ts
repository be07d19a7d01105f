// Reads and writes whole files by descriptor, with little overhead, for the file connector.

import {
  close,
  closeSync,
  constants,
  fstatSync,
  fsync,
  futimes,
  futimesSync,
  open,
  read,
  write,
  type Stats,
} from 'node:fs';
import { statfs } from 'node:fs/promises';
import { readMemory } from '@muster/base';

const { O_CREAT, O_EXCL, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants;
/** Does not follow symbolic links, and does not wait for the other end of a pipe. */
const reading = O_RDONLY | O_NOFOLLOW | O_NONBLOCK;
const creating = O_CREAT | O_EXCL | O_WRONLY | O_NOFOLLOW;
/** Large files are read and written in pieces of this size in bytes, so that the caller can work with one meanwhile. */
export const pieceBytes: number = 4 * 2 ** 20;
/** File systems on disks of this machine and in its memory, by the numbers of `statfs`: btrfs, ext4, f2fs, overlay, tmpfs, xfs, zfs. */
const local: ReadonlySet<number> = new Set([
  0x91_23_68_3e, 0xef_53, 0xf2_f5_20_10, 0x79_4c_76_30, 0x01_02_19_94, 0x58_46_53_42, 0x2f_c1_2f_c1,
]);

type Callback<T> = (error: NodeJS.ErrnoException | null, value: T) => void;
/** Gets each piece of a file, in order. */
type Take = ((piece: Uint8Array) => void) | undefined;

/**
 * Calls a function with a callback, because the promises of `node:fs` take a fifth of the time of a small read or
 * write.
 */
export function called<T = void>(start: (done: Callback<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => (error === null || error === undefined ? resolve(value) : reject(error)));
  });
}

/** The operations on the open files of one directory. */
export interface FileCalls {
  /** Whether the files are on this machine. */
  readonly isLocal: boolean;
  close(descriptor: number): Promise<void> | void;
  /** Sets the times of access and change, in seconds. */
  setTimes(descriptor: number, accessed: number, changed: number): Promise<void> | void;
}

const atOnce: FileCalls = { isLocal: true, close: closeSync, setTimes: futimesSync };
const inThreads: FileCalls = {
  isLocal: false,
  close: (descriptor) => called((done) => close(descriptor, done)),
  setTimes: (descriptor, accessed, changed) => called((done) => futimes(descriptor, accessed, changed, done)),
};

/**
 * Returns how to close files in a directory, and how to set their times. Local file systems only update their tables then, which
 * is faster than using the thread pool. Other file systems may wait for a server.
 */
export async function callsFor(directory: string): Promise<FileCalls> {
  const { type } = await statfs(directory);
  return local.has(type) ? atOnce : inThreads;
}

export function openFile(path: string): Promise<number> {
  return called((done) => open(path, reading, done));
}

/**
 * Returns the stats of an open file, without disk access.
 * @throws Error `EISDIR` if it is not a file, because opening a directory succeeds too
 */
export function statsOf(descriptor: number): Stats {
  const file = fstatSync(descriptor);
  if (!file.isFile()) throw Object.assign(new Error('it is not a file'), { code: 'EISDIR' });
  return file;
}

/**
 * Reads a file from its start: at most `most` bytes, and at least `least` unless it is shorter. `take` gets each piece in
 * order, while the next one is being read.
 */
export async function readStart(
  descriptor: number,
  { least: min, most: max, take }: { readonly least: number; readonly most: number; readonly take?: Take },
): Promise<Uint8Array> {
  const bytes = readMemory(max);
  let [taken, end] = [0, 0];
  // Also reads once if `least` is 0, because there may be more.
  do {
    const from = end;
    const length = max - from > 2 * pieceBytes ? pieceBytes : max - from;
    const reading = called<number>((done) => read(descriptor, bytes, from, length, from, done));
    if (taken < from) take?.(bytes.subarray(taken, from));
    taken = from;
    end += await reading;
    if (end === from) break;
  } while (end < min);
  take?.(bytes.subarray(taken, end));
  return bytes.subarray(0, end);
}

/** Creates a file that only its owner can access. */
export function createFile(path: string): Promise<number> {
  return called((done) => open(path, creating, 0o600, done));
}

/** `take` gets each piece in order, while it is being written. */
export async function writeAll(descriptor: number, bytes: Uint8Array, take?: Take): Promise<void> {
  let [taken, end] = [0, 0];
  while (end < bytes.length) {
    const from = end;
    const until = Math.min(bytes.length, from + pieceBytes);
    const writing = called<number>((done) => write(descriptor, bytes, from, until - from, from, done));
    if (taken < until) take?.(bytes.subarray(taken, until));
    taken = Math.max(taken, until);
    end += await writing;
  }
}

/** Waits until everything was written to the disk. */
export function flushFile(descriptor: number): Promise<void> {
  return called((done) => fsync(descriptor, done));
}
