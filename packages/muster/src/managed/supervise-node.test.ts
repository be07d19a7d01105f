import { virtualClock } from '@muster/base/testing';
import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import type { NodeProcess } from './node-process.ts';
import { superviseNode } from './supervise-node.ts';

it('A node that keeps dying is restarted with growing delays, and given up after ten restarts', async () => {
  const clock = virtualClock();
  const dying = { id: 'n1', exited: Promise.resolve(), endedBy: 'SIGKILL' } as unknown as NodeProcess;
  const owner = {
    restart: vi.fn(() => Promise.reject(new Error('The disk is full.'))),
    warn: vi.fn(),
    gaveUp: vi.fn(),
  };
  await superviseNode(dying, owner, clock);
  for (let step = 0; step < 15; step += 1) await setImmediate(clock.advance(5_000));
  const delays = owner.warn.mock.calls.map(([, facts]) => (facts as { inMs: number }).inMs);
  expect(delays).toEqual([100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000, 5_000, 5_000]);
  expect(owner.gaveUp.mock.calls).toMatchObject([[{ detail: 'gave-up', cause: { message: 'The disk is full.' } }]]);
});
