import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ClusterError } from '@muster/base';
import { flush, replaceFile, whenFree } from '@muster/base/files';
import type { LogStoreConfig } from '@muster/log';

/** Where a node remembers which log store has its actors. That has to be outside the store. */
export interface StoreMemory {
  /** The identity of the store. Undefined: no actor of this node has a log. */
  read(): Promise<string | undefined>;
  /** Resolves when it is durable. */
  write(store: string | undefined): Promise<void>;
  /** Whether the node certainly has no store yet. Then it need not make one to say that it has no logs. */
  isUnused(): boolean;
}

/** The file `log-store` of the data directory. */
export function fileMemory(dataDir: string, { kind, directory }: LogStoreConfig): StoreMemory {
  const path = join(dataDir, 'log-store');
  return {
    read: async () => (existsSync(path) ? parse(path, await readFile(path, 'utf8')) : undefined),
    async write(store) {
      if (store !== undefined) return replaceFile(path, JSON.stringify({ version: 1, store }));
      await whenFree(() => rm(path, { force: true }));
      await flush(dataDir);
    },
    isUnused: () => kind === 'lmdb' && typeof directory === 'string' && !existsSync(directory) && !existsSync(path),
  };
}

function parse(path: string, text: string): string {
  let cause: unknown;
  try {
    const { version, store } = JSON.parse(text) as { version?: unknown; store?: unknown };
    if (version === 1 && typeof store === 'string') return store;
  } catch (error) {
    cause = error;
  }
  const todo = 'Upgrade the node, or remove the file if the node has the right logs';
  throw new ClusterError('unavailable', `${path} is damaged, or of a later version. ${todo}.`, { cause });
}
