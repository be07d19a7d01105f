import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ConnectionOptions, PeerCertificate } from 'node:tls';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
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

const pem = (text: string): string => `-----BEGIN CERTIFICATE-----\n${text}\n-----END CERTIFICATE-----\n`;

it('The option tls.ca is refused only if it trusts an authority that the file of sslrootcert lacks', () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'root.crt');
  writeFileSync(file, pem('first') + pem('second'));
  const query = `sslrootcert=${encodeURIComponent(file)}`;
  for (const ca of [pem('first') + pem('second'), pem('second').replaceAll('\n', '\r\n')])
    expect(tlsOf(clientOf(query, { ca }))).toMatchObject({ ca, rejectUnauthorized: true });
  for (const ca of ['', pem('third'), pem('first') + pem('third')])
    expect(() => clientOf(query, { ca })).toThrow('tls.ca differs from sslrootcert');
});

it('The option tls.ca takes the place of sslrootcert=system', () => {
  expect(tlsOf(clientOf('sslrootcert=system', { ca: 'mine' }))).toMatchObject({ ca: 'mine', rejectUnauthorized: true });
});

it('The files that the option tls replaces need not exist', () => {
  const { cert, key } = tlsOf(clientOf('sslcert=absent.crt&sslkey=absent.key', { cert: 'mine', key: 'secret' }));
  expect([cert, key]).toEqual(['mine', 'secret']);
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
  ['requiressl=1', true],
  ['requiressl=1&sslmode=verify-full', true],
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
  'require_auth=scram-sha-256',
  'gssencmode=require',
])('%s is refused, since pg would ignore it', (setting) => {
  expect(() => clientOf(`sslmode=require&${setting}`)).toThrow(`cannot enforce ${setting}`);
});

it('A setting is refused only on a connection to which it applies', () => {
  expect(tlsOf(clientOf('sslmode=disable&sslcrl=revoked.crl&sslcrldir=revoked&requirepeer=postgres'))).toBe(false);
  expect(() => clientOf('sslmode=disable&sslcrl=revoked.crl', {})).toThrow('cannot enforce sslcrl');
  expect(() => clientOf('sslcrl=revoked.crl')).toThrow('cannot enforce sslcrl');
  expect(() => clientOf('host=/run/db&requirepeer=postgres')).toThrow('cannot enforce requirepeer');
});

it('ssl_min_protocol_version=TLSv1.3 refuses older versions of TLS', () => {
  expect(tlsOf(clientOf('sslmode=require&ssl_min_protocol_version=TLSv1.3')).minVersion).toBe('TLSv1.3');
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
