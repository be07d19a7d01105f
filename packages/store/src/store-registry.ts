// The registry of this process's named stores (`openStore`, `registerStore`, `findStore`). It lets any process read a
// reference whose key names its store.

import { isAbsolute, resolve } from 'node:path';
import { anything, CallerContext, checkOptions, ClusterError, isObject, refuseUnknown, type Rules } from '@muster/base';
import type { ConnectorSeams } from './backend/backend-connector.ts';
import type { Connector, ConnectorConfig } from './connector.ts';
import { StoreError } from './errors.ts';
import { openConnector } from './connectors/open-connector.ts';
import type { CompressOptions } from './serial/compress.ts';
import { findStoresBy, storeNameOf, storePrefix, unknownStore } from './store-names.ts';
import { Store } from './store.ts';

/**
 * The configuration of a store as plain data that can be stored as JSON. It contains the credentials of its connector.
 */
export interface StoreConfig {
  /** 1 to 32 letters, digits, `-` and `_`. It identifies the same objects in all processes. */
  readonly name: string;
  readonly connector: ConnectorConfig;
  /** Each process caches this many bytes of what it has read. Default: 64 MiB. */
  readonly cacheBytes?: number | undefined;
  /** With `frozen`, all readers share one frozen value, and bytes are not copied. Default: `fresh`. */
  readonly values?: 'fresh' | 'frozen' | undefined;
  /** Compresses large values, with zstd if this Node has it, and otherwise with brotli. Default: no compression. */
  readonly compress?: CompressOptions | undefined;
}

/** Options of `openStore`. */
export interface OpenStoreOptions extends Omit<StoreConfig, 'connector'>, ConnectorSeams {
  /** A connector, which is closed with the store, or its config. */
  readonly connector: Connector | ConnectorConfig;
  /** Replaces an existing store with this name, which is not closed. Default: false. */
  readonly replace?: boolean | undefined;
}

/** The possible values are checked where they are used. */
const rules: Rules<StoreConfig> = {
  name: anything,
  connector: anything,
  cacheBytes: anything,
  values: anything,
  compress: anything,
};

/** A registered store, which is opened on first use. */
interface Registered {
  readonly config: StoreConfig;
  store: Promise<RegisteredStore> | undefined;
}

const byName = new Map<string, Registered>();

/** A registered store belongs to its process. Its connection must not count as work of the job that needs it first. */
const processContext = new CallerContext();

/**
 * A store with a name that is part of its keys. Its references can be used in every process that has opened or
 * registered a store with this name. It is registered until it is closed.
 */
export class RegisteredStore extends Store {
  readonly #config: StoreConfig;
  #entry: Registered | undefined;

  /** @internal */
  constructor(config: StoreConfig, connector: Connector, { clock }: ConnectorSeams) {
    super({ ...config, connector, clock, named: true });
    this.#config = config;
  }

  /** Plain data for `registerStore` and `openStore` in other processes. */
  config(): StoreConfig {
    return this.#config;
  }

  /** @internal */
  registeredAs(entry: Registered): void {
    this.#entry = entry;
  }

  override async close(): Promise<void> {
    if (byName.get(this.name) === this.#entry) byName.delete(this.name);
    await super.close();
  }
}

/**
 * Opens a store and registers it in this process, so that references to its values can be read here.
 * @example
 * const store = await openStore({ name: 'reports', connector: { kind: 'redis', url: 'redis://127.0.0.1:6379' } });
 * @throws StoreError `taken` for a name that is registered; ClusterError `bad_options`, and whatever opening the connector throws.
 */
export async function openStore(options: OpenStoreOptions): Promise<RegisteredStore> {
  const { connector, replace = false, clock, entropy, report, ...rest } = options;
  const isOpen = isObject(connector) && 'put' in connector;
  const config: StoreConfig = { ...rest, connector: isOpen ? (connector as Connector).config() : connector };
  const entry = register(config, replace);
  try {
    return await begin(entry, { clock, entropy, report }, isOpen ? (connector as Connector) : undefined);
  } catch (error) {
    if (byName.get(config.name) === entry) byName.delete(config.name);
    throw error;
  }
}

/**
 * Registers a store by its config. It is opened on first use.
 * @throws StoreError `taken`, unless it is registered with the same config; ClusterError `bad_options`.
 */
export function registerStore(config: StoreConfig, options: { readonly replace?: boolean } = {}): void {
  refuseUnknown(options, ['replace'], 'registerStore');
  const { replace = false } = options;
  const known = byName.get(config.name);
  if (known && !replace && isSame(known.config, config)) return;
  register(config, replace);
}

/** Returns the store with this name, and opens it if necessary. @throws StoreError `closed` for an unknown name */
export async function findStore(name: string): Promise<RegisteredStore> {
  const entry = byName.get(name);
  if (entry === undefined) throw unknownStore(name);
  return entry.store ?? processContext.run(() => begin(entry, {}));
}

/** The registered stores of this process that are open, for monitoring. */
export async function openStores(): Promise<RegisteredStore[]> {
  const opening = [...byName.values()].flatMap(({ store }) => store ?? []);
  const found = await Promise.allSettled(opening);
  return found.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
}

/**
 * Returns the store for a config from another process. If a store with the same name has another config here, it is
 * outdated and closed. @throws errors while opening it
 */
export async function storeFor(config: StoreConfig): Promise<RegisteredStore> {
  const known = byName.get(config.name);
  if (known !== undefined && !isSame(known.config, config)) {
    byName.delete(config.name);
    await known.store?.then((store) => store.close()).catch(() => {}); // It is no longer used, so errors do not matter.
  }
  registerStore(config);
  return findStore(config.name);
}

/** The config of the store in a key. Undefined: the key has no name, or the store is not registered. */
export function configFor(key: string): StoreConfig | undefined {
  const name = storeNameOf(key);
  return name === undefined ? undefined : byName.get(name)?.config;
}

/** Removes a name. The store stays open for its users. An unknown name is not an error. */
export function unregisterStore(name: string): void {
  byName.delete(name);
}

findStoresBy(findStore);

function isSame(known: StoreConfig, other: StoreConfig): boolean {
  return JSON.stringify(known) === JSON.stringify(withAbsoluteDirectory(other));
}

/**
 * Makes directories absolute, because a config goes to other processes, and executors work in a temporary directory.
 */
function withAbsoluteDirectory(config: StoreConfig): StoreConfig {
  return { ...config, connector: withAbsolutePaths(config.connector) };
}

/** An invalid config stays unchanged, so that its connector reports the error. */
function withAbsolutePaths(config: ConnectorConfig): ConnectorConfig {
  const { kind, directory, connectors } = { ...config };
  if (kind === 'multi' && Array.isArray(connectors)) {
    const choices = connectors as readonly ({ readonly config?: ConnectorConfig } | undefined)[];
    return {
      ...config,
      connectors: choices.map((one) => (one?.config ? { ...one, config: withAbsolutePaths(one.config) } : one)),
    };
  }
  const isRelative = typeof directory === 'string' && directory !== '' && !isAbsolute(directory);
  return isRelative && (kind === 'file' || kind === 'lmdb') ? { ...config, directory: resolve(directory) } : config;
}

function register(config: StoreConfig, replace: boolean): Registered {
  storePrefix(config.name);
  checkOptions(config, rules, { of: 'a store' });
  if (byName.has(config.name) && !replace) throw new StoreError('taken', { store: config.name });
  if (typeof config.connector?.kind !== 'string')
    throw new ClusterError('bad_options', `The store "${config.name}" has no connector, nor the config of one.`);
  const entry: Registered = { config: Object.freeze(withAbsoluteDirectory(config)), store: undefined };
  byName.set(config.name, entry);
  return entry;
}

/** After an error, opening is tried again at the next use. */
function begin(entry: Registered, seams: ConnectorSeams, connector?: Connector): Promise<RegisteredStore> {
  const { config } = entry;
  const opening = (async () => {
    const store = new RegisteredStore(config, connector ?? (await openConnector(config.connector, seams)), seams);
    store.registeredAs(entry);
    return store;
  })();
  entry.store = opening;
  opening.catch(() => (entry.store = undefined));
  return opening;
}
