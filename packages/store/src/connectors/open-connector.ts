// The registry of connector kinds: opens a connector from its config, and lets users add kinds.

import { ClusterError } from '@muster/base';
import type { ConnectorSeams } from '../backend/backend-connector.ts';
import type { Connector, ConnectorConfig } from '../connector.ts';
import { MemoryConnector } from './memory.ts';

/**
 * Opens a connector of one kind from its config. Only use configs from trusted sources, because they contain addresses
 * to connect to.
 */
export type OpenConnector = (config: ConnectorConfig, seams: ConnectorSeams) => Promise<Connector> | Connector;

/** A config from `config()` contains the options of its kind. */
const optionsOf = <O>(config: ConnectorConfig, seams: ConnectorSeams): O => ({ ...config, ...seams }) as O;

/** The code of each connector and its client library is loaded on first use. */
const kinds = new Map<string, OpenConnector>([
  ['memory', (config, seams) => new MemoryConnector(optionsOf(config, seams))],
  ['file', async (config, seams) => (await import('./file.ts')).fileConnector(optionsOf(config, seams))],
  ['lmdb', async (config, seams) => (await import('./lmdb.ts')).lmdbConnector(optionsOf(config, seams))],
  ['redis', async (config, seams) => (await import('./redis.ts')).redisConnector(optionsOf(config, seams))],
  ['nats', async (config, seams) => (await import('./nats.ts')).natsConnector(optionsOf(config, seams))],
  ['postgres', async (config, seams) => (await import('./postgres.ts')).postgresConnector(optionsOf(config, seams))],
  ['server', async (config, seams) => (await import('./server.ts')).serverConnector(optionsOf(config, seams))],
  ['s3', async (config, seams) => (await import('./s3.ts')).s3Connector(optionsOf(config, seams))],
  ['multi', async (config, seams) => (await import('./multi.ts')).multiConnector(optionsOf(config, seams))],
]);

/**
 * Registers a kind of connector for `openConnector` in this process.
 * @throws ClusterError `bad_options` if the kind exists already
 */
export function registerConnector(kind: string, open: OpenConnector): void {
  if (kinds.has(kind)) throw new ClusterError('bad_options', `The kind of connector "${kind}" is registered already.`);
  kinds.set(kind, open);
}

/**
 * Opens a connector from the result of `config()`, in this or another process. Keys of the original connector are valid
 * here within its `reach`.
 * @throws ClusterError `bad_options` for an unknown kind; errors of the connector
 */
export async function openConnector(config: ConnectorConfig, seams: ConnectorSeams = {}): Promise<Connector> {
  const open = kinds.get(config.kind);
  if (open) return open(config, seams);
  const known = [...kinds.keys()].join(', ');
  throw new ClusterError('bad_options', `There is no kind of connector "${config.kind}"; there are ${known}.`);
}
