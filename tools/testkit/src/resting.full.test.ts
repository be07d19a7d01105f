import { rounds } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { plantedBug } from './planted/planted.ts';
import type { SimulateOptions, SimulationResult } from './simulate.ts';
import { simulate } from './simulate.ts';

const run = (seed: number, options: Partial<SimulateOptions> = {}): Promise<SimulationResult> =>
  simulate({ seed, rests: true, rival: false, ...options });

it('Coordinators whose sessions end between requests leave nothing running, whatever faults occur', async () => {
  let rested = 0;
  for (let seed = 1; seed <= rounds(3); seed += 1) {
    const { violations, history } = await run(seed, seed % 3 === 0 ? { faults: [] } : {});
    expect(violations).toEqual([]);
    rested += history.events.filter(({ event }) => event === 'node-rests').length;
  }
  expect(rested).toBeGreaterThan(rounds(5));
});

// Each search starts at a seed that has shown the bug.
it.each([
  ['returns-unguarded', 'orphansEndAtOnce', 8],
  ['rests-with-jobs', 'expectedOutcome', 1],
])('detects the planted bug %s with the rule %s', async (name, rule, from) => {
  const rules = new Set<string>();
  const undo = plantedBug(name).plant();
  try {
    for (let seed = from; seed < from + 30 && rules.size === 0; seed += 1) {
      const { violations } = await run(seed, { faults: [], ending: 'kill', lists: false, duration: 20_000 });
      for (const violation of violations) rules.add(violation.rule);
    }
  } finally {
    undo();
  }
  expect([...rules]).toContain(rule);
});
