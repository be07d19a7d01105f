// Lists and searches the workflows of a service, and shows one with its steps.
import { ClusterError, messageOf } from '@muster/base';
import type { ListedRun, Overview } from '@muster/workflow';
import type { RunDetails, RunInfo, RunPage } from '../wire/runs.ts';
import { runsPerPage } from '../wire/runs.ts';
import type { ServiceCluster } from './cluster.ts';
import { answerSoon } from './cluster.ts';
import type { Workflows } from './run-actions.ts';
import { jobOf, resumptionOf, whyNoPause } from './run-actions.ts';
import { stepsOf } from './run-steps.ts';

interface Asked {
  readonly cluster: ServiceCluster | undefined;
  readonly workflows?: Workflows | undefined;
  readonly now: () => number;
  readonly format: (message: string) => string;
  readonly showJobData: boolean;
}

/** The list cannot tell interrupted workflows from running ones. The owners of this many of the oldest are asked for the counts. */
const maxChecked = 200;

/** A page of workflows, the newest first. Only the owners of running ones are asked, so a look loads no other. */
export async function runPage(
  { cluster, now }: Pick<Asked, 'cluster' | 'now'>,
  query: URLSearchParams,
): Promise<RunPage> {
  const search = query.get('search')?.toLowerCase() ?? '';
  const wanted = query.get('status') || undefined;
  const start = runsPerPage * Math.max(0, (Number(query.get('page')) || 1) - 1);
  const named = (cluster ? await allRuns(cluster) : []).filter(({ name }) => name.toLowerCase().includes(search));
  named.sort((a, b) => b.time - a.time);
  const missing: { node: string; why: string }[] = [];
  const checked = new Map<string, RunInfo>();
  const check = async ({ name, status, by, time }: ListedRun): Promise<void> => {
    if (cluster === undefined || status !== 'running' || checked.has(name)) return;
    try {
      checked.set(name, { ...infoOf(await overviewOf(cluster, name)), time });
    } catch (error) {
      checked.set(name, { name, status, by, time });
      missing.push({ node: `the present status of ${name}`, why: messageOf(error) });
    }
  };
  const present = ({ name, status, by, time }: ListedRun): RunInfo => checked.get(name) ?? { name, status, by, time };
  const running = named.filter(({ status }) => status === 'running');
  await Promise.all(running.slice(-maxChecked).map(check));
  const counts = new Map<string, number>();
  for (const { status } of named.map(present)) counts.set(status, (counts.get(status) ?? 0) + 1);
  const found = named.filter((run) => wanted === undefined || present(run).status === wanted);
  const page = found.slice(start, start + runsPerPage);
  await Promise.all(page.map(check));
  const list = page.map(present);
  return { now: Math.round(now()), list, more: 0, missing, total: found.length, counts: Object.fromEntries(counts) };
}

/** One workflow, also if the list has missed it. */
export async function runDetails(asked: Asked, query: URLSearchParams): Promise<RunDetails> {
  const { cluster, workflows, format } = asked;
  const name = query.get('name') ?? '';
  const unknown = { name, status: 'unknown', by: '', steps: [], whyNot: {} };
  if (cluster === undefined) return unknown;
  const { EngineError, Run } = await import('@muster/workflow');
  const overview = await overviewOf(cluster, name).catch((error: unknown) => {
    const isBadName = error instanceof EngineError && error.code === 'bad_options';
    if (!isBadName && !lacksEngine(error)) throw error;
  });
  if (overview === undefined || overview.status === 'unknown') return unknown;
  const errors = await answerSoon(new Run(cluster, { run: name }).errors());
  // The steps are shown also if the queue does not answer.
  const asking = jobOf(cluster, overview);
  const job = await asking.catch(() => undefined);
  const resumption = await asking
    .then(() => resumptionOf(cluster, workflows, overview, job))
    .catch((error: unknown) => ({ whyNot: format(messageOf(error)) }));
  const { isHeld, status } = overview;
  const isCancellable = isHeld || status === 'running' || job?.continues === true;
  const whyNot = {
    pause: await whyNoPause(workflows, overview).catch((error: unknown) => format(messageOf(error))),
    cancel: isCancellable ? undefined : 'No process executes this workflow, and no job will continue it.',
    resume: 'whyNot' in resumption ? resumption.whyNot : undefined,
  };
  return { ...infoOf(overview), ...stepsOf(overview, errors, asked), job, whyNot };
}

async function allRuns(cluster: ServiceCluster): Promise<ListedRun[]> {
  const { listRuns } = await import('@muster/workflow');
  try {
    return await answerSoon(listRuns(cluster));
  } catch (error) {
    if (lacksEngine(error)) return [];
    throw error;
  }
}

async function overviewOf(cluster: ServiceCluster, run: string): Promise<Overview> {
  const { Run } = await import('@muster/workflow');
  return answerSoon(new Run(cluster, { run }).overview());
}

/** Whether the error says that no node has the jobs of the engine. */
function lacksEngine(error: unknown): boolean {
  const { cause } = error as Error;
  return cause instanceof ClusterError && cause.code === 'unknown_job';
}

function infoOf({ name, status, isHeld, by, view, listed }: Overview): RunInfo {
  const isRunning = status === 'running' && isHeld;
  return {
    name,
    status: status === 'running' && !isHeld ? 'interrupted' : status,
    by: listed?.by ?? by,
    time: listed?.time,
    percent: isRunning ? (view?.percent ?? 0) : undefined,
  };
}
