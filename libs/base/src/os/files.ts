// The interface for file operations that each operating system implements, and the flush that they share.
import { fsync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { promisify } from 'node:util';

/**
 * The file operations that differ between operating systems. File names differ too: macOS and Windows ignore case, macOS ignores
 * the form of Unicode, and Windows forbids many names. So no file is named after a key or another text of users, only after its
 * hash in hexadecimal.
 */
export interface Files {
  /** Waits until the drive has the bytes of a file, or the names in a directory. */
  flush(path: string): Promise<void>;
  /**
   * Whether a write to a file that was opened with O_DSYNC, or its like, has passed the cache of the drive when it ends. If not, only a flush
   * makes it safe.
   */
  readonly writesThrough: boolean;
  /** Whether a file could not be opened, replaced or removed, perhaps only because somebody has it open for a moment. */
  isBusy(error: unknown): boolean;
  /** The time of a file that can be set far into the future, and that reading the file does not change. */
  readonly spareTime: 'access' | 'change';
  /** How a pipe gets a name that can be opened like a file: from `mkfifo`, or from a server at a path of `Sockets`. */
  readonly pipes: 'made' | 'served';
  /**
   * Whether a path is closed to other users, judged by its location on systems without file modes. Undefined on other
   * systems, where mode and owner tell.
   */
  isSheltered(path: string): boolean | undefined;
}

/** Errors of file systems that cannot flush a directory, such as some of the network. They offer nothing better. Windows says EISDIR. */
const unsupported: ReadonlySet<unknown> = new Set(['EINVAL', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EISDIR']);

/**
 * Use it in place of a handle's `sync` and `datasync`, which throw under Yarn's Plug'n'Play. libuv makes it F_FULLFSYNC on macOS, and
 * FlushFileBuffers on Windows.
 */
export function flushHandle({ fd }: FileHandle): Promise<void> {
  return promisify(fsync)(fd);
}

export async function flushOpened(path: string, flags: 'r' | 'r+'): Promise<void> {
  const handle = await open(path, flags);
  try {
    await flushHandle(handle);
  } catch (error) {
    if (!unsupported.has((error as NodeJS.ErrnoException).code)) throw error;
  } finally {
    await handle.close();
  }
}
