import { rounds } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { plantedBug } from './planted/planted.ts';
import type { SimulationResult } from './simulate.ts';
import { simulate } from './simulate.ts';

/** Coordinators die again and again while links break. */
const run = (seed: number, dials = true): Promise<SimulationResult> =>
  simulate({
    ...{ seed, dials, rival: false, scenario: 'mixed', duration: 30_000, ending: 'kill' },
    faults: { kinds: ['half-open', 'kill-coordinator'], every: 1_500 },
  });

/** Guardians that could not reach a node until its leases had run out. */
function lone({ history }: SimulationResult): number {
  return history.events.filter(({ event, ...facts }) => event === 'guardian-gone' && facts['exit'] === 3).length;
}

it('Nodes that dial run no orphans, although a guardian gets no connection after the death of its coordinator', async () => {
  let [left, others] = [0, 0];
  for (let seed = 1; seed <= rounds(2); seed += 1) {
    const result = await run(seed);
    expect(result.violations).toEqual([]);
    left += lone(result);
    others += lone(await run(seed, false));
  }
  // Otherwise, the runs would prove nothing.
  expect(left).toBeGreaterThan(0);
  expect(others).toBe(0);
});

it('Without leases, jobs outlive a coordinator whose guardian has lost its connection', async () => {
  const undo = plantedBug('no-lease').plant();
  const rules = new Set<string>();
  try {
    // The search starts at a seed that has shown it.
    for (let seed = 4; seed <= 18 && !rules.has('noOrphans'); seed += 1)
      for (const { rule } of (await run(seed)).violations) rules.add(rule);
  } finally {
    undo();
  }
  expect([...rules]).toContain('noOrphans');
});
