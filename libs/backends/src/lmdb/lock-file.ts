// Reserves disk space for LMDB's lock file. LMDB maps its lock file into memory without reserving space for it. If the disk is
// full when it first touches a page there, the process gets SIGBUS. Nothing here opens a lock file in use: closing it would drop
// all locks of this process.
import { linkSync, readFileSync, readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { systemEntropy } from '@muster/base';
import { isFullDisk } from '../reason.ts';

/** Maximum number of simultaneous reading threads of all processes. LMDB's default is 126. */
export const maxReaders = 4_096;
/** The lock file has a head of less than `headBytes`, and an entry for each reader. */
const [headBytes, readerBytes] = [512, 64];
/** The two first pages of a database, where pages are largest. */
const emptyBytes = 2 * 65_536;

/** Reserves the lock file, and checks the space for a new database. @throws the system's error */
export function reserveLockFile(path: string): void {
  const lock = `${path}-lock`;
  if (statSync(lock, { throwIfNoEntry: false }) === undefined)
    withZeros(path, maxReaders * readerBytes, (zeros) => giveName(zeros, lock));
  checkSpaceForReader(path, 0);
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) === 0) withZeros(path, emptyBytes);
}

/**
 * Checks that the disk has space for one more reader's entry. Lock files of earlier releases, and copies, may have
 * holes behind the entries in use. @throws the system's error
 */
export function checkSpaceForReader(path: string, others: number): void {
  const reserved = (statSync(`${path}-lock`, { throwIfNoEntry: false })?.blocks ?? 0) * 512;
  if (reserved < headBytes + (others + 1) * readerBytes) withZeros(path, emptyBytes);
}

/** The other processes that have the database open, without opening it. Only Linux tells, and not of other containers. */
export function otherHolders(path: string): number[] {
  try {
    const { dev, ino } = statSync(`${path}-lock`, { bigint: true });
    const device = [(dev >> 8n) & 0xfffn, (dev & 0xffn) | ((dev >> 12n) & 0xf_ff00n)];
    const file = [...device.map((number) => number.toString(16).padStart(2, '0')), ino].join(':');
    const locks = readFileSync('/proc/locks', 'latin1').matchAll(new RegExp(` (\\d+) ${file} `, 'g'));
    const own = readlinkSync('/proc/self');
    return [...locks].flatMap(([, pid]) => (pid === own ? [] : [Number(pid)]));
  } catch {
    return [];
  }
}

/** Writes a temporary file of zeros, and passes it to `use`. Only a real write detects a quota. */
function withZeros(beside: string, bytes: number, use?: (path: string) => void): void {
  const path = `${beside}-new-${Buffer.from(systemEntropy.bytes(8)).toString('hex')}`;
  try {
    writeFileSync(path, Buffer.alloc(bytes), { flag: 'wx', mode: 0o664 });
    use?.(path);
  } finally {
    rmSync(path, { force: true });
  }
}

/** A link never replaces the file of a process that was faster. File systems without links have no holes either. */
function giveName(file: string, name: string): void {
  try {
    linkSync(file, name);
  } catch (error) {
    if (isFullDisk(error)) throw error;
  }
}
