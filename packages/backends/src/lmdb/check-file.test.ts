import { rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'lmdb';
import { expect, it, onTestFinished } from 'vitest';
import { newFolder } from '../../../store/src/testing/servers.ts';
import { checkFile } from './check-file.ts';

it.each([
  { noSync: false, count: 1, bytes: 400_000 },
  { noSync: true, count: 1, bytes: 400_000 },
  { noSync: false, count: 2_000, bytes: 100 },
  { noSync: true, count: 300, bytes: 5_000 },
])('refuses a database that is cut off behind its head: %j', async ({ noSync, count, bytes }) => {
  const folder = newFolder('lmdb-cut');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'data.mdb');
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
