// Lists workflows with the progress of their steps, for the dashboard.
import type { Run as EngineRun } from '@muster/workflow';
import { ClusterError } from '@muster/base';
import type { Listed, RunInfo } from '../wire/answers.ts';
import { answerSoon } from './cluster.ts';
import type { ServiceCluster } from './cluster.ts';

/** The most workflows whose steps are queried. */
const maxRuns = 20;

/** Lists the workflows, the newest first. `format` decides how much of an error is shown. */
export async function runsOf(
  cluster: ServiceCluster,
  format: (message: string) => string,
): Promise<Pick<Listed<RunInfo>, 'list' | 'more'>> {
  const { listRuns, Run } = await import('@muster/workflow');
  try {
    const all = [...(await answerSoon(listRuns(cluster)))].sort((a, b) => b.time - a.time);
    const list = await Promise.all(
      all.slice(0, maxRuns).map(async ({ name, by, time }) => {
        const about = { name, by, time };
        try {
          return { ...about, ...(await answerSoon(progressOf(new Run(cluster, { run: name }), format))) };
        } catch (error) {
          return { ...about, status: 'unreachable', percent: 0, steps: [], error: (error as Error).message };
        }
      }),
    );
    return { list, more: all.length - list.length };
  } catch (error) {
    // No node has the jobs of the engine.
    const { cause } = error as Error;
    if (cause instanceof ClusterError && cause.code === 'unknown_job') return { list: [], more: 0 };
    throw error;
  }
}

async function progressOf(
  run: EngineRun,
  format: (message: string) => string,
): Promise<Pick<RunInfo, 'status' | 'percent' | 'steps' | 'error'>> {
  const { status, isHeld, view, completed } = await run.overview();
  const steps = view?.steps ?? completed.map((step) => ({ name: step.name, state: 'done', percent: 100 }));
  const percent = view?.percent ?? (status === 'completed' ? 100 : 0);
  const last = status === 'failed' ? (await run.errors()).findLast(({ isDryRun }) => isDryRun !== true) : undefined;
  const error = last && format(last.message);
  return { percent, steps, status: status === 'running' && !isHeld ? 'interrupted' : status, error };
}
