import { lacksPgBouncer } from '@muster/rigs/postgres';
import { describe, expect, it } from 'vitest';
import type { Fault } from '../harness/copies-chaos.ts';
import { brokenByCopies } from '../harness/copies-chaos.ts';

const times = (count: number, ...faults: Fault[]): Fault[] => Array.from({ length: count }, () => faults).flat();

describe.skipIf(lacksPgBouncer())('Three copies with 1,000 actors keep their promises', { timeout: 1_200_000 }, () => {
  it('through rolling restarts, in which no call fails and no reminder runs twice', async () => {
    expect(await brokenByCopies({ actors: 1_000, faults: times(6, 'restart'), changes: 100 })).toEqual([]);
  });

  it('with workflows and a pipeline, through a burst, a slow database and a new version without a failed call, and a switchover', async () => {
    const faults: Fault[] = ['burst', 'slow', 'rollout', 'switchover', 'switchover', 'kill'];
    expect(await brokenByCopies({ actors: 1_000, faults, changes: 30, hasFlows: true })).toEqual([]);
  });

  it('through kills, cuts from the database and blocked event loops', async () => {
    const faults = times(2, 'kill', 'cut', 'block', 'restart');
    expect(await brokenByCopies({ actors: 1_000, faults, changes: 100 })).toEqual([]);
  });
});
