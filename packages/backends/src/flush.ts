import { open, realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Errors of file systems that cannot flush a directory, such as some of the network. They offer nothing better. */
const unsupported: ReadonlySet<unknown> = new Set(['EINVAL', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP']);
const forbidden: ReadonlySet<unknown> = new Set(['EACCES', 'EPERM']);

/** Waits until the disk has the bytes of a file, or the names in a directory. */
export async function flush(path: string): Promise<void> {
  const handle = await open(path, 'r');
  try {
    await handle.sync().catch(unless(unsupported));
  } finally {
    await handle.close();
  }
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
