// Opens a pipeline's storage from its configuration, and lets users register further kinds of storage.
import { anything, badOptions, checkOptions, isObject, shown } from '@muster/base';
import { openConnector } from '@muster/store';
import type { BlockStore } from './block-store.ts';
import { SpreadBlocks } from './spread-blocks.ts';
import { connectorBlocks } from './connector-blocks.ts';

/** The kind of a storage, and its options. Every kind of connector is valid: `{ kind: 'file', directory: 'cells' }`. */
export interface StorageConfig {
  readonly kind: string;
  readonly [option: string]: unknown;
}

/** Opens a storage from its configuration. `registerStorage` takes such a function. */
export type OpenStorage = (config: StorageConfig) => Promise<BlockStore> | BlockStore;

const kinds = new Map<string, OpenStorage>([['spread', openSpread]]);

/**
 * Adds a kind of storage in this process. Connectors need not be added: `registerConnector` is enough for them.
 * @throws ClusterError `bad_options` if the kind exists
 */
export function registerStorage(kind: string, open: OpenStorage): void {
  if (typeof kind !== 'string' || typeof open !== 'function')
    throw badOptions(`registerStorage needs a kind and a function; got ${shown(kind)} and ${shown(open)}.`);
  if (kinds.has(kind)) throw badOptions(`The kind of storage "${kind}" is registered already.`);
  kinds.set(kind, open);
}

/** @throws ClusterError `bad_options` for an unknown kind; errors of the storage */
export async function openStorage(config: StorageConfig): Promise<BlockStore> {
  if (!isObject(config) || typeof config.kind !== 'string')
    throw badOptions(`storage must be an object with a kind; got ${shown(config)}.`);
  const open = kinds.get(config.kind);
  if (open !== undefined) return open(config);
  return connectorBlocks(await openConnector({ name: config.kind, ...config }));
}

/** `{ kind: 'spread', units: { a: { kind: 'redis', … }, … }, copies: 2 }` */
async function openSpread(options: StorageConfig): Promise<BlockStore> {
  checkOptions(
    options,
    { kind: anything, name: anything, units: anything, copies: anything },
    { of: 'a spread storage' },
  );
  const { units, copies } = options;
  if (!isObject(units)) throw badOptions(`units must be an object; got ${shown(units)}.`);
  const opened: Record<string, BlockStore> = {};
  const configs = Object.entries(units).map(
    ([name, config]) => [name, isObject(config) ? { ...config } : config] as const,
  );
  try {
    for (const [name, config] of configs) opened[name] = await openStorage(config as StorageConfig);
    return new SpreadBlocks({ units: opened, copies: copies as number | undefined });
  } catch (error) {
    await Promise.all(Object.values(opened).map((unit) => unit.close()));
    throw error;
  }
}
