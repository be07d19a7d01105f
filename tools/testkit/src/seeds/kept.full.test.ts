import { describe, expect, it } from 'vitest';
import type { Fault } from '../faults/fault.ts';
import type { ScenarioName } from '../simulate.ts';
import { simulate } from '../simulate.ts';

/** Runs that once found a bug, reduced to the required faults. */
const kept: readonly {
  readonly found: string;
  readonly seed: number;
  /** Fixed, like the failpoints, because new scenarios would otherwise change these runs. */
  readonly scenario: ScenarioName;
  readonly faults: readonly Fault[];
}[] = [
  {
    found: 'a stall that ended just after the timeout for a silent node, and was taken for silence',
    seed: 10_927,
    scenario: 'mixed',
    faults: [{ at: 6_159, kind: 'stall-coordinator', ms: 6_777, first: 'timers' }],
  },
  {
    found: "a job whose executor had died, which was repeated at a node that was not up yet, and got that node's error",
    seed: 14_538,
    scenario: 'mixed',
    faults: [],
  },
];

describe('A kept seed', () => {
  it.each(kept)('no longer finds $found', async ({ seed, scenario, faults }) => {
    const { violations } = await simulate({ seed, scenario, faults, rival: false, failpoints: [] });
    expect(violations).toEqual([]);
  });
});
