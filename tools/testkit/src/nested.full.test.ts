import { rounds } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { plantedBug } from './planted/planted.ts';
import { simulate } from './simulate.ts';

describe('Jobs that request jobs', () => {
  it('get their results, and leave no child behind', async () => {
    const { violations, history } = await simulate({
      seed: 1,
      scenario: 'nested',
      faults: [],
      rival: false,
      duration: 20_000,
    });
    expect(violations).toEqual([]);
    const children = history.events.filter(({ event, parent }) => event === 'job-begun' && parent !== undefined);
    expect(children.length).toBeGreaterThan(20);
  });

  it.each(Array.from({ length: rounds(1) }, (_, at) => at + 1))(
    'leave no child behind when nodes, links and coordinators fail (seed %i)',
    async (seed) => {
      const { violations } = await simulate({ seed, scenario: 'nested', duration: 30_000 });
      expect(violations).toEqual([]);
    },
  );

  it('violate a rule if their children continue after them', async () => {
    const unplant = plantedBug('nested-jobs-continue').plant();
    const { violations } = await simulate({ seed: 1, scenario: 'nested', faults: [], duration: 20_000 });
    unplant();
    expect(violations.map(({ rule }) => rule)).toContain('noChildOutlivesItsParent');
  });
});
