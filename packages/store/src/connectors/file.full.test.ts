import {
  chmodSync,
  cpSync,
  promises,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { rounds } from '@muster/rexi/testing';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { connectorSuite } from '../testing/index.ts';
import { fullDisk, lacksFullDisk, withLargestFile } from '../../test/full-disk.ts';
import { pattern, same } from '../testing/pattern.ts';
import { newFolder } from '@muster/rigs/servers';
import { fileConnector } from './file.ts';

const root = newFolder('file-connector');
afterAll(() => rmSync(root, { recursive: true, force: true }));
let directories = 0;
const fresh = (): string => join(root, `${(directories += 1)}`);
const files = (directory: string): string[] => readdirSync(directory).toSorted();
const zeros = (path: string): void => writeFileSync(path, new Uint8Array(statSync(path).size));

/** A power failure does not touch the times of a file. */
function unnoticed(path: string, damage: (path: string) => void): void {
  const { atime, mtime } = statSync(path);
  damage(path);
  utimesSync(path, atime, mtime);
}

for (const fsync of [false, true]) {
  connectorSuite({ describe, it }, `fileConnector${fsync ? ' with fsync' : ''}`, {
    open: () => fileConnector({ directory: fresh(), fsync }),
    count: (connector) => files(connector.config()['directory'] as string).length,
    seeds: fsync ? [1] : [1, 2, 3, 4, 5].slice(0, rounds(1)),
    batch: fsync ? rounds(200) : undefined,
    faults: {
      open: (report) => fileConnector({ directory: fresh(), fsync, report }),
      faults: fullDisk(50_000),
      lasts: 100,
    },
  });
}

describe('a file connector', () => {
  it('stores objects in a private directory with private files, whose names are not the keys', async () => {
    const directory = fresh();
    const connector = await fileConnector({ directory });
    const key = await connector.put(pattern(10));
    const [name = ''] = files(directory);
    expect(name).toMatch(/^[0-9a-f]{64}$/);
    expect(key).not.toContain(name);
    expect([statSync(directory).mode & 0o777, statSync(join(directory, name)).mode & 0o777]).toEqual([0o700, 0o600]);
  });

  it.each([0o755, 0o770, 0o701])('rejects a directory of mode %o, which others can enter', async (mode) => {
    const directory = fresh();
    await fileConnector({ directory });
    chmodSync(directory, mode);
    await expect(fileConnector({ directory })).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('accepts a directory that Kubernetes has opened to the group of its pod, with a warning', async () => {
    const directory = fresh();
    const key = await (await fileConnector({ directory })).put(pattern(10));
    chmodSync(directory, 0o2770);
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    expect(same(await (await fileConnector({ directory })).get(key), pattern(10))).toBe(true);
    expect(warned.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining('OnRootMismatch')]);
    warned.mockRestore();
    chmodSync(directory, 0o2775);
    await expect(fileConnector({ directory })).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('warns of an unknown file system only if that forgets checksums', async () => {
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const unknown = Object.assign(await promises.statfs(root), { type: 0 });
    vi.spyOn(promises, 'statfs').mockResolvedValue(unknown);
    onTestFinished(() => (vi.restoreAllMocks(), syncBuiltinESMExports()));
    syncBuiltinESMExports();
    await fileConnector({ directory: fresh() });
    vi.spyOn(promises, 'utimes').mockResolvedValue();
    syncBuiltinESMExports();
    await fileConnector({ directory: fresh(), checksums: false });
    const directory = fresh();
    await fileConnector({ directory });
    expect(warned.mock.calls).toEqual([[expect.stringContaining(directory), { code: 'MUSTER_CHECKSUMS' }]]);
    expect(readdirSync(directory)).toEqual([]);
  });

  it('follows no link, neither to the directory nor to an object', async () => {
    const directory = fresh();
    const connector = await fileConnector({ directory });
    const key = await connector.put(pattern(10));
    const path = join(directory, files(directory)[0] ?? '');
    rmSync(path);
    symlinkSync('/etc/hostname', path);
    await expect(connector.get(key)).rejects.toMatchObject({ code: 'corrupt' });
    expect(await connector.exists(key)).toBe(false);
    const link = fresh();
    symlinkSync(directory, link);
    await expect(fileConnector({ directory: link })).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('removes the leftovers of writers, but no file that is being written', async () => {
    const directory = fresh();
    const connector = await fileConnector({ directory });
    const key = await connector.put(pattern(10));
    const [old, young] = [join(directory, 'new-old'), join(directory, 'new-young')];
    for (const path of [old, young]) writeFileSync(path, 'half');
    const longAgo = Date.now() / 1000 - 3700;
    for (const path of [old, join(directory, files(directory).find((name) => !name.startsWith('new-')) ?? '')]) {
      utimesSync(path, longAgo, longAgo);
    }
    const next = await fileConnector({ directory });
    expect(files(directory).filter((name) => name.startsWith('new-'))).toEqual(['new-young']);
    expect(same(await next.get(key), pattern(10))).toBe(true);
  });

  it.each([
    ['truncated', (path: string) => truncateSync(path, 500), 500],
    ['emptied', (path: string) => truncateSync(path, 0), 0],
    ['filled with zeros', zeros, 1_000],
  ])('rejects an object that a power failure has %s', async (_, damage, left) => {
    const directory = fresh();
    const connector = await fileConnector({ directory });
    const named = connector.keyFor?.('a name') ?? '';
    await connector.set?.(named, pattern(1_000));
    const keys = [named, await connector.put(pattern(1_000))];
    for (const path of files(directory).map((name) => join(directory, name))) {
      readFileSync(path); // As a backup does.
      unnoticed(path, damage);
    }
    const [first, second] = await Promise.allSettled(keys.map((key) => connector.get(key)));
    for (const outcome of [first, second]) {
      const { code, detail } = (outcome as PromiseRejectedResult).reason as { code: string; detail: string };
      expect(`${code}: ${detail}`).toBe(`corrupt: the ${left} stored bytes do not fit their checksum`);
    }
    for (const key of keys) await connector.evict(key);
    expect(files(directory)).toEqual([]);
  });

  it('checks an object again after its file has changed', async () => {
    const directory = fresh();
    const connector = await fileConnector({ directory });
    const key = await connector.put(pattern(100_000));
    const path = join(directory, files(directory)[0] ?? '');
    for (const _ of [1, 2]) expect(same(await connector.get(key), pattern(100_000))).toBe(true);
    // The file system's clock may be a few milliseconds behind.
    await vi.waitFor(async () => {
      unnoticed(path, zeros);
      await expect(connector.get(key)).rejects.toMatchObject({ code: 'corrupt' });
    }, 20_000);
  });

  it('reads objects that a released build has stored without a checksum, even if they replace one with a checksum', async () => {
    const directory = fresh();
    const connector = await fileConnector({ directory });
    const key = connector.keyFor?.('a name') ?? '';
    await connector.set?.(key, pattern(1_000));
    const [name = ''] = files(directory);
    // As released builds evict and store.
    for (const size of [2_000, 20]) {
      rmSync(join(directory, name));
      writeFileSync(join(directory, name), pattern(size), { mode: 0o600 });
      expect(same(await connector.get(key), pattern(size))).toBe(true);
    }
    await connector.set?.(key, pattern(30));
    expect(same(await connector.get(key), pattern(30))).toBe(true);
    expect(files(directory)).toEqual([name]);
  });

  it('reads copies of its files, which have no checksum', async () => {
    const [directory, copy] = [fresh(), fresh()];
    const connector = await fileConnector({ directory });
    const key = await connector.put(pattern(1_000));
    cpSync(directory, copy, { recursive: true });
    chmodSync(copy, 0o700);
    expect(same(await (await fileConnector({ directory: copy })).get(key), pattern(1_000))).toBe(true);
  });

  const cutAt = (date: string) => (time: number) => Math.min(time, Date.parse(date) / 1_000);
  it.each([
    ['cut at the last second of exFAT', cutAt('2107-12-31T23:59:58Z')],
    ['cut at the last day of FAT, in Nepal', cutAt('2107-12-31T00:00:00+05:45')],
    ['cut at the last second of ISO 9660', cutAt('2155-12-31T23:59:59Z')],
    ['rounded to two seconds', (time: number) => time + (time % 2)],
    ['rounded to a day', (time: number) => time - (time % 86_400)],
    ['moved to another time zone', (time: number) => time + 9 * 3_600],
    ['set to the last one of ext4', () => 2 ** 34 - 2 ** 31 - 1],
  ])('reads intact files whose access times were %s', async (_, change) => {
    const directory = fresh();
    const connector = await fileConnector({ directory });
    const objects = Array.from({ length: 20 }, (__, size) => pattern(size));
    const keys = await Promise.all(objects.map((bytes) => connector.put(bytes)));
    for (const path of files(directory).map((name) => join(directory, name))) {
      const { atimeMs, mtime } = statSync(path);
      utimesSync(path, change(atimeMs / 1_000), mtime);
    }
    const found = await Promise.all(keys.map((key) => connector.get(key)));
    expect(found.every((bytes, size) => same(bytes, pattern(size)))).toBe(true);
  });

  it('keeps the usual access time of its files if checksums are off, and keeps this setting in its config', async () => {
    const directory = fresh();
    const connector = await fileConnector({ directory, checksums: false });
    expect(connector.config()).toMatchObject({ checksums: false });
    const key = await connector.put(pattern(1_000));
    const [name = ''] = files(directory);
    expect(Math.abs(statSync(join(directory, name)).atimeMs - Date.now())).toBeLessThan(600_000);
    expect(same(await connector.get(key), pattern(1_000))).toBe(true);
    await connector.evict(key);
    expect(files(directory)).toEqual([]);
  });

  it('reports a full disk, keeps nothing of the failed object, and continues', async (test) => {
    test.skip(lacksFullDisk());
    const directory = fresh();
    const connector = await fileConnector({ directory });
    await withLargestFile(300_000, async () => {
      await expect(connector.put(pattern(1_000_000))).rejects.toMatchObject({ code: 'full' });
      const replies = await connector.putBatch([pattern(10), pattern(1_000_000)]);
      expect(replies.map((reply) => reply.ok || reply.error.code)).toEqual([true, 'full']);
    });
    await connector.close();
    expect(files(directory)).toHaveLength(1);
  });

  it.each([false, true])('creates its directory again if it was removed while in use (fsync: %s)', async (fsync) => {
    const directory = fresh();
    const connector = await fileConnector({ directory, fsync });
    const lost = await connector.put(pattern(10));
    rmSync(directory, { recursive: true });
    const gone = { code: 'lost', message: expect.stringContaining(`${directory} was removed`) as string };
    await expect(connector.get(lost)).rejects.toMatchObject(gone);
    await expect(connector.exists(lost)).rejects.toMatchObject(gone);
    await connector.evict(lost);
    const keys = await Promise.all([1, 2, 3].map((size) => connector.put(pattern(size))));
    const found = await Promise.all(keys.map((key) => connector.get(key)));
    expect(found.map((bytes) => bytes?.length)).toEqual([1, 2, 3]);
    expect(statSync(directory).mode & 0o777).toBe(0o700);
    expect(await connector.get(lost)).toBeUndefined();
    await connector.close();
  });

  it('writes and reads thousands of objects at once with few open files', async () => {
    const connector = await fileConnector({ directory: fresh() });
    const before = openFiles();
    let max = 0;
    const count = (): void => void (max = Math.max(max, openFiles() - before));
    const watch = setInterval(count, 1);
    const all = Array.from({ length: 2_000 }, (_, at) => pattern(at % 50));
    const keys = await Promise.all(all.map((bytes) => connector.put(bytes)));
    const found = await Promise.all(keys.map((key) => connector.get(key)));
    clearInterval(watch);
    expect(found.every((bytes, at) => same(bytes, pattern(at % 50)))).toBe(true);
    expect(max).toBeLessThan(100);
    await connector.close();
  });
});

/** Of this process. */
const openFiles = (): number => readdirSync('/proc/self/fd').length;
