import { actorDefinitions } from '../actor/executor/definitions.ts';
import type { LoadedJob } from '../job/load.ts';
import { extendedJobs } from './load-module.ts';

/** Like `loadModule`, for tests, which need the jobs at once. */
export function loadJobs(namespace: object): ReadonlyMap<string, LoadedJob> {
  return extendedJobs(namespace, undefined, actorDefinitions);
}
