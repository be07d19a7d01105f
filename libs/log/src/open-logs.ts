// Opens a log store of any kind from plain configuration, and loads the code of that kind on demand.
import { ClusterError, shown } from '@muster/base';
import type { LogSeams } from './backend/backed-logs.ts';
import type { LogStore } from './log.ts';
import { memoryLogs } from './stores/memory.ts';

/** A log store by its kind, and the options of that: `{ kind: 'redis', url: 'redis://…' }`. */
export interface LogStoreConfig {
  readonly kind: string;
  readonly [option: string]: unknown;
}

type Open = (options: never) => Promise<LogStore> | LogStore;

/** The code of each kind, and with it its client library, is loaded when a store of that kind is opened first. */
const kinds: ReadonlyMap<string, () => Promise<Open> | Open> = new Map<string, () => Promise<Open> | Open>([
  ['memory', () => memoryLogs],
  ['lmdb', async () => (await import('./stores/lmdb.ts')).lmdbLogs],
  ['nats', async () => (await import('./stores/nats.ts')).natsLogs],
  ['postgres', async () => (await import('./stores/postgres.ts')).postgresLogs],
  ['redis', async () => (await import('./stores/redis.ts')).redisLogs],
]);

/**
 * Opens a store from plain data, as commands and configuration files have it.
 * @throws ClusterError `bad_options` for an unknown kind, and whatever opening the store throws
 */
export async function openLogs(config: LogStoreConfig, seams: LogSeams = {}): Promise<LogStore> {
  const load = kinds.get(config.kind);
  if (load === undefined) {
    const text = `There is no kind of log store ${shown(config.kind)}; there are ${[...kinds.keys()].join(', ')}.`;
    throw new ClusterError('bad_options', text);
  }
  const open = await load();
  return open({ ...config, ...seams } as never);
}
