// The code that the SQLite and DuckDB drivers share: where a replica's file is, and how it is replaced and dropped.
import { constants, existsSync, statSync } from 'node:fs';
import { chmod, chown, copyFile, mkdir, rename, rm, stat } from 'node:fs/promises';
import { dirname, isAbsolute, resolve } from 'node:path';
import { badOptions, ClusterError, encodeName } from '@muster/base';
import { flush, flushPath } from '@muster/base/files';
import type { Driver, Replica } from './driver.ts';
import { withIdAsName } from './names.ts';

export interface FileOptions {
  /** The file of a replica. A relative path begins at `dataDir`. Default: the shard's id, with `.sqlite` or `.duckdb`. */
  readonly file?: (replica: Replica) => string;
  /** Returns SQL that each new connection runs, such as PRAGMA or ATTACH. Default: none. */
  readonly setup?: (replica: Replica) => string;
}

/** `companions` are the endings of the files that the database keeps beside its own. */
export function inFiles(
  { file }: FileOptions,
  extension: string,
  companions: readonly string[],
): Pick<Driver, 'nameOf' | 'restore' | 'drop' | 'idleTime'> {
  const nameOf = (replica: Replica): string => {
    const path = file ? withIdAsName(file(replica), replica) : `${encodeName(String(replica.shard))}.${extension}`;
    return isAbsolute(path) ? resolve(path) : resolve(replica.dataDir, path);
  };
  return {
    nameOf,
    idleTime: 60_000,
    async restore(replica, dump, about) {
      const path = nameOf(replica);
      await mkdir(dirname(path), { recursive: true });
      await clone(dump, `${path}.new`);
      // An older node sends no rights.
      if (about) await setRights(`${path}.new`, about as Rights);
      await publish(path);
    },
    async drop(replica, mayBeShared) {
      const path = nameOf(replica);
      if (mayBeShared)
        throw badOptions(
          `Shards cannot move, since nodes may share the file ${path}; put node or dataDir into its path.`,
        );
      for (const ending of ['', '.new', ...companions]) await rm(path + ending, { force: true });
    },
  };
}

/**
 * A file's mode and owner. An id of -1 stands for that of the node's own process, which may differ between machines.
 */
interface Rights {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

export async function rightsOf(path: string): Promise<Rights> {
  const { mode, uid, gid } = await stat(path);
  const foreign = (id: number, own = id): number => (id === own ? -1 : id);
  return { mode: mode & 0o777, uid: foreign(uid, process.getuid?.()), gid: foreign(gid, process.getgid?.()) };
}

/** Only root can give a file away. If the group cannot be kept either, its rights do not pass to the node's group. */
export async function setRights(path: string, { mode, uid, gid }: Rights): Promise<void> {
  const keepsGroup = await chown(path, uid, gid)
    .catch(() => chown(path, -1, gid))
    .then(
      () => true,
      () => gid === -1,
    );
  await chmod(path, keepsGroup ? mode : mode & 0o707);
}

export const clone = (from: string, to: string): Promise<void> => copyFile(from, to, constants.COPYFILE_FICLONE);

/** Replaces a file with the one that ends in `.new`, durably and in one step. */
export async function publish(path: string): Promise<void> {
  await flush(`${path}.new`);
  await rename(`${path}.new`, path);
  await flushPath(dirname(path));
}

/** Returns a test of whether the path still has the file that it has now. */
export function watchFile(path: string): () => boolean {
  if (!existsSync(path))
    throw new ClusterError(
      'unavailable',
      `The database ${path} does not exist; create its tables with a job of db.write.`,
    );
  const inodeOf = (): bigint | undefined => statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;
  const inode = inodeOf();
  return () => inodeOf() === inode;
}
