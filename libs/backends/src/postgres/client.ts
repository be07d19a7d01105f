/** Turns an address into a connection, for all that use PostgreSQL: logs, queues, connectors, shards and their moves. */
import { checkServerIdentity } from 'node:tls';
import type { Client, ClientConfig } from 'pg';
import { importPeer } from '../import-peer.ts';
import { connectionStringOf } from './address.ts';
import { throwAsFatal } from './errors.ts';
import type { PostgresOptions } from './options.ts';

export interface Address extends Pick<PostgresOptions, 'url' | 'tls'> {
  /** Takes the place of the database in `url`. */
  readonly database?: string;
}

/** The part of `pg` that is needed. */
export interface Library {
  readonly Client: new (config: ClientConfig) => Client;
}

/** `user` is named in the error. @throws like `importPeer` */
export async function loadClient(user: string): Promise<Library> {
  return (await importPeer(user, 'pg', () => import('pg'))).default;
}

/** Makes a client for `connectClient`. Its values are texts, whatever parsers the program has set for `pg`. */
export function newClient(library: Library, { url, tls, database }: Address, config: ClientConfig): Client {
  const client: Client = new library.Client({
    connectionString: connectionStringOf(url, tls !== undefined),
    ...(/[?&]channel_binding=(require|prefer)/.test(url) && { enableChannelBinding: true }),
    ...(tls && {
      ssl: { ...tls, checkServerIdentity: (_, cert) => checkServerIdentity(tls.servername ?? client.host, cert) },
    }),
    fallback_application_name: 'muster',
    types: { getTypeParser: () => String },
    ...config,
  });
  // As an option, it would lose against the address.
  if (database) Object.assign(Reflect.get(client, 'connectionParameters') as object, { database });
  return client;
}

/** @throws the error of `pg`, for `failureOf` */
export async function connectClient(client: Client): Promise<void> {
  await client.connect().catch(throwAsFatal);
}
