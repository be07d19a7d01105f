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

type Settings = ReturnType<typeof settingsOf>;

/**
 * Makes a client for `connectClient`. Its values are texts, whatever parsers the program has set for `pg`.
 * @throws BackendError if it would verify less than the address says
 */
export function newClient(library: Library, { url, tls, database }: Address, config: ClientConfig): Client {
  const settings = settingsOf(url);
  const binding = settings['channel_binding'] || 'disable';
  const client = new library.Client({
    connectionString: connectionStringOf(url, tls),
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
  if (client.ssl || mustBind || settings['requiressl'] === '1') useTls(client, tls, settings);
  checkEnforceable(client, settings);
  if (database) Object.assign(Reflect.get(client, 'connectionParameters') as object, { database });
  return client;
}

/** Refuses the settings with which libpq would make a check on this connection that `pg` skips in silence. */
function checkEnforceable({ ssl, host }: Client, settings: Settings): void {
  const mayEncrypt = Boolean(ssl) || settings['sslmode'] !== 'disable';
  const demands = {
    sslcrl: mayEncrypt,
    sslcrldir: mayEncrypt,
    requirepeer: host.startsWith('/'),
    require_auth: true,
    gssencmode: settings['gssencmode'] === 'require',
    sslcertmode: settings['sslcertmode'] === 'require',
  };
  for (const [name, isDemand] of Object.entries(demands))
    if (isDemand && settings[name])
      throw new BackendError(
        'refused',
        `pg cannot enforce ${name}=${settings[name]}: leave it out of the address of PostgreSQL`,
      );
}

/** Adds the option `tls` to what `pg` has read from the address. Only the address can turn a check off. */
function useTls(client: Client, tls: Address['tls'], settings: Settings): void {
  const read: ConnectionOptions = isObject(client.ssl) ? client.ssl : {};
  if (tls?.ca !== undefined && typeof read.ca === 'string' && !isAmong(tls.ca, read.ca))
    throw new BackendError('refused', 'tls.ca differs from sslrootcert in the address of PostgreSQL: leave one out');
  const ssl: ConnectionOptions = {
    // Its default depends on NODE_TLS_REJECT_UNAUTHORIZED.
    rejectUnauthorized: true,
    // For an IP address, older releases of `pg` let Node check the name `localhost`.
    checkServerIdentity: (_, cert) => checkServerIdentity(tls?.servername ?? client.host, cert),
    ...(settings['ssl_min_protocol_version']?.toLowerCase() === 'tlsv1.3' && { minVersion: 'TLSv1.3' }),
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

/** Whether each certificate of one PEM text is also in another. */
function isAmong(some: string, all: string): boolean {
  const known = new Set(certificatesIn(all));
  const certificates = certificatesIn(some);
  return certificates.length > 0 && certificates.every((one) => known.has(one));
}

function certificatesIn(text: unknown): string[] {
  return (
    String(text)
      .replaceAll(/\s/g, '')
      .match(/(?<=-BEGIN[A-Z\d]+-{5})[^-]+/g) ?? []
  );
}

/** @throws the error of `pg`, for `failureOf` */
export async function connectClient(client: Client): Promise<void> {
  await client.connect().catch(throwAsFatal);
}
