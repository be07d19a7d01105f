import crypto, { X509Certificate, type KeyPairKeyObjectResult } from 'node:crypto';
import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { certs as command } from './command.ts';
import type { Terminal } from '../command.ts';

const day = 86_400_000;

const { generateKeyPairSync } = crypto;
const pairs: KeyPairKeyObjectResult[] = [];

/** A key takes a quarter of a second. So the keys of one test differ, and the next test gets the same ones. */
function reuseKeys(): void {
  let count = 0;
  const next = (...all: ['rsa', { modulusLength: number }]) => (pairs[count++] ??= generateKeyPairSync(...all));
  vi.spyOn(crypto, 'generateKeyPairSync').mockImplementation(next as typeof generateKeyPairSync);
  syncBuiltinESMExports();
}

describe('muster certs', () => {
  let dir = '';
  let said: string[] = [];
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'muster-certs-'));
    said = [];
    reuseKeys();
  });
  afterEach(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
    vi.useRealTimers();
    rmSync(dir, { recursive: true });
  });

  const certs = (argv: readonly string[]): Promise<number> =>
    command.run(argv, { out: (text: string) => void said.push(text) } as unknown as Terminal);
  const read = (name: string): X509Certificate => new X509Certificate(readFileSync(join(dir, name)));
  // As text: with `toLegacyObject`, Node leaves `createSecureContext` out of `node:tls` for the rest of the process, if that was not loaded before.
  const subjectOf = (name: string): string[] => read(name).subject.split('\n');

  it('makes an authority, and certificates of it whose subjects carry id and role', async () => {
    expect(await certs([dir, '--node', 'a', '--coordinator', 'c', '--operator', 'o', '--observer', 'v'])).toBe(0);
    const authority = read('ca.pem');
    for (const [name, role] of Object.entries({ a: 'worker', c: 'coordinator', o: 'operator', v: 'observer' })) {
      expect(subjectOf(`${name}.pem`)).toEqual([`CN=${name}`, `OU=${role}`]);
      expect(read(`${name}.pem`).checkIssued(authority)).toBe(true);
      expect(read(`${name}.pem`).verify(authority.publicKey)).toBe(true);
      expect(statSync(join(dir, `${name}.key`)).mode & 0o777).toBe(0o600);
    }
    expect([authority.ca, read('a.pem').ca]).toEqual([true, false]);
    expect(read('a.pem').subjectAltName).toBe('DNS:localhost, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1');
  });

  it('makes one certificate for somebody with several roles', async () => {
    await certs([dir, '--node', 'a=a.internal', '--operator', 'a', '--observer', 'o', '--operator', 'o']);
    expect(subjectOf('a.pem')).toEqual(['CN=a', 'OU=worker', 'OU=operator']);
    expect(read('a.pem').subjectAltName).toBe('DNS:a.internal');
    expect(subjectOf('o.pem')).toEqual(['CN=o', 'OU=operator', 'OU=observer']);
  });

  it('says until when, which is so many days from now, and never longer than the authority itself', async () => {
    await certs([dir, '--days', '7', '--node', 'a']);
    const left = (name: string): number => (Date.parse(read(name).validTo) - Date.now()) / day;
    expect(left('a.pem')).toBeCloseTo(7, 2);
    expect(said.join('\n')).toContain(new Date(Date.now() + 7 * day).toISOString().slice(0, 10));
    await certs([dir, '--days', '3650', '--node', 'a']);
    expect(left('ca.pem')).toBeCloseTo(365, 2);
    expect(read('a.pem').validTo).toBe(read('ca.pem').validTo);
  });

  it('renews a certificate for the key that is there, so that its pin stays', async () => {
    await certs([dir, '--node', 'a']);
    const before = read('a.pem');
    await certs([dir, '--days', '90', '--node', 'a=node-a.internal,10.0.0.1']);
    const after = read('a.pem');
    expect(after.publicKey.equals(before.publicKey)).toBe(true);
    expect(after.serialNumber).not.toBe(before.serialNumber);
    expect(after.subjectAltName).toBe('DNS:node-a.internal, IP Address:10.0.0.1');
    const pins = said.join('\n').match(/sha256\/\S+/g);
    expect(pins).toHaveLength(2);
    expect(pins?.[0]).toBe(pins?.[1]);
  });

  it('issues nothing by an authority that has expired, or of which a half is missing', async () => {
    await certs([dir]);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 366 * day });
    await expect(certs([dir, '--node', 'a'])).rejects.toMatchObject({ code: 'bad_options' });
    rmSync(join(dir, 'ca.key'));
    await expect(certs([dir, '--node', 'a'])).rejects.toThrow('only one of ca.pem and ca.key');
  });

  it.each(['ca.key', 'a.key'])('refuses %s if all users can read it, as nodes do', async (name) => {
    await certs([dir, '--node', 'a']);
    chmodSync(join(dir, name), 0o644);
    await expect(certs([dir, '--node', 'a'])).rejects.toThrow(`chmod 600 ${join(dir, name)}`);
  });

  it.each([
    [[], 'Name one directory'],
    [['x', 'y'], 'Name one directory'],
    [['x', '--days', '0'], '--days 0:'],
    [['x', '--days', '4000'], '--days 4000:'],
    [['x', '--node', '../a'], '--node "../a"'],
    [['x', '--node', '.a'], '--node ".a"'],
    [['x', '--coordinator', 'a=b'], '--coordinator "a=b"'],
    [['x', '--node', 'a=b:7101'], '"b:7101" is not a host name'],
    [['x', '--node', 'a='], '"" is not a host name'],
    [['x', '--operator', 'a', '--operator', 'a'], 'The id "a" is given twice as operator'],
    [['x', '--observer', 'ca'], 'The id "ca" is the authority'],
    [['x', '--nodes', 'a'], /'--nodes' \(see --help\)/],
  ])('refuses %j', async (argv, says) => {
    await expect(certs(argv)).rejects.toThrow(expect.objectContaining({ code: 'bad_options' }));
    await expect(certs(argv)).rejects.toThrow(says);
  });
});
