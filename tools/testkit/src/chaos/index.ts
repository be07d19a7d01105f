// The entry point of the chaos tools: the public API, and helpers for the project's own tests.
export * from './public.ts';

// For the project's own tests.
export { workerCommand } from './lab/node-process.ts';
export type { NodeProcessOptions } from './lab/node-process.ts';
export { now } from './process/child.ts';
export {
  changedAt,
  childrenOf,
  filesBelow,
  isExecutors,
  isStopped,
  processesWith,
  processOf,
  residentOf,
  socketsOn,
} from './process/machine.ts';
export type { Within as Place } from './process/namespaces.ts';
export { Machines } from './process/machines.ts';
export { failureOf, throughout, until, within } from './process/wait.ts';
