import fs, { constants, mkdtempSync, promises, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { os } from '@muster/base/os';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { lmdbLogs, type LmdbLogs } from './lmdb.ts';

describe('Where a write does not pass the cache of the drive', () => {
  let directory = '';
  let logs: LmdbLogs;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'muster-flushes-'));
    const { writesThrough } = os.files;
    Object.assign(os.files, { writesThrough: false });
    return async () => {
      vi.restoreAllMocks();
      syncBuiltinESMExports();
      await logs.close();
      Object.assign(os.files, { writesThrough });
      rmSync(directory, { recursive: true, force: true });
    };
  });

  it.each([false, true])('an append is not acknowledged if the flush behind it fails (alone: %s)', async (alone) => {
    logs = await lmdbLogs({ directory, alone });
    await logs.open('a').append([Uint8Array.of(1)]);
    vi.spyOn(fs, 'fsync').mockImplementation((_, done) => done(new Error('no flush')));
    syncBuiltinESMExports();
    await expect(logs.open('a').append([Uint8Array.of(2)])).rejects.toThrow('no flush');
  });

  it('appends of one turn share their flush', async () => {
    logs = await lmdbLogs({ directory });
    const flush = vi.spyOn(os.files, 'flush');
    await Promise.all(Array.from({ length: 50 }, (_, at) => logs.open(`log-${at}`).append([Uint8Array.of(at)])));
    expect(flush.mock.calls.length).toBeGreaterThan(0);
    expect(flush.mock.calls.length).toBeLessThan(25);
  });
});

it.runIf(os.files.writesThrough).each([
  [{}, constants.O_DSYNC],
  [{ fsync: false }, 0],
])('With %o, logs of one process ask that each write reaches the disk, unless fsync is off', async (options, flag) => {
  const directory = mkdtempSync(join(tmpdir(), 'muster-flushes-'));
  const opened = vi.spyOn(promises, 'open');
  syncBuiltinESMExports();
  onTestFinished(() => {
    opened.mockRestore();
    syncBuiltinESMExports();
    rmSync(directory, { recursive: true, force: true });
  });
  await (await lmdbLogs({ directory, alone: true, ...options })).close();
  const ahead = opened.mock.calls.filter(([path]) => /ahead-\d$/.test(String(path)));
  expect(ahead.map(([, flags]) => Number(flags) & constants.O_DSYNC)).toEqual([flag, flag]);
});
