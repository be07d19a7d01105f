import { actorMark } from '@muster/actor';
import { ContextWithQueues } from '@muster/queue/node';
import { hasMark, loadJobs, type Definitions, type LoadModule } from '@muster/worker';
import type { ExtendedJob, Place } from '@muster/worker';

/**
 * Builds the table of jobs from the exports of a jobs module, with actors and queue access, for executors and for nodes
 * with inline jobs. The code of actors is loaded only if the module has an actor.
 */
export const loadModule: LoadModule = async (namespace, files) => {
  // A CommonJS module is its own default export.
  const exports = [namespace, Object((namespace as { readonly default?: unknown }).default) as object].flatMap(
    Object.values,
  );
  const hasActors = exports.some((exported) => hasMark(exported, actorMark));
  const actors = hasActors ? (await import('@muster/actor/executor')).actorDefinitions : undefined;
  return extendedJobs(namespace, files, actors);
};

export function extendedJobs(
  namespace: object,
  files: Place['files'],
  actors: Definitions | undefined,
): ReadonlyMap<string, ExtendedJob> {
  const jobs = loadJobs(namespace, files, actors);
  return new Map(Array.from(jobs, ([name, job]) => [name, { ...job, Context: ContextWithQueues }]));
}
