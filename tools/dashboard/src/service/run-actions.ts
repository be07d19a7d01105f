// Pauses, cancels and resumes workflows for an operator.
import { badOptions } from '@muster/base';
import { queuesAt, type Queue } from '@muster/queue/client';
import type { Engine, Overview } from '@muster/workflow';
import type { RunJob } from '../wire/runs.ts';
import type { ServiceCluster } from './cluster.ts';
import { answerSoon } from './cluster.ts';

/** Returns the engine of a workflow, with its steps registered. Undefined: the service does not define it. */
export type Workflows = (name: string) => Definition | undefined | Promise<Definition | undefined>;

type Definition = Pick<Engine, 'run' | 'execute'>;

/** How a workflow can be resumed, or why it cannot. `resume` returns a sentence about the result. */
type Resumption = { readonly resume: () => Promise<string> } | { readonly whyNot: string };

/** A cancel may wait for the queue, and twice for the list of workflows, which it can do without. */
const actionMs = 15_000;

/** Returns a sentence about the result. @throws ClusterError `bad_options`; EngineError */
export async function actOnRun(
  cluster: ServiceCluster,
  workflows: Workflows | undefined,
  { run: name, op }: Readonly<Record<string, unknown>>,
): Promise<string> {
  if (typeof name !== 'string' || (op !== 'pause' && op !== 'cancel' && op !== 'resume'))
    throw badOptions('run must be the name of a workflow, and op must be pause, cancel or resume.');
  const { Run } = await import('@muster/workflow');
  const run = new Run(cluster, { run: name });
  const overview = await answerSoon(run.overview());
  if (overview.status === 'unknown') throw badOptions(`There is no workflow "${name}".`);
  if (op === 'resume') {
    const resumption = await resumptionOf(cluster, workflows, overview, await jobOf(cluster, overview));
    if ('whyNot' in resumption) throw badOptions(resumption.whyNot);
    return resumption.resume();
  }
  const whyNot = op === 'pause' && (await whyNoPause(workflows, overview));
  if (whyNot) throw badOptions(whyNot);
  await answerSoon(run[op](), actionMs);
  return op === 'pause' ? `${name} pauses when its running steps are completed.` : `${name} is being cancelled.`;
}

/** Undefined: the workflow can be paused, since an operator can also resume it. */
export async function whyNoPause(
  workflows: Workflows | undefined,
  { name, isHeld, listed }: Overview,
): Promise<string | undefined> {
  if (!isHeld) return 'No process executes this workflow, so there is nothing to pause.';
  if (listed?.isQueued === true)
    return 'A pause would complete its queued job, and nothing would continue it. Cancel it instead: Resume then retries that job, and completed steps stay.';
  if (listed?.command !== undefined || (await workflows?.(name)) !== undefined) return undefined;
  return 'The dashboard lacks the steps of this workflow, so it could not resume it. Give it the option workflows.';
}

/** Undefined: no queued job has executed the workflow, or that job is removed. */
export async function jobOf(cluster: ServiceCluster, { status, listed }: Overview): Promise<RunJob | undefined> {
  const job = listed?.job;
  if (job === undefined || !queuesAt(cluster.nodes()).includes(job.queue)) return undefined;
  const found = await (cluster.queue(job.queue, { timeout: 3_000 }) as Queue).find(job);
  if (found === undefined) return undefined;
  const continues = found.endedAt === undefined && status !== 'completed';
  return { queue: job.queue, id: job.id, state: found.state, continues };
}

/** The queued job that has executed a workflow comes first: it outlives this process, and may have more to do afterwards. */
export async function resumptionOf(
  cluster: ServiceCluster,
  workflows: Workflows | undefined,
  { name, status, isHeld, listed }: Overview,
  job: RunJob | undefined,
): Promise<Resumption> {
  if (status === 'completed') return { whyNot: 'This workflow is completed.' };
  if (isHeld) return { whyNot: 'A process executes this workflow.' };
  if (job !== undefined && job.state !== 'completed') return resumptionByJob(cluster, job);
  const engine = await workflows?.(name);
  if (engine === undefined) {
    const where = listed?.command === undefined ? 'execute it where it is defined' : `run: muster runs resume ${name}`;
    return { whyNot: `The dashboard lacks the steps of this workflow. Give it the option workflows, or ${where}.` };
  }
  if (engine.run !== name) return { whyNot: `The option workflows has returned "${engine.run}" for "${name}".` };
  const resume = async (): Promise<string> => {
    const handle = engine.execute({ pauseBefore: listed?.pauseBefore });
    // The page shows how it ends, from its log.
    handle.done.catch(() => undefined);
    await handle.accepted;
    return `${name} continues in this service.`;
  };
  return { resume };
}

function resumptionByJob(cluster: ServiceCluster, { queue: name, id, state, continues }: RunJob): Resumption {
  if (continues) return { whyNot: `Its job ${id} in the queue ${name} is ${state}, and continues it.` };
  const queue = cluster.queue(name, { timeout: 3_000 });
  const resume = async (): Promise<string> =>
    (await queue.retry(id)) ? `Its job in the queue ${name} is retried.` : 'Its job was retried or removed before.';
  return { resume };
}
