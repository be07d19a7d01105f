import { realpath, rename, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { retry, systemClock, systemEntropy } from '@muster/base';
import { os } from '@muster/base/os';

const forbidden: ReadonlySet<unknown> = new Set(['EACCES', 'EPERM', 'EBUSY', 'EROFS']);

/** Waits until the disk has the bytes of a file, or the names in a directory. */
export function flush(path: string): Promise<void> {
  return os.files.flush(path);
}

/** Tries again for some seconds while the system says that somebody has a file open, as only Windows does. */
export function whenFree<T>(work: () => Promise<T>): Promise<T> {
  return retry(work, {
    clock: systemClock,
    entropy: systemEntropy,
    holdsProcess: true,
    backoff: { first: 2, max: 100 },
    isTemporary: (error, attempt) => attempt < 100 && os.files.isBusy(error),
  });
}

/** Gives a flushed file the name of another in the same directory, and waits until the disk knows. */
export async function replaceFile(draft: string, path: string): Promise<void> {
  await whenFree(() => rename(draft, path));
  await flush(dirname(path));
}

/**
 * Flushes a directory and those above it on its file system, because a power failure may take a flushed file with any
 * name on its path. It does not ask which are new: the process that made one may have ended before it flushed.
 */
export async function flushPath(directory: string): Promise<void> {
  let path = await realpath(directory);
  const { dev } = await stat(path);
  await flush(path);
  while (path !== dirname(path)) {
    path = dirname(path);
    if ((await stat(path)).dev !== dev) return;
    await flush(path).catch(unless(forbidden));
  }
}

function unless(codes: ReadonlySet<unknown>): (error: NodeJS.ErrnoException) => void {
  return (error) => {
    if (!codes.has(error.code)) throw error;
  };
}
