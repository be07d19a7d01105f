import { describe, expect, it } from 'vitest';
import { plantedBug } from './planted/planted.ts';
import { simulate } from './simulate.ts';

describe('A cluster of mixed builds', () => {
  it.each(['mixed', 'streams', 'nested'] as const)(
    'sends no process anything that it did not announce (scenario %s)',
    async (scenario) => {
      const { violations, history } = await simulate({ seed: 2, scenario, mixed: true, duration: 30_000 });
      expect(violations).toEqual([]);
      const announced = history.events.flatMap(({ event, announces }) => (event.endsWith('-up') ? [announces] : []));
      expect(announced).toContain(0);
    },
  );

  it('violates a rule if a process sends such a field', async () => {
    const unplant = plantedBug('sent-without-announcement').plant();
    const faults = [1, 2, 3].map((n) => ({ at: n * 4_000, kind: 'drain' as const, node: `w${n}`, ms: 500 }));
    const { violations } = await simulate({ seed: 2, nodes: 3, mixed: true, faults, duration: 20_000 });
    unplant();
    expect(violations.map(({ rule }) => rule)).toContain('onlyAnnouncedMessagesArrive');
  });
});
