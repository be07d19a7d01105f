import pg from 'pg';
import { expect, it } from 'vitest';
import { connectionStringOf, partsOf } from './address.ts';
import { postgresRules } from './options.ts';

it.each([
  ['postgres://me:50%off@db.test/shop', { password: '50%off', host: 'db.test' }],
  ['postgresql://postgres.ref:p@ss@db.test:6543/shop?pgbouncer=true&schema=public', { password: 'p@ss', port: 6543 }],
  ['pg://me@db.test/shop?sslmode=no-verify', { ssl: { rejectUnauthorized: false } }],
  ['postgres://me@db.test/shop?sslrootcert=system', { ssl: {} }],
  ['postgres://me:secret@/shop?host=/cloudsql/a:b:c', { host: '/cloudsql/a:b:c' }],
  ['socket://me:secret@/run/db?db=shop', { host: '/run/db' }],
  ['postgres://me:a%2Fb@db.test/shop?options=-c a=b', { password: 'a/b' }],
  ['/run/db shop', { host: '/run/db' }],
])('The address %s is accepted, and pg can read it', (url, read) => {
  expect(postgresRules.url.holds(url)).toBe(true);
  expect(new pg.Client(connectionStringOf(url))).toMatchObject({ database: 'shop', ...read });
  expect(partsOf(url).database).toBe('shop');
});

it('An address is refused if a part of its password would show in errors, or if it is for another server', () => {
  const wrong = ['postgres://me:12/34@db.test/shop', 'postgres://me:12#34@db.test/shop', 'redis://db.test'];
  expect(wrong.filter((url) => postgresRules.url.holds(url))).toEqual([]);
});

it('sslmode=require checks the certificate as in pg, unless the address asks for the rules of libpq', () => {
  const url = 'postgres://db.test/shop?options=endpoint%3Da&sslmode=require';
  expect(connectionStringOf(url)).toBe(url.replace('require', 'verify-full'));
  expect(connectionStringOf(`${url}&uselibpqcompat=true`)).toBe(`${url}&uselibpqcompat=true`);
});
