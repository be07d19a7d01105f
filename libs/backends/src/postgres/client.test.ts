import { fileURLToPath } from 'node:url';
import type { ConnectionOptions, PeerCertificate } from 'node:tls';
import pg from 'pg';
import { expect, it } from 'vitest';
import { newClient, type Address } from './client.ts';

const clientOf = (query: string, tls?: Address['tls']): pg.Client =>
  newClient(pg, { url: `postgres://me@127.0.0.1/shop?${query}`, tls }, {});
const tlsOf = (client: pg.Client): ConnectionOptions => Reflect.get(client.connection, 'ssl') as ConnectionOptions;

it('The option tls keeps the files of the address, and checks whatever its sslmode says', () => {
  // Any text will do, since no connection is made.
  const file = encodeURIComponent(fileURLToPath(import.meta.url));
  const text = expect.stringContaining('Any text will do');
  const client = clientOf(`sslmode=no-verify&sslrootcert=${file}&sslkey=${file}`, { cert: 'mine' });
  expect(tlsOf(client)).toMatchObject({ ca: text, cert: 'mine', rejectUnauthorized: true });
  expect(tlsOf(client).key).toEqual(text);
});

it('An authority in both the address and the option tls is refused', () => {
  expect(() => clientOf('sslrootcert=system', { ca: 'mine' })).toThrow('both sslrootcert and tls.ca');
});

it('A certificate must name the IP address, also where an older pg asks about localhost', () => {
  const { checkServerIdentity } = tlsOf(clientOf('sslmode=verify-full'));
  const check = (subjectaltname: string): unknown =>
    checkServerIdentity?.('localhost', { subject: {}, subjectaltname } as PeerCertificate);
  expect(check('DNS:localhost')).toMatchObject({ code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
  expect(check('IP Address:127.0.0.1')).toBeUndefined();
});

it.each([
  ['sslmode=verify-full', true],
  ['sslmode=require', true],
  ['ssl=true', true],
  ['channel_binding=require', true],
  ['sslmode=no-verify', false],
  ['sslmode=require&uselibpqcompat=true', false],
])('%s leaves nothing to NODE_TLS_REJECT_UNAUTHORIZED', (query, rejectUnauthorized) => {
  expect(tlsOf(clientOf(query))).toMatchObject({ rejectUnauthorized });
});

it.each([
  'sslcrl=revoked.crl',
  'sslcrldir=revoked',
  'sslcertmode=require',
  'ssl_min_protocol_version=TLSv1.3',
  'require_auth=scram-sha-256',
  'requirepeer=postgres',
  'requiressl=1',
  'gssencmode=require',
])('%s is refused, since pg would ignore it', (setting) => {
  expect(() => clientOf(`sslmode=require&${setting}`)).toThrow(`cannot enforce ${setting}`);
});

it('Settings that demand nothing more are accepted', () => {
  const query = 'gssencmode=disable&sslcrl=&ssl_min_protocol_version=TLSv1.2&channel_binding=prefer';
  expect(tlsOf(clientOf(query))).toBe(false);
});

it('channel_binding=require is refused with a pg that has no channel binding', () => {
  class Client extends pg.Client {
    enableChannelBinding = undefined;
  }
  const url = 'postgres://127.0.0.1/shop?channel_binding=require';
  expect(() => newClient({ Client }, { url }, {})).toThrow('pg 8.14');
});

it('channel_binding=require refuses SCRAM without binding', () => {
  const { connection } = clientOf('channel_binding=require');
  const offer = (): boolean => connection.emit('authenticationSASL', { mechanisms: ['SCRAM-SHA-256'] });
  // Before connecting, nobody listens for the error, so it is thrown.
  expect(offer).toThrow('without channel binding');
});
