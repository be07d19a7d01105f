// `expectSameResult`, with which users test that a job gives the same result on a cluster as in their own process.
import { refuseUnknown } from '@muster/base';
import type { Cluster, ClusterJobs } from 'muster';
import { isObjectRef, resolveRefs } from '@muster/store';
import type { JobContext } from '@muster/worker/jobs';
import { firstOf } from './comparison.ts';
import { textOfError } from './outcome.ts';
import { PlainWorld } from './plain-world.ts';
import { textOf } from './text-of.ts';
import type { World } from './world.ts';

type Verb<J> = J extends { readonly stream: infer Stream }
  ? Stream
  : J extends { readonly one: infer One }
    ? One
    : never;
type ArgsOf<J> = Verb<J> extends (args: infer Args, options?: never) => unknown ? Args : never;
type AnswerOf<J> = Verb<J> extends (...args: never) => infer Answer ? Answer : never;

/** The type of a row for a generator, or of the value for a function. */
type ResultOf<J> = AnswerOf<J> extends AsyncIterable<infer Row> ? Row : Awaited<AnswerOf<J>>;

/** Options of `expectSameResult`. */
export interface SameResultOptions<Jobs, Name extends keyof ClusterJobs<Jobs>> {
  /** A cluster whose nodes have loaded the same module. */
  readonly cluster: Cluster<Jobs>;
  /** The module with the jobs, from `import * as jobs`. */
  readonly jobs: Jobs;
  readonly job: Name;
  readonly args?: ArgsOf<ClusterJobs<Jobs>[Name]>;
  /** Where the job runs on the cluster. In this process, its context says the same. */
  readonly shard?: number | string;
  readonly node?: string;
  /** More fields of the job context in this process, for example a `dataDir` with the same files. */
  readonly context?: Partial<JobContext>;
  /** Selects what to compare of each row, or of the value. Default: everything. */
  readonly compare?: (result: ResultOf<ClusterJobs<Jobs>[Name]>) => unknown;
}

/** A job has different results on the cluster and in this process. */
export class DifferentResultError extends Error {
  override readonly name = 'DifferentResultError';
}

/**
 * Runs a job on a cluster and as a plain function in this process. Compares each row, or the value, and errors.
 *
 *     await expectSameResult({ cluster, jobs, job: 'primes', args: { below: 100 } });
 *
 * @throws DifferentResultError with the first difference
 */
export async function expectSameResult<Jobs extends object, Name extends keyof ClusterJobs<Jobs> & string>(
  options: SameResultOptions<Jobs, Name>,
): Promise<void> {
  refuseUnknown(options, ['cluster', 'jobs', 'job', 'args', 'shard', 'node', 'context', 'compare'], 'expectSameResult');
  const { cluster, jobs, job, args, shard, node, context } = options;
  const compare = (options.compare ?? ((result) => result)) as (result: unknown) => unknown;
  const place = { ...(shard !== undefined && { shard }), ...(node !== undefined && { node }) };
  const nodes = cluster.nodes().flatMap(({ id }) => id ?? []);
  const plain = new PlainWorld(jobs as Readonly<Record<string, unknown>>, { nodes, shards: [] }, context);
  const isStream = hasRows(jobs[job as unknown as keyof Jobs]);
  const run = (world: World): Promise<string[]> =>
    isStream ? rowsOf(world.stream(job, args, place), compare) : valueOf(() => world.call(job, args, place), compare);
  const [here, there] = [await run(plain), await run(cluster)];
  const difference = firstOf(here, there);
  if (difference === undefined) return;
  const where = isStream
    ? `Row ${here.findIndex((row, at) => row !== there[at]) + 1} of ${job}`
    : `What ${job} returns`;
  const { plain: one, cluster: other } = difference;
  throw new DifferentResultError(`${where} differs.\n    in this process: ${one}\n    on the cluster:  ${other}`);
}

/** Whether a job is a generator, even inside `job(…)`. */
function hasRows(job: unknown): boolean {
  const run = typeof job === 'function' ? job : (job as { readonly run: unknown }).run;
  return Object.prototype.toString.call(run) === '[object AsyncGeneratorFunction]';
}

async function rowsOf(rows: AsyncIterable<unknown>, compare: (row: unknown) => unknown): Promise<string[]> {
  const all: string[] = [];
  try {
    for await (const row of rows) all.push(await textBy(row, compare));
    return [...all, 'the end'];
  } catch (error) {
    return [...all, `threw ${textOfError(error)}`];
  }
}

async function valueOf(call: () => Promise<unknown>, compare: (value: unknown) => unknown): Promise<string[]> {
  try {
    return [await textBy(await call(), compare)];
  } catch (error) {
    return [`threw ${textOfError(error)}`];
  }
}

/** Compares the values of references, because their keys always differ. */
async function textBy(result: unknown, compare: (result: unknown) => unknown): Promise<string> {
  const resolved = isObjectRef(result) ? await result.get() : await resolveRefs(result, (ref) => ref.get());
  return textOf(compare(resolved));
}
