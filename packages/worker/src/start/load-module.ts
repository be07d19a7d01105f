import { actorMark } from '../actor/define/actor.ts';
import type { ExtendedJob } from '../executor/tasks/running-task.ts';
import { type Definitions, hasMark, type LoadModule, loadJobs } from '../job/load.ts';
import type { Place } from '../job/place.ts';
import { ContextWithQueues } from '../queue/context.ts';

/** Reads a jobs module with all extensions. The code of actors is loaded only if it has one. */
export const loadModule: LoadModule = async (namespace, files) => {
  // A CommonJS module is its own default export.
  const exports = [namespace, Object((namespace as { readonly default?: unknown }).default) as object].flatMap(
    Object.values,
  );
  const hasActors = exports.some((exported) => hasMark(exported, actorMark));
  const actors = hasActors ? (await import('../actor/executor/definitions.ts')).actorDefinitions : undefined;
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
