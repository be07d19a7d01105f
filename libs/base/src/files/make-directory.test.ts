import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { makeDirectory } from './make-directory.ts';

describe('makeDirectory', () => {
  let home = '';
  beforeAll(async () => void (home = await mkdtemp(join(tmpdir(), 'make-directory-'))));
  afterAll(() => rm(home, { recursive: true }));

  it('creates all missing directories for their owner only, even if many callers do so at once', async () => {
    const path = join(home, 'a', 'b', 'c');
    await Promise.all([1, 2, 3].map(() => makeDirectory(path)));
    expect((await stat(path)).mode & 0o777).toBe(0o700);
    await makeDirectory(path);
  });

  it('fails if something else has the name, or the system creates no directories there', async () => {
    const file = join(home, 'file');
    await writeFile(file, '');
    await expect(makeDirectory(file)).rejects.toMatchObject({ code: 'EEXIST' });
    await expect(makeDirectory(join(file, 'below'))).rejects.toMatchObject({ code: 'ENOTDIR' });
    await expect(makeDirectory('/proc/muster/below')).rejects.toMatchObject({ code: 'ENOENT' });
  });
});
