import { chmod, lstat, readdir, rm, rmdir, unlink } from 'node:fs/promises';
import { sep } from 'node:path';

/** Decides when a call of the file system is made. */
type Schedule = <T>(call: () => Promise<T>) => Promise<T>;

/**
 * Removes a directory tree that jobs have left, including read-only folders. Follows no link. It makes one call at a
 * time: Node's `rm` begins with all
 * entries at once, which blocks its process for seconds if there are very many.
 */
export async function removeTree(dir: string, schedule: Schedule = (call) => call()): Promise<void> {
  /** Undefined: it has failed. */
  const attempt = <T>(call: () => Promise<T>): Promise<T | undefined> => schedule(call).catch(() => undefined);
  // Names are bytes, which need not be UTF-8.
  const remove = async (path: Buffer): Promise<void> => {
    if (await attempt(() => unlink(path).then(() => true))) return;
    if ((await attempt(() => lstat(path)))?.isDirectory() !== true) return;
    await attempt(() => chmod(path, 0o700));
    for (const name of (await attempt(() => readdir(path, 'latin1'))) ?? [])
      await remove(Buffer.concat([path, Buffer.from(sep + name, 'latin1')]));
    await attempt(() => rmdir(path));
  };
  await remove(Buffer.from(dir));
  // `rm` throws the reason if something is left, and retries: on Windows, an ending process keeps its working
  // directory.
  await rm(dir, { recursive: true, force: true, maxRetries: 10 });
}
