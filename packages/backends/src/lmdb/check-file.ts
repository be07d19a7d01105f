import { open, stat } from 'node:fs/promises';
import { endianness } from 'node:os';
import { BackendError } from '../backend-error.ts';

/** Near the start of each database. */
const magic = Buffer.from(endianness() === 'LE' ? 'dec0efbe' : 'beefc0de', 'hex');
/** Two pages, where pages are smallest. */
const leastBytes = 2 * 4_096;

/**
 * Refuses a file that has no whole head, such as one that was begun on a full disk, because lmdb crashes on it.
 * @throws BackendError `refused`; the system's error
 */
export async function checkFile(path: string): Promise<void> {
  // The second look is for a file that another process is creating now.
  if ((await isUsable(path)) || (await isUsable(path))) return;
  throw new BackendError(
    'refused',
    `${path} is damaged or is no LMDB database; restore it, or remove it to start empty`,
  );
}

async function isUsable(path: string): Promise<boolean> {
  const size = (await stat(path).catch(() => undefined))?.size ?? 0;
  if (size === 0) return true;
  const file = await open(path, 'r+');
  try {
    const { buffer } = await file.read(Buffer.alloc(64), 0, 64, 0);
    if (size >= leastBytes && buffer.includes(magic)) return true;
    // Waits for a write that is under way.
    await file.sync();
    return false;
  } finally {
    await file.close();
  }
}
