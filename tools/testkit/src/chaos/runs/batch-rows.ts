// The chaos scenarios in which rows go through a pipeline while its parts are killed.
import type { Scenario } from './scenario.ts';

const same = {
  bug: 'the catalog forgets, after a crash, what was acknowledged',
  steps: [],
  expect: { dead: 'any', within: 0 },
} as const;

/** Scenarios in which rows go through a pipeline. */
export const batchRows: readonly Scenario[] = [
  {
    name: 'batch',
    says: 'all parts of a batch are killed at random; no acknowledged put is lost, none is torn, and no task gets a row twice',
    strikes: ['catalog', 'unit', 'disk', 'producer', 'consumer', 'node', 'disk', 'catalog', 'consumer', 'producer'],
    ...same,
  },
  {
    name: 'batch-catalog-killed',
    says: 'the catalog of a batch is killed, and a producer and a consumer; the same must hold',
    strikes: ['catalog', 'producer', 'consumer'],
    ...same,
  },
];
