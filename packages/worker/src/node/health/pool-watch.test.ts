import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { Executors } from '../../contract/executor.ts';
import { PoolWatch } from './pool-watch.ts';

describe('a node in which no executor can be started', () => {
  it('keeps trying for a minute, and then fails', async () => {
    const clock = virtualClock(1_000);
    const executors = { trouble: undefined as string | undefined };
    const watch = new PoolWatch(clock, executors as Executors);
    const lost: string[] = [];
    watch.lost.catch((error: Error) => lost.push(error.message));
    executors.trouble = 'No executor can be started: spawn EAGAIN';
    await clock.pass(50_000);
    executors.trouble = undefined;
    await clock.pass(10_000);
    executors.trouble = 'No executor can be started: spawn EAGAIN';
    await clock.pass(60_000);
    expect(lost).toEqual([]);
    await clock.pass(10_000);
    expect(lost).toEqual(['For 60 s: No executor can be started: spawn EAGAIN']);
  });
});
