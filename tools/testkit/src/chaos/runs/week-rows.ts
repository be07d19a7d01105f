import type { Scenario } from './scenario.ts';

const same = { steps: [], expect: { dead: 'any', within: 0 }, needs: 'postgres' } as const;

/** Scenarios in which all features are in use while an operator does ordinary things. */
export const weekRows: readonly Scenario[] = [
  {
    name: 'week',
    says: 'nodes are deployed, rolled back, added, removed, replaced, restored and moved from LMDB to PostgreSQL; each acknowledged effect is there once',
    week: 'lmdb',
    ...same,
  },
  { name: 'week-postgres', says: 'the same with PostgreSQL from the start', week: 'postgres', ...same },
];
