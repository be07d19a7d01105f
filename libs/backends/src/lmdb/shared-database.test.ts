import { expect, it } from 'vitest';
import { release, type SharedDatabase } from './shared-database.ts';

// A stand-in, because lmdb 3.5.6 can crash when a disk really refuses its write.
it.each([
  ['commits nothing before it closes after a commit that has worked', false, ['close']],
  ['closes behind an empty commit after one has failed, whose flush never ends', true, ['batch', 'close']],
])('A database %s', async (_, hasFailed, expected) => {
  const calls: string[] = [];
  const database = {
    committed: hasFailed ? Promise.reject(new Error('Commit failed')) : Promise.resolve(true),
    batch: async () => calls.push('batch'),
    close: async () => calls.push('close'),
  };
  const openLock = { idle() {}, close() {} };
  await release({ database, preallocator: { close() {} }, openLock, users: 1 } as unknown as SharedDatabase);
  expect(calls).toEqual(expected);
});
