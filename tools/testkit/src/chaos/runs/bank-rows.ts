import type { Scenario } from './scenario.ts';

/** Scenarios that run the bank workload on each log store. */
export const bankRows: readonly Scenario[] = (['lmdb', 'redis', 'nats'] as const).map((store) => ({
  name: `bank-${store}`,
  says: `nodes of a bank with logs in ${store} are killed, drained, unlisted, rolled back and cut off; no money is created or lost`,
  bank: store,
  needs: store,
  steps: [],
  expect: { dead: 'any', within: 0 },
}));
