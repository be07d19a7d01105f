/** Reads from the histories of nodes when each job ran. */
import { workHandler } from '@muster/rexi';
import { endOf } from '../lab/callers.ts';
import type { Deployment } from './deployment.ts';
import type { Workload } from './plan.ts';
import { isMessage, type CastJob } from './traffic.ts';

export interface JobRun extends CastJob {
  readonly pid: number;
  readonly from: number;
  /** Infinity: it still runs. */
  readonly to: number;
  readonly isQueued: boolean;
}

/** The incarnation of the coordinator that has cast a job. */
export function callerOf(ref: unknown): string {
  return String(ref).slice(0, 16);
}

/** The incarnations of the runners of queues. */
export function runnersIn({ lab }: Deployment): Set<string> {
  const starts = lab.agents.flatMap((node) => node.lines('start'));
  return new Set(starts.flatMap(({ job, ref }) => (String(job).endsWith(`.${workHandler}`) ? callerOf(ref) : [])));
}

/** The user's jobs and actor messages that have started since this time, in that order. */
export function runsSince(deployment: Deployment, since: number): JobRun[] {
  const runners = runnersIn(deployment);
  const runs = deployment.lab.agents.flatMap((node) => {
    const ends = new Map(node.lines('gone').map(({ ref, at }) => [ref, at]));
    return node.lines('start').flatMap(({ at: from, ...facts }) => {
      const [ref, job, pid] = [String(facts['ref']), String(facts['job']), Number(facts['pid'])];
      if (from < since || job.includes('.$') || deployment.traffic.isForQueue(job)) return [];
      const isQueued = runners.has(callerOf(ref)) && !isMessage({ job });
      return { ref, job, pid, node: node.id, from, to: ends.get(ref) ?? endOf(node) ?? Infinity, isQueued };
    });
  });
  return runs.sort((a, b) => a.from - b.from);
}

/** The jobs and kinds of actors that the nodes have, and that have never run. */
export function unusedJobs(deployment: Deployment): string[] {
  const exportOf = (job: string): string => job.split('.')[0] ?? job;
  const all = deployment.lab.agents.flatMap((node) => node.lines('ready').flatMap(({ jobs }) => jobs as string[]));
  const used = [...deployment.traffic.queues, ...runsSince(deployment, 0).map(({ job }) => exportOf(job))];
  return [...new Set(all.map(exportOf))].filter((name) => !used.includes(name));
}

/** `cast`: the jobs that the service itself has asked for. */
export function workloadOf(runs: readonly JobRun[], cast: readonly CastJob[]): Workload {
  const ended = runs.filter(({ to }) => to < Infinity);
  const lengths = new Map<string, number>();
  for (const { job, from, to } of ended) lengths.set(job, Math.max(lengths.get(job) ?? 0, to - from));
  const rank = (job: string): number => (isMessage({ job }) ? 0 : (lengths.get(job) ?? Infinity));
  const namesOf = (some: readonly CastJob[]): string[] => [...new Set(some.map(({ job }) => job))];
  const direct = ended.filter(({ isQueued }) => !isQueued);
  return {
    jobs: namesOf(cast).sort((a, b) => rank(b) - rank(a)),
    queued: namesOf(runs.filter(({ isQueued }) => isQueued)),
    lengths,
    span: (direct.at(-1)?.to ?? 0) - (direct[0]?.from ?? 0),
  };
}
