import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { Keyring } from './keyring.ts';
import { refusalError } from './refusal.ts';

const dir = mkdtempSync(join(tmpdir(), 'keyring-'));
const secretFile = join(dir, 'secret');
afterAll(() => rmSync(dir, { recursive: true }));

const bytesOf = (text: string): Buffer => Buffer.from(text);

/** A keyring with the secret "old", whose file now has this text. */
function after(text: string): Keyring<Buffer> {
  writeFileSync(secretFile, text, { mode: 0o600 });
  return Keyring.of({ secret: 'old', secretFile }, bytesOf);
}

const listenerWith = (secret: string) => (key: Buffer) =>
  String(key) === secret ? Promise.resolve('link') : Promise.reject(refusalError('a', 'proof', ''));

it('A text of several lines is one secret, unless a line begins with "also:"', () => {
  expect(Keyring.of({ secret: 'a\nb' }, bytesOf).all.map(String)).toEqual(['a\nb']);
  expect(Keyring.of({ secret: bytesOf('a\nb\r\nalso: c\n') }, bytesOf).all.map(String)).toEqual(['a\nb', 'c']);
});

it.each([
  ['a second secret without its mark', 'old\nnew', '"also:"'],
  ['half a secret', 'ol', 'only the beginning'],
  ['three secrets', 'old\nalso: a\nalso: b', 'two secrets at most'],
])('A reload keeps the secrets if the file has %s', (_what, text, why) => {
  const keyring = after(text);
  expect(() => keyring.reload()).toThrow(why);
  expect(keyring.all.map(String)).toEqual(['old']);
});

it('A file that has none of the secrets in use counts once a listener has its secret', async () => {
  const keyring = after('new');
  await expect(keyring.attempt(listenerWith('third'))).rejects.toMatchObject({ code: 'unauthorized' });
  expect(keyring.all.map(String)).toEqual(['old']);
  expect(await keyring.attempt(listenerWith('new'))).toBe('link');
  expect(keyring.all.map(String)).toEqual(['new']);
});
