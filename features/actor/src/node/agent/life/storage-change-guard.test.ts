import { memoryLogs } from '@muster/log';
import { Stoppable, virtualClock } from '@muster/rexi/testing';
import { expect, it, vi } from 'vitest';
import { ActorLogs } from '../journal/actor-logs.ts';
import { StorageChangeGuard } from './storage-change-guard.ts';

it('A stall of the process does not keep a new actor from finding its earlier snapshot', async () => {
  const world = virtualClock();
  const process = new Stoppable(world);
  const note = vi.fn<() => void>();
  const former = new StorageChangeGuard({
    clock: process.clock,
    note,
    logs: new ActorLogs('w1', memoryLogs()),
    name: 'cart/ada',
    snapshots: { exists: () => new Promise((resolve) => process.read(() => resolve(true))) },
    answers: { snapshot: 0, log: 0 },
  });
  process.stop();
  const start = former.replayed(new Uint8Array(0));
  await world.pass(60_000);
  process.continue('timers');
  await expect(start).rejects.toThrow('It has a snapshot from before its kind was durable');
  expect(note).not.toHaveBeenCalled();
});
