// Replaces files atomically, and flushes files and directories so that they survive a power failure.
import { renameSync, writeFileSync } from 'node:fs';
import { realpath, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { os } from '@muster/base/os';
import { systemClock, systemEntropy } from '../system.ts';
import { retry } from '../retry.ts';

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

/**
 * Writes a file that only its owner can read, and waits until the disk has it. After a crash it has the old content or the new.
 * Writers that may overlap each need their own `draft`, in the same directory.
 */
export async function replaceFile(
  path: string,
  content: string | Uint8Array,
  draft: string = `${path}.new`,
): Promise<void> {
  try {
    await writeFile(draft, content, { mode: 0o600, flush: true });
    await whenFree(() => rename(draft, path));
  } catch (error) {
    await rm(draft, { force: true }).catch(() => undefined); // The first error says more.
    throw error;
  }
  await flush(dirname(path));
}

/** Replaces a file without flushing. Readers see the old content or the new, but a power failure may lose both. */
export function replaceUnflushed(path: string, content: string, mode?: number): void {
  writeFileSync(`${path}.new`, content, { mode });
  renameSync(`${path}.new`, path);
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
