import { rounds } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { plantedBug } from './planted/planted.ts';
import type { SimulateOptions, SimulationResult } from './simulate.ts';
import { simulate } from './simulate.ts';

/** Runs of some minutes, because a list only has consequences after one minute. */
const run = (seed: number, options: Partial<SimulateOptions> = {}): Promise<SimulationResult> =>
  simulate({ seed, lists: true, scenario: 'mixed', duration: 240_000, rival: false, ...options });

describe('A cluster whose lists of nodes are late, partial, empty, stale or reordered', () => {
  it('loses no node that answers, and leaves nothing running, whatever other faults occur', async () => {
    const seen = new Set<string>();
    for (let seed = 1; seed <= rounds(2); seed += 1) {
      const { violations, history } = await run(seed, { faults: seed === 1 ? [] : { kinds: ['kill-agent', 'reset'] } });
      expect(violations).toEqual([]);
      for (const { event } of history.events) seen.add(event);
    }
    // Otherwise, the run would prove nothing.
    expect([...seen]).toEqual(
      expect.arrayContaining(['listed', 'node-retired', 'node-forgotten', 'guardian-forgotten']),
    );
  });

  it.each([
    ['absent-means-gone', 'answeringNodesStay'],
    ['new-nodes-are-ignored', 'listedNodesWork'],
    ['guardian-forgets-node-at-once', 'guardiansKeepForgottenNodes'],
  ])('detects the planted bug %s with the rule %s', async (name, rule) => {
    const rules = new Set<string>();
    const undo = plantedBug(name).plant();
    try {
      for (let seed = 1; seed < 20 && !rules.has(rule); seed += 1) {
        const { violations } = await run(seed, { duration: 60_000, faults: [] });
        for (const violation of violations) rules.add(violation.rule);
      }
    } finally {
      undo();
    }
    expect([...rules]).toContain(rule);
  });
});
