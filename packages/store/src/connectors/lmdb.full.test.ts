import { spawnSync } from 'node:child_process';
import { copyFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '@muster/rexi';
import { rounds } from '@muster/rexi/testing';
import { open } from 'lmdb';
import { afterAll, describe, expect, it } from 'vitest';
import { fullDisk, lacksFullDisk, withLargestFile } from '../../test/full-disk.ts';
import { connectorSuite } from '../testing/index.ts';
import { pattern, same } from '../testing/pattern.ts';
import { newFolder } from '@muster/rigs/servers';
import { lmdbConnector } from './lmdb.ts';

const root = newFolder('lmdb-connector');
afterAll(() => rmSync(root, { recursive: true, force: true }));
let directories = 0;
const fresh = (): string => join(root, `${(directories += 1)}`);
const stopped = { ...systemClock, now: () => 0 };

connectorSuite({ describe, it }, 'lmdbConnector', {
  open: () => lmdbConnector({ directory: fresh(), fsync: false }),
  seeds: [1, 2, 3, 4, 5].slice(0, rounds(2)),
  faults: {
    open: (report) => lmdbConnector({ directory: fresh(), fsync: false, report }),
    faults: fullDisk(1_000_000),
    lasts: 100,
  },
  openSmall: () => lmdbConnector({ directory: fresh(), fsync: false, budget: 400_000 }),
  async count(connector) {
    const path = join(connector.config()['directory'] as string, 'objects.mdb');
    const database = open({ path, encoding: 'binary', noSync: true });
    try {
      return database.getKeysCount();
    } finally {
      await database.close();
    }
  },
});

/** Runs code in another process that has the `database` of this directory open. No timer of this one fires meanwhile. */
function elsewhere(directory: string, code: string): void {
  const options = JSON.stringify({ path: join(directory, 'objects.mdb'), encoding: 'binary', maxReaders: 4_096 });
  const program = `const database = require('lmdb').open(${options}); ${code}`;
  expect(String(spawnSync(process.execPath, ['-e', program], { cwd: import.meta.dirname }).stderr)).toBe('');
}

describe('an lmdb connector', () => {
  it('sees at once what another process has stored or removed', async () => {
    const directory = fresh();
    const connector = await lmdbConnector({ directory });
    const key = connector.keyFor?.('shared') ?? '';
    expect(await connector.get(key)).toBeUndefined();
    elsewhere(directory, `database.putSync('${key}', Buffer.of(7))`);
    expect([...((await connector.get(key)) ?? [])]).toEqual([7]);
    elsewhere(directory, `database.removeSync('${key}')`);
    expect(await connector.exists(key)).toBe(false);
    await connector.close();
  });

  it('has the room in its budget at once that another process has freed', async () => {
    const directory = fresh();
    const connector = await lmdbConnector({ directory, budget: 1_000_000 });
    const key = await connector.put(pattern(700_000));
    expect(await connector.exists(key)).toBe(true);
    elsewhere(directory, `database.removeSync('${key}')`);
    await expect(connector.put(pattern(700_000))).resolves.toBeTypeOf('string');
    await connector.close();
  });

  it('uses its pages again after a process was killed while it was reading', async () => {
    const directory = fresh();
    const connector = await lmdbConnector({ directory, fsync: false });
    await connector.put(pattern(10));
    elsewhere(directory, `database.useReadTransaction(); process.kill(process.pid, 'SIGKILL')`);
    for (let n = 0; n < 200; n += 1) await connector.evict(await connector.put(pattern(100_000)));
    expect(statSync(join(directory, 'objects.mdb')).size).toBeLessThan(5_000_000);
    await connector.close();
  });

  it('writes to the disk by default, and finds its objects when it is opened again', async () => {
    const directory = fresh();
    const first = await lmdbConnector({ directory });
    expect(first.config()['fsync']).toBe(true);
    const key = await first.put(new Uint8Array([1, 2, 3]));
    await first.close();
    const second = await lmdbConnector({ directory });
    expect([...((await second.get(key)) ?? [])]).toEqual([1, 2, 3]);
    await second.close();
  });

  it('evicts from the copy that has replaced its directory', async () => {
    const [directory, copy] = [fresh(), fresh()];
    const connector = await lmdbConnector({ directory, clock: stopped });
    const key = await connector.put(pattern(10));
    await (await lmdbConnector({ directory: copy })).close();
    copyFileSync(join(directory, 'objects.mdb'), join(copy, 'objects.mdb'));
    rmSync(directory, { recursive: true });
    renameSync(copy, directory);
    await connector.evict(key);
    const later = await lmdbConnector({ directory });
    expect(await later.exists(key)).toBe(false);
    await Promise.all([connector.close(), later.close()]);
  });

  it('goes on in a copy that has replaced only its data file', async () => {
    const [directory, copy] = [fresh(), fresh()];
    const connector = await lmdbConnector({ directory, fsync: false });
    const old = await connector.put(pattern(10));
    copyFileSync(join(directory, 'objects.mdb'), copy);
    renameSync(copy, join(directory, 'objects.mdb'));
    const key = await connector.put(pattern(3));
    expect([await connector.stat(old), await connector.stat(key)]).toEqual([{ size: 10 }, { size: 3 }]);
    await connector.close();
  });

  it('keeps what another process has stored after its lock file was removed', async () => {
    const directory = fresh();
    const connector = await lmdbConnector({ directory, fsync: false });
    const theirs = connector.keyFor?.('theirs') ?? '';
    await connector.put(pattern(10));
    rmSync(join(directory, 'objects.mdb-lock'));
    elsewhere(directory, `database.putSync('${theirs}', Buffer.of(7))`);
    const key = await connector.put(pattern(3));
    expect([await connector.stat(theirs), await connector.stat(key)]).toEqual([{ size: 1 }, { size: 3 }]);
    await connector.close();
  });

  it('neither puts into a database that was just moved away, nor calls an object missing by it', async () => {
    const directory = fresh();
    const open = (): ReturnType<typeof lmdbConnector> => lmdbConnector({ directory, clock: stopped, report: () => {} });
    const [writer, reader] = [await open(), await open()];
    await reader.get(await writer.put(pattern(10)));
    renameSync(directory, fresh());
    const key = await writer.put(pattern(3));
    await expect(reader.get(key)).rejects.toMatchObject({ code: 'lost' });
    const later = await open();
    expect(await later.stat(key)).toEqual({ size: 3 });
    await Promise.all([writer.close(), reader.close(), later.close()]);
  });

  it('creates its directory again if it was removed while in use', async () => {
    const directory = fresh();
    let later = 0;
    const clock = { ...systemClock, now: () => systemClock.now() + later };
    const connector = await lmdbConnector({ directory, clock, report: () => {} });
    const lost = await connector.put(pattern(10));
    rmSync(directory, { recursive: true });
    later += 1_000;
    const gone = { code: 'lost', message: expect.stringContaining(`${directory} was removed`) as string };
    await expect(connector.get(lost)).rejects.toMatchObject(gone);
    await expect(connector.exists(lost)).rejects.toMatchObject(gone);
    const keys = await Promise.all([1, 2, 3].map((size) => connector.put(pattern(size))));
    const beside = await lmdbConnector({ directory });
    const found = await Promise.all(keys.map((key) => beside.get(key)));
    expect(found.map((bytes) => bytes?.length)).toEqual([1, 2, 3]);
    expect(await connector.get(lost)).toBeUndefined();
    await Promise.all([connector.close(), beside.close()]);
  });

  it('lets thousands of processes read at the same time', async () => {
    const directory = fresh();
    const connector = await lmdbConnector({ directory });
    const database = open({ path: join(directory, 'objects.mdb'), encoding: 'binary' });
    expect(database.getStats()).toMatchObject({ maxReaders: 4_096 });
    await database.close();
    await connector.close();
  });

  it('reports a full disk as `full`, keeps the stored objects, and works again when there is space', async (test) => {
    test.skip(lacksFullDisk());
    const unhandled: unknown[] = [];
    const note = (reason: unknown): void => void unhandled.push(reason);
    process.on('unhandledRejection', note);
    const connector = await lmdbConnector({ directory: fresh() });
    try {
      const before = await connector.put(pattern(100_000));
      const outcomes = await withLargestFile(1_000_000, () =>
        Promise.allSettled([connector.put(pattern(2_000_000)), connector.put(pattern(3_000_000))]),
      );
      expect(outcomes).toMatchObject([{ reason: { code: 'full' } }, { reason: { code: 'full' } }]);
      // Small writes are committed in another way than large ones.
      const one = await withLargestFile(1_000_000, async () => {
        const puts = Array.from({ length: 20 }, async () => connector.put(pattern(100_000)));
        await Promise.allSettled(puts);
        return connector.put(pattern(900_000)).catch(({ code }: { code: string }) => code);
      });
      expect(one).toBe('full');
      await new Promise((resolve) => setImmediate(resolve));
      expect(same(await connector.get(before), pattern(100_000))).toBe(true);
      const after = await connector.put(pattern(2_000_000));
      expect(same(await connector.get(after), pattern(2_000_000))).toBe(true);
      expect(unhandled).toEqual([]);
    } finally {
      process.off('unhandledRejection', note);
      await connector.close();
    }
  });
});
