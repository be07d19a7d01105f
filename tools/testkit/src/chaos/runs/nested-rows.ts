// The chaos scenarios with child jobs. `table.ts` includes them.
import type { ErrorCode } from '@muster/rexi';
import type { Scenario } from './scenario.ts';

/** The limits that these scenarios share with the table, in ms, and the error codes after a loss. */
interface Bounds {
  readonly guardianFences: number;
  readonly reaperKills: number;
  readonly surelyDown: number;
  readonly lost: readonly ErrorCode[];
}

/** Scenarios with jobs that wait for jobs that they have requested. However the parents end, no child may remain. */
export const nestedRows = ({ guardianFences, reaperKills, surelyDown, lost }: Bounds): readonly Scenario[] => [
  {
    name: 'nested-coordinator-killed',
    says: 'the coordinator is killed while jobs wait for jobs; its guardian ends parents and children',
    load: ['nest'],
    steps: [{ do: 'kill', whom: ['coordinator'] }],
    expect: { dead: 'all', within: guardianFences },
  },
  {
    name: 'nested-node-killed',
    says: 'a node with parents and children is killed; the others end with the request',
    load: ['nest'],
    steps: [{ do: 'kill', whom: ['agent'] }],
    expect: { dead: 'all', within: surelyDown + 1_000, codes: [...lost, 'job_failed'], told: surelyDown },
  },
  {
    name: 'nested-parents-killed',
    says: 'the executors of a node with parents and children are killed; no child remains on any node',
    load: ['nest'],
    steps: [{ do: 'kill', whom: ['executors'] }],
    expect: { dead: 'all', within: reaperKills, codes: ['executor_lost', 'job_failed'], told: 1_000 },
  },
];
