import { constants, mkdtempSync, rmSync } from 'node:fs';
import { open, readFile, rename, stat, utimes, writeFile } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { join, parse } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { os } from './index.ts';

const { files } = os;

async function newFile(): Promise<{ dir: string; path: string }> {
  const dir = mkdtempSync(join(tmpdir(), 'muster-files-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  await writeFile(join(dir, 'a'), 'old');
  return { dir, path: join(dir, 'a') };
}

describe(`Files on ${os.name}`, () => {
  it('can be flushed, and so can their directory; a missing one is an error', async () => {
    const { dir, path } = await newFile();
    await files.flush(path);
    await files.flush(dir);
    await expect(files.flush(join(dir, 'none'))).rejects.toMatchObject({ code: 'ENOENT' });
    expect(await readFile(path, 'utf8')).toBe('old');
  });

  it('are written through only where Node has the flag for it', () => {
    expect(!files.writesThrough || constants.O_DSYNC > 0).toBe(true);
  });

  it('are replaced while they are open, or count as busy until they are closed', async () => {
    const { dir, path } = await newFile();
    await writeFile(join(dir, 'b'), 'new');
    const reader = await open(path);
    const refusal: unknown = await rename(join(dir, 'b'), path).catch((error: unknown) => error);
    await reader.close();
    if (files.isBusy(refusal)) await rename(join(dir, 'b'), path);
    expect(await readFile(path, 'utf8')).toBe('new');
  });

  it('do not count as busy when they are missing', async () => {
    const { dir } = await newFile();
    expect(files.isBusy(await open(join(dir, 'none')).catch((error: unknown) => error))).toBe(false);
  });

  it('keep a spare time in the year 2100 through a read', async () => {
    const { path } = await newFile();
    const [late, { mtime }] = [new Date('2100-01-01'), await stat(path)];
    const isAccess = files.spareTime === 'access';
    await (isAccess ? utimes(path, late, mtime) : utimes(path, mtime, late));
    await readFile(path);
    expect((await stat(path))[isAccess ? 'atime' : 'mtime']).toEqual(late);
  });

  it("count as sheltered only in the user's profile, unless modes tell", () => {
    const { homedir } = userInfo();
    const places = [homedir, parse(homedir).root, `${homedir}-of-another`];
    const expected = os.name === 'windows' ? [true, false, false] : [undefined, undefined, undefined];
    expect(places.map((place) => files.isSheltered(place))).toEqual(expected);
  });
});
