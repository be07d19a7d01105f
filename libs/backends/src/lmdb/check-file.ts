/** Checks an LMDB file for damage before it is opened, since the library would crash on it. */
import { open, stat } from 'node:fs/promises';
import { endianness } from 'node:os';
import { flushHandle } from '@muster/base/os';
import { BackendError } from '../backend-error.ts';
import { lacksPages, metaAt } from './damage.ts';

/** LMDB's magic number, near the start of each database. */
const magic = Buffer.from(endianness() === 'LE' ? 'dec0efbe' : 'beefc0de', 'hex');
/** Two pages, where pages are smallest. */
const minBytes = 2 * 4_096;

/**
 * Rejects an LMDB file that is truncated, zeroed or has an incomplete header, as after a full disk, because lmdb crashes on it.
 * @throws BackendError `refused`; the system's error
 */
export async function checkFile(path: string): Promise<void> {
  // The second look is for a file that another process is creating or changing now.
  if ((await isUsable(path)) || (await isUsable(path))) return;
  throw new BackendError(
    'refused',
    `${path} is damaged or is no LMDB database; restore its whole directory, or empty that to start again`,
  );
}

async function isUsable(path: string): Promise<boolean> {
  const size = (await stat(path).catch(() => undefined))?.size ?? 0;
  if (size === 0) return true;
  const file = await open(path, 'r+');
  try {
    const read = async (at: number, bytes: number): Promise<Buffer> =>
      (await file.read(Buffer.alloc(bytes), 0, bytes, at)).buffer;
    const magicAt = (await read(0, 64)).indexOf(magic);
    const isKnownLayout = magicAt === metaAt && endianness() === 'LE';
    // Another process may have added pages since the size was taken.
    const isWhole = async (): Promise<boolean> => !(await lacksPages(read, size)) || (await file.stat()).size > size;
    if (size >= minBytes && magicAt >= 0 && (!isKnownLayout || (await isWhole()))) return true;
    // Waits for a write that is under way.
    await flushHandle(file);
    return false;
  } finally {
    await file.close();
  }
}
