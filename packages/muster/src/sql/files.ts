// What databases in files have in common.
import { constants, existsSync, statSync } from 'node:fs';
import { copyFile, mkdir, rename, rm } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { badOptions, ClusterError, encodeName } from '@muster/base';
import { flush, flushPath } from '@muster/base/files';
import type { Driver, Replica } from './driver.ts';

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
  const nameOf = (replica: Replica): string =>
    resolve(replica.dataDir, file ? file(replica) : `${encodeName(String(replica.shard))}.${extension}`);
  return {
    nameOf,
    idleTime: 60_000,
    async restore(replica, dump) {
      const path = nameOf(replica);
      await mkdir(dirname(path), { recursive: true });
      await clone(dump, `${path}.new`);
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
