import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ClusterError } from '@muster/base';
import { flush, replaceFile, whenFree } from '@muster/base/files';
import type { LogStore, LogStoreConfig } from '@muster/log';

/** Remembers which log store has a node's actors. That must be kept outside the store. */
export interface StoreMemory {
  /** The identity of the store. Undefined: no actor of this node has a log. */
  read(): Promise<string | undefined>;
  /** Resolves when it is durable. */
  write(store: string | undefined): Promise<void>;
  /** Whether the node certainly has no store yet. Then it need not make one to say that it has no logs. */
  isUnused(): boolean;
  /** The store on its own disk that the node has used before its present one, if there is one. */
  earlier?(): Promise<LogStoreConfig | LogStore | undefined>;
}

/** A `StoreMemory` in the file `log-store` of the data directory. */
export function fileMemory(dataDir: string, { kind, directory }: LogStoreConfig): StoreMemory {
  const path = join(dataDir, 'log-store');
  const present = kind === 'lmdb' && typeof directory === 'string' ? resolve(directory) : undefined;
  const defaultDirectory = resolve(dataDir, 'logs');
  return {
    read: async () => (existsSync(path) ? parse(path, await readFile(path, 'utf8')).store : undefined),
    async earlier() {
      const { directory: used = defaultDirectory } = existsSync(path) ? parse(path, await readFile(path, 'utf8')) : {};
      if (used === present || !existsSync(join(used, 'logs.mdb'))) return undefined;
      return { kind: 'lmdb', directory: used, alone: true };
    },
    async write(store) {
      if (store !== undefined)
        return replaceFile(
          path,
          JSON.stringify({ version: 1, store, ...(present !== defaultDirectory && { directory: present }) }),
        );
      await whenFree(() => rm(path, { force: true }));
      await flush(dataDir);
    },
    isUnused: () => kind === 'lmdb' && typeof directory === 'string' && !existsSync(directory) && !existsSync(path),
  };
}

function parse(path: string, text: string): { store: string; directory: string | undefined } {
  let cause: unknown;
  try {
    const { version, store, directory } = JSON.parse(text) as {
      version?: unknown;
      store?: unknown;
      directory?: string;
    };
    if (version === 1 && typeof store === 'string') return { store, directory };
  } catch (error) {
    cause = error;
  }
  const todo = 'Upgrade the node, or remove the file if the node has the right logs';
  throw new ClusterError('unavailable', `${path} is damaged, or of a later version. ${todo}.`, { cause });
}
