import { actorDefinitions } from '@muster/actor/node';
import type { LoadedJob } from '@muster/worker';
import { extendedJobs } from './load-module.ts';

/** Builds the table of jobs and actors from a module's exports, synchronously. For `muster/testing` and unit tests. */
export function loadJobs(namespace: object): ReadonlyMap<string, LoadedJob> {
  return extendedJobs(namespace, undefined, actorDefinitions);
}
