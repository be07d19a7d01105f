import { readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'lmdb';
import { expect, it, onTestFinished } from 'vitest';
import { newFolder } from '@muster/rigs/servers';
import { checkFile } from './check-file.ts';

it.each([
  { noSync: false, count: 1, bytes: 400_000 },
  { noSync: true, count: 1, bytes: 400_000 },
  { noSync: false, count: 2_000, bytes: 100 },
  { noSync: true, count: 300, bytes: 5_000 },
])('refuses a database that is cut off behind its head: %j', async ({ noSync, count, bytes }) => {
  const path = newPath();
  const database = open({ path, encoding: 'binary', noSync });
  await database.batch(() => {
    for (let key = 0; key < count; key += 1) void database.put(key, Buffer.alloc(bytes, 1));
  });
  await database.close();
  await checkFile(path);
  const { size } = statSync(path);
  for (const left of [size - 1, Math.floor(size / 2), 8_192]) {
    truncateSync(path, left);
    await expect(checkFile(path)).rejects.toThrow(`${path} is damaged`);
  }
});

it.each([false, true])('refuses a database whose first pages were zeroed, with noSync %s', async (noSync) => {
  const path = newPath();
  const database = open({ path, encoding: 'binary', noSync });
  for (let key = 0; key < 300; key += 1) await database.put(key, Buffer.alloc(300, 1));
  const { pageSize } = database.getStats() as { pageSize: number };
  await database.close();
  const whole = readFileSync(path);
  for (const [from, to] of [
    [0, Infinity],
    [0, 1],
    [1, 2],
    [1, Infinity],
    [2, 12],
    [2, Infinity],
  ] as const) {
    writeFileSync(path, Buffer.from(whole).fill(0, from * pageSize, Math.min(whole.length, to * pageSize)));
    await expect(checkFile(path), `pages ${from} to ${to}`).rejects.toThrow(`${path} is damaged`);
  }
});

it.each([false, true])('takes a database of zeros that changes meanwhile, with noSync %s', async (noSync) => {
  const path = newPath();
  const database = open({ path, encoding: 'binary', noSync });
  const state = { isWriting: true };
  const writing = (async () => {
    for (let n = 0; n < 1_000; n += 1) await database.put(n % 200, Buffer.alloc(n % 7 ? 500 : 20_000));
  })().finally(() => (state.isWriting = false));
  while (state.isWriting) await checkFile(path);
  await writing;
  await database.close();
  await expect(checkFile(path)).resolves.toBeUndefined();
});

function newPath(): string {
  const folder = newFolder('lmdb-damage');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, 'data.mdb');
}
