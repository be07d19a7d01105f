import { internals as coordinator } from '@muster/coordinator/testing';
import type { Planted } from './breaking.ts';
import { swap } from './breaking.ts';

const { ChildRequest } = coordinator;

/** Bugs in the requests of jobs, which `muster-sim --planted` plants to test the simulation's checker. */
export const bugsOfChildren: readonly Planted[] = [
  {
    name: 'nested-jobs-continue',
    breaks: 'When a job ends, the jobs that it has requested end too.',
    plant: () => swap(ChildRequest.prototype, 'cancel', () => () => undefined),
  },
];
