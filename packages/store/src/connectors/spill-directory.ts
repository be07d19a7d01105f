// Opens the storage to which an object server moves (spills) objects when its memory is full.

import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { privateDirectory } from '@muster/base/files';
import type { Connector, ConnectorConfig } from '../connector.ts';
import { StoreError } from '../errors.ts';
import { openConnector } from './open-connector.ts';
import type { ServerSpill } from '../server/object-server.ts';

/**
 * Opens the store for spilled objects. Files that a killed server left on a disk are removed by the next server with
 * its name.
 */
export async function openSpill(config: ConnectorConfig): Promise<ServerSpill> {
  const { kind, directory } = config;
  const isOnDisk = (kind === 'file' || kind === 'lmdb') && typeof directory === 'string';
  if (!isOnDisk) return openConnector(config);
  await privateDirectory(resolve(directory));
  return new SpillDirectory(config, resolve(directory));
}

/**
 * A separate directory for each run of a server, within the configured one, which several servers can share. A starting
 * server has locked its name, so files of earlier runs are no longer used.
 */
class SpillDirectory implements ServerSpill {
  readonly #config: ConnectorConfig;
  readonly #shared: string;
  #own: { readonly path: string; readonly connector: Connector } | undefined;

  constructor(config: ConnectorConfig, shared: string) {
    this.#config = config;
    this.#shared = shared;
  }

  async begin(server: string): Promise<void> {
    const runs = join(this.#shared, encodeURIComponent(`${server}@${hostname()}`));
    await privateDirectory(runs);
    for (const earlier of await readdir(runs)) await remove(join(runs, earlier));
    const path = await mkdtemp(join(runs, 'run-'));
    // Spilled objects never outlive a power failure, so they need neither checksums nor flushes.
    const more = this.#config.kind === 'file' ? { checksums: false, fsync: false } : {};
    this.#own = { path, connector: await openConnector({ ...this.#config, ...more, directory: path }) };
  }

  put(bytes: Uint8Array): Promise<string> {
    return this.#connector().put(bytes);
  }

  get(key: string): Promise<Uint8Array | undefined> {
    return this.#connector().get(key);
  }

  evict(key: string): Promise<void> {
    return this.#connector().evict(key);
  }

  async close(): Promise<void> {
    if (this.#own === undefined) return;
    await this.#own.connector.close();
    await remove(this.#own.path);
  }

  #connector(): Connector {
    if (this.#own === undefined) throw new StoreError('closed', { detail: 'the server has not begun' });
    return this.#own.connector;
  }
}

function remove(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true, maxRetries: 3 });
}
