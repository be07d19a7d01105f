import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { settingsOf } from './declaration.ts';

it.each([
  ['file', (directory: string) => ({ kind: 'file', directory })],
  ['multi', (directory: string) => ({ kind: 'multi', connectors: [{ config: { kind: 'lmdb', directory } }] })],
])('A %s store is refused if its directory would end with the process of the queue', (_, storeAt) => {
  expect(() => settingsOf({ store: storeAt('large') })).toThrow(/must be an absolute path.*got "large"/);
  expect(() => settingsOf({ store: storeAt(resolve('large')) })).not.toThrow();
});
