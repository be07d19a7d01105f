/** Turns an address into a connection, for all that use PostgreSQL: logs, queues, connectors, shards and their moves. */
import { checkServerIdentity, type ConnectionOptions } from 'node:tls';
import { isObject } from '@muster/base';
import type { Client, ClientConfig } from 'pg';
import { BackendError } from '../backend-error.ts';
import { importPeer } from '../import-peer.ts';
import { connectionStringOf, settingsOf } from './address.ts';
import { requireChannelBinding } from './channel-binding.ts';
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

/** The settings of libpq that demand a check which `pg` would skip in silence. */
const unenforced =
  /^(?:(?:sslcrl|sslcrldir|require_auth|requirepeer)=.|(?:gssencmode|sslcertmode)=require|requiressl=1|ssl_min_protocol_version=TLSv1\.3)/;

/**
 * Makes a client for `connectClient`. Its values are texts, whatever parsers the program has set for `pg`.
 * @throws BackendError if it would verify less than the address says
 */
export function newClient(library: Library, { url, tls, database }: Address, config: ClientConfig): Client {
  const settings = settingsOf(url);
  checkEnforceable(settings, tls);
  const binding = settings['channel_binding'] || 'disable';
  const client = new library.Client({
    connectionString: connectionStringOf(url, tls !== undefined),
    ...(binding !== 'disable' && { enableChannelBinding: true }),
    // Keeps PGSSLMODE from weakening the option.
    ...(tls && { ssl: true }),
    fallback_application_name: 'muster',
    types: { getTypeParser: () => String },
    ...config,
  });
  // A misspelt value gets the strictest meaning, as with `sslmode`.
  const mustBind = binding !== 'disable' && binding !== 'prefer';
  if (mustBind) requireChannelBinding(client);
  // As options, these would lose against the address.
  if (client.ssl || mustBind) useTls(client, tls);
  if (database) Object.assign(Reflect.get(client, 'connectionParameters') as object, { database });
  return client;
}

function checkEnforceable(settings: ReturnType<typeof settingsOf>, tls: Address['tls']): void {
  const refusal = (text: string): BackendError => new BackendError('refused', text);
  if (settings['sslrootcert'] && tls?.ca !== undefined)
    throw refusal('both sslrootcert and tls.ca name the authority of PostgreSQL: leave one out');
  for (const [name, value] of Object.entries(settings))
    if (unenforced.test(`${name}=${value}`))
      throw refusal(`pg cannot enforce ${name}=${value}: leave it out of the address of PostgreSQL`);
}

/** Adds the option `tls` to what `pg` has read from the address. Only the address can turn a check off. */
function useTls(client: Client, tls: Address['tls']): void {
  const read: ConnectionOptions = isObject(client.ssl) ? client.ssl : {};
  const ssl: ConnectionOptions = {
    // Its default depends on NODE_TLS_REJECT_UNAUTHORIZED.
    rejectUnauthorized: true,
    // For an IP address, older releases of `pg` let Node check the name `localhost`.
    checkServerIdentity: (_, cert) => checkServerIdentity(tls?.servername ?? client.host, cert),
    ...read,
    ...tls,
    ca: tls?.ca ?? read.ca,
    cert: tls?.cert ?? read.cert,
    key: tls?.key ?? read.key,
  };
  // As `pg` does, to keep it out of logs.
  Object.defineProperty(ssl, 'key', { enumerable: false });
  Object.assign(client, { ssl });
  Object.assign(client.connection, { ssl });
}

/** @throws the error of `pg`, for `failureOf` */
export async function connectClient(client: Client): Promise<void> {
  await client.connect().catch(throwAsFatal);
}
