/**
 * Before a workflow runs, asks the nodes to describe its jobs: hash their code and check their arguments. Also checks
 * that all nodes have the same code where that matters.
 */
import { ClusterError } from '@muster/base';
import { EngineError } from '../errors.ts';
import type { Changes, Completed, Known, Treatment } from '../plan/changes.ts';
import { changesOf, unkept } from '../plan/changes.ts';
import type { Checkpoint } from '../plan/registration.ts';
import { bad } from '../plan/registration.ts';
import type { DescribeRequest, Description } from './checkpoint.ts';
import { describerOf } from './checkpoint.ts';
import type { EngineCluster } from './job-calls.ts';
import type { Facts } from './live-run.ts';
import type { ResourceOptions } from './records.ts';

/** Milliseconds that a further node has to describe a job. */
const timeoutMs = 30_000;

/** By job. */
export type DescriptionCache = Map<string, Description>;

const cachesOfHandles: WeakMap<EngineCluster, { release: string; cache: DescriptionCache }> = new WeakMap();
/**
 * Shared by the jobs of an executor, which takes no more of them once its node has other code. A job that runs across a
 * reload may read an old description, so its steps are told to apply a `check` that they have gained.
 */
const cacheOfJobs: DescriptionCache = new Map();

/** The descriptions of the code that the nodes have now. Undefined: their releases differ, or are unknown. */
export function cacheOf(cluster: EngineCluster, isInJob: boolean): DescriptionCache | undefined {
  if (isInJob) return cacheOfJobs;
  const releases = new Set(cluster.nodes?.().flatMap((node) => (node.state === 'up' ? [node.release] : [])));
  const [release] = releases;
  if (release === undefined || releases.size > 1) return undefined;
  if (cachesOfHandles.get(cluster)?.release !== release) cachesOfHandles.set(cluster, { release, cache: new Map() });
  return cachesOfHandles.get(cluster)?.cache;
}

export interface Describing {
  readonly cluster: EngineCluster;
  readonly checkpoints: readonly Checkpoint[];
  readonly resources: ReadonlyMap<string, ResourceOptions>;
  readonly facts: Pick<Facts, 'completed' | 'leftovers'>;
  readonly cache?: DescriptionCache | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Described {
  readonly codeOf: Known['codeOf'];
  /** Compensations that the run has recorded, and that are no checkpoints. */
  readonly missing: ReadonlySet<string>;
  /** The jobs whose description came from the cache. */
  readonly unchecked: ReadonlySet<string>;
}

/** @throws EngineError `bad_options` for a job that is no checkpoint, and for wrong arguments; then nothing runs */
export async function describe(options: Describing): Promise<Described> {
  const { checkpoints, resources, facts, cache } = options;
  /** The checkpoint or resource that needs each job. */
  const needs = new Map<string, string>();
  const users = new Map<string, Checkpoint[]>();
  for (const checkpoint of checkpoints) {
    const { name, job, compensate } = checkpoint;
    if (compensate !== undefined) needs.set(compensate, `the compensation of "${name}"`);
    needs.set(job, `the job of "${name}"`);
    if (users.get(job)?.push(checkpoint) === undefined) users.set(job, [checkpoint]);
  }
  for (const [name, { snapshot, restore, discard }] of resources)
    for (const job of [snapshot, restore, discard])
      if (job !== undefined) needs.set(job, `a job of the resource "${name}"`);
  const begun = [...(facts.leftovers?.begun ?? []), ...facts.completed.flatMap(({ undo }) => undo ?? [])];
  const jobs = new Set([...needs.keys(), ...begun.flatMap(({ compensate }) => compensate ?? [])]);
  const found = new Map<string, Description>();
  const unchecked = new Set<string>();
  // One at a time: each process that answers has to parse the jobs module.
  for (const job of jobs) {
    const own = users.get(job) ?? [];
    const args = own.map((checkpoint) => checkpoint.args);
    // Only a comparison with completed steps needs the very latest code: a step records the code that has run it.
    const cached = facts.completed.length + begun.length === 0 ? cache?.get(job) : undefined;
    const isEnough = cached?.isUnchecked === true && cached.parsed !== undefined;
    if (isEnough) unchecked.add(job);
    const description = isEnough ? cached : await descriptionOf(options, job, args);
    if (description !== undefined) cache?.set(job, { ...description, problems: [] });
    if (description === undefined && needs.has(job))
      throw bad(
        `"${job}", ${needs.get(job)}, is no checkpoint: make it with checkpoint(), and export it from the jobs module`,
      );
    for (const [at, problem] of description?.problems.entries() ?? [])
      if (problem !== undefined) throw bad(`the arguments of "${own[at]?.name}": ${problem}`);
    if (description !== undefined) found.set(job, description);
  }
  return {
    codeOf(job) {
      const { code = '', parsed, version } = found.get(job) ?? {};
      return { code, parsed, version };
    },
    missing: new Set([...jobs].filter((job) => !found.has(job))),
    unchecked,
  };
}

/**
 * Checks that all nodes agree on a change. While only some nodes have new code, chance would decide whether a
 * checkpoint is undone, and with which code it runs again.
 * @throws EngineError `changed` if the first checkpoint that is not kept would be kept on another node
 */
export async function checkAgreement(
  cluster: EngineCluster,
  known: Known & { readonly changes: Changes },
  choice: Treatment | undefined,
  signal?: AbortSignal,
): Promise<void> {
  const [first] = unkept(known.changes, choice);
  if (first === undefined) return;
  const { name, why } = first;
  const opinions = await opinionsOn(name, cluster, known, signal);
  const keeping = opinions.filter(({ changes }) => unkept(changes, choice).every((change) => change.name !== name));
  if (keeping.length === 0) return;
  const names = keeping.map(({ node }) => node).join(', ');
  throw new EngineError('changed', {
    detail: `${name} ${why}, but not on ${names}`,
    todo: 'Give all nodes the same jobs module, and try again.',
  });
}

/**
 * A checkpoint that is recorded with the old code of one node would count as changed as soon as that node has the new code too.
 * @throws EngineError `changed` if a node has other code than `step` records
 */
export async function checkRecord(
  cluster: EngineCluster,
  known: Known,
  step: Completed,
  signal?: AbortSignal,
): Promise<void> {
  const opinions = await opinionsOn(step.name, cluster, { ...known, completed: [step] }, signal);
  if (signal?.aborted === true) throw new EngineError('cancelled', { todo: 'Nothing was changed.' });
  const names = opinions.flatMap(({ node, changes }) => (changes.changed.has(step.name) ? [node] : [])).join(', ');
  if (names === '') return;
  throw new EngineError('changed', {
    detail: `${step.name} has other code on ${names} than on another node`,
    todo: 'Give all nodes the same jobs module, and try again.',
  });
}

/** The changes with the code that each node which answers has for a checkpoint. A single node is not asked again. */
async function opinionsOn(
  name: string,
  cluster: EngineCluster,
  known: Known,
  signal: AbortSignal | undefined,
): Promise<{ readonly node: string; readonly changes: Changes }[]> {
  const job = known.checkpoints.find((checkpoint) => checkpoint.name === name)?.job;
  const nodes = cluster.nodes?.().filter(({ state }) => state === 'up') ?? [];
  if (job === undefined || nodes.length < 2) return [];
  const options = { timeout: timeoutMs, ...(signal && { signal }) };
  const answers = await Promise.allSettled(
    nodes.map(({ name: node }) =>
      cluster.call(describerOf(job), { do: 'describe', args: [] } satisfies DescribeRequest, { ...options, node }),
    ),
  );
  return nodes.flatMap((node, at) => {
    const answer = answers[at];
    if (answer?.status !== 'fulfilled') return [];
    const codeOf: Known['codeOf'] = (each) => (each === job ? (answer.value as Description) : known.codeOf(each));
    return [{ node: node.name, changes: changesOf({ ...known, codeOf }) }];
  });
}

/** `undefined`: it is no checkpoint. Asks about fewer arguments at a time if they are too large together. */
async function descriptionOf(
  options: Describing,
  job: string,
  args: readonly unknown[],
): Promise<Description | undefined> {
  const { cluster, signal } = options;
  const ask = (name: string): Promise<Description | undefined> =>
    (
      cluster.call(name, { do: 'describe', args } satisfies DescribeRequest, {
        timeout: Infinity,
        ...(signal && { signal }),
      }) as Promise<Description>
    ).catch((error: unknown) =>
      error instanceof ClusterError && error.code === 'unknown_job' ? undefined : Promise.reject(error),
    );
  try {
    return await ask(describerOf(job));
  } catch (error) {
    if (args.length < 2 || !(error instanceof ClusterError && error.code === 'not_serializable')) throw error;
    const half = args.length >> 1;
    const first = await descriptionOf(options, job, args.slice(0, half));
    const second = await descriptionOf(options, job, args.slice(half));
    return first && second && { ...first, problems: [...first.problems, ...second.problems] };
  }
}
