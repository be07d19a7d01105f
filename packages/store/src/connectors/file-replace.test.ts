import { mkdirSync, mkdtempSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { os } from '@muster/base/os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { fileConnector } from './file.ts';

it('A file connector lets a write that finds its file in use go before new reads', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'muster-'));
  const store = await fileConnector({ directory });
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await store.close();
    rmSync(directory, { recursive: true });
  });
  const key = await store.put(Buffer.from('old'));
  // No system replaces a directory by a file. It stands for a file that is open on Windows.
  const path = join(directory, readdirSync(directory)[0] ?? '');
  rmSync(path);
  mkdirSync(path);
  let refusals = 0;
  let read: Promise<unknown> | undefined;
  vi.spyOn(os.files, 'isBusy').mockImplementation((error) => {
    if ((error as NodeJS.ErrnoException).syscall !== 'rename') return false;
    refusals += 1;
    if (refusals === 2) read = store.get(key).then(String, String);
    if (refusals === 4) rmdirSync(path);
    return true;
  });
  await store.set?.(key, Buffer.from('new'));
  expect(await read).toBe('new');
});
