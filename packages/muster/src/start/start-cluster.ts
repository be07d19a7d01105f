// The public `Cluster.start`: checks its arguments, then loads the code that starts the node.
import { badOptions, checkOptions, shown } from '@muster/base';
import { expectNodeForJobs } from '@muster/base/files';
import { connectionCode } from '@muster/rexi';
import { checkReuse } from '@muster/worker';
import { loadServicePool } from '../node/load-service-pool.ts';
import { expectKnownPurpose } from '../managed/building.ts';
import { aModule } from '../managed/options.ts';
import type { Marked } from './plan.ts';
import { expectNoSelfStart } from '../self-start.ts';
import type { StartOptions } from './options.ts';
import { startRules } from './options.ts';
import type { Started } from './started.ts';

/**
 * Runs the jobs of a module for this service: one node inside this process, and the jobs in processes of their own, so that a crash or a
 * spinning job harms nothing else. They end with `close()`, with an `await using` scope, or with your process, however that ends. The module
 * may be TypeScript; if there is no `jobs.js`, `jobs.ts` is taken.
 *
 * A job gets `ctx` as its second argument. TypeScript refuses calls of a job that expects something else there.
 *
 * Jobs get the directory, environment, preloads and standard output of this process. A call whose process crashes fails with `executor_lost`.
 * It runs once more if its job is `idempotent`, or as often as `retry: { executor_lost }` says. The state of queues, actors and workflows
 * lasts: see `dataDir` and `database`.
 * @example
 * const cluster = await Cluster.start<typeof jobs>(new URL('jobs.js', import.meta.url));
 * console.log(await cluster.jobs.add({ a: 1, b: 2 }));
 * @throws ClusterError `bad_options` for a wrong option, a missing module or driver, and a folder for state that is read-only or in use;
 * `unavailable` if the module does not load
 */
export async function startCluster<Jobs = Record<string, never>>(
  jobs: string | URL,
  options: StartOptions = {},
): Promise<Started<Jobs>> {
  expectNodeForJobs();
  const marked = (jobs as Partial<Marked> | undefined)?.musterPlan ? (jobs as unknown as Marked) : undefined;
  if (!marked && !aModule.holds(jobs))
    throw badOptions(`The first argument of Cluster.start must be ${aModule.is}; got ${shown(jobs)}.`);
  checkOptions(options, startRules, { of: 'Cluster.start' });
  checkReuse(options, 'Cluster.start');
  if (options.work === false && options.database === undefined && options.temporary !== true)
    throw badOptions(
      'With work: false, other copies must run the queued jobs and actors; give all of them the same database.',
    );
  expectNoSelfStart('Cluster.start', jobs);
  // The caller may change its object for the next cluster meanwhile.
  const own = { ...options };
  if (marked) return (await import('./planned.ts')).startPlanned(marked, own) as Promise<Started<Jobs>>;
  await expectKnownPurpose('Cluster.start');
  // The first executor waits for both.
  const [{ startWithDefaults }] = await connectionCode(Promise.all([import('./defaults.ts'), loadServicePool()]));
  return startWithDefaults<Jobs>(jobs, own) as Promise<Started<Jobs>>;
}
