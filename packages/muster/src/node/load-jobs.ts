import { actorDefinitions } from '@muster/actor/node';
import type { LoadedJob } from '@muster/worker';
import { extendedJobs } from './load-module.ts';

/** Like `loadModule`, for tests, which need the jobs at once. */
export function loadJobs(namespace: object): ReadonlyMap<string, LoadedJob> {
  return extendedJobs(namespace, undefined, actorDefinitions);
}
