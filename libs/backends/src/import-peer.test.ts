import { describe, expect, it } from 'vitest';
import { importPeer } from './import-peer.ts';

describe('a missing client library', () => {
  const missing = (name: string): Error =>
    Object.assign(new Error(`Cannot find package '${name}' imported from /x.js`), { code: 'ERR_MODULE_NOT_FOUND' });

  it('is reported with the name of the package', async () => {
    const failure = importPeer('redis', '@redis/client', () => Promise.reject(missing('@redis/client')));
    await expect(failure).rejects.toMatchObject({
      code: 'bad_options',
      message: expect.stringContaining('npm install @redis/client'),
    });
  });

  it.each([
    "Cannot find package '/app/node_modules/pg/index.js' imported from /app/main.js",
    "Cannot find module 'pg'",
    "Your application tried to access pg, but it isn't declared in your dependencies",
    "muster tried to access pg (a peer dependency) but it isn't provided by your application",
  ])('is also found if its folder is empty, and in the words of webpack and Yarn: %s', async (message) => {
    const failure = Object.assign(new Error(message), { code: 'MODULE_NOT_FOUND' });
    await expect(importPeer('log', 'pg', () => Promise.reject(failure))).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('is not reported if the library lacks a package with a similar name', async () => {
    const other = missing('pg-types');
    await expect(importPeer('log', 'pg', () => Promise.reject(other))).rejects.toBe(other);
  });

  it('is not reported for other errors of the library', async () => {
    const other = missing('denque');
    await expect(importPeer('redis', '@redis/client', () => Promise.reject(other))).rejects.toBe(other);
  });
});
