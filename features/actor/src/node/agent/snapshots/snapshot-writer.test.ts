import { ValueCodec } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { SnapshotWriter } from './snapshot-writer.ts';

it('of snapshots that come faster than they can be kept the newest alone waits, and a next life begins with it', async () => {
  const written: (string | undefined)[] = [];
  const locks: (() => void)[] = [];
  const snapshot = {
    read: async () => Buffer.from(written.at(-1) ?? ''),
    write: async (bytes: Uint8Array | undefined) => {
      await new Promise<void>((resolve) => locks.push(resolve));
      written.push(bytes && Buffer.from(bytes).toString());
    },
  };
  const snapshots = { of: () => snapshot, close: async () => undefined };
  const keeping = new SnapshotWriter({
    snapshots,
    note: () => undefined,
    clock: virtualClock(),
    name: 'a/k',
    key: 'k',
  });
  const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  keeping.store(Buffer.from('1'));
  await settle();
  for (const text of ['2', '3', '4']) keeping.store(Buffer.from(text));
  const args = keeping.args(true);
  while (locks.length > 0) {
    locks.shift()?.();
    await settle();
  }
  expect(written).toEqual(['1', '4']);
  expect(new ValueCodec().unpack(await args)).toEqual({
    key: 'k',
    checks: true,
    timers: true,
    snapshot: Buffer.from('4'),
  });
});

it('the last snapshot of a life is tried again while the store cannot be reached, and is what the next life here begins with', async () => {
  const clock = virtualClock();
  const written: string[] = [];
  let isReachable = false;
  const snapshot = {
    read: async () => Buffer.from('old'),
    write: async (bytes: Uint8Array | undefined) => {
      if (!isReachable) throw new Error('connection refused');
      written.push(String(bytes));
    },
  };
  const snapshots = { of: () => snapshot, close: async () => undefined };
  const lost: string[] = [];
  const keeping = new SnapshotWriter({
    snapshots,
    clock,
    note: (event) => void lost.push(event),
    name: 'a/k',
    key: 'k',
  });
  keeping.store(Buffer.from('new'));
  let isSettled = false;
  void keeping.flush().then(() => (isSettled = true));
  await clock.pass(100);
  expect(new ValueCodec().unpack(await keeping.args(true))).toEqual({
    key: 'k',
    checks: true,
    timers: true,
    snapshot: Buffer.from('new'),
  });
  expect([isSettled, written, lost]).toEqual([false, [], ['snapshot-lost', 'snapshot-lost']]);
  isReachable = true;
  await clock.pass(200);
  expect([isSettled, written]).toEqual([true, ['new']]);
});
