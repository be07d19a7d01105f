/** The jobs of queues. A runner reaches its own node without a proxy, so the sweep halts the runner instead of its traffic. */
import { workHandler } from '@muster/rexi';
import type { Line, NodeProcess } from '../lab/node-process.ts';
import { now } from '../process/child.ts';
import { childrenOf, signalAll } from '../process/machine.ts';
import type { Deployment } from './deployment.ts';
import { isMessage, type CastJob } from './traffic.ts';

/** The jobs that queues have started since this time. */
export function queuedSince({ lab }: Deployment, since: number): CastJob[] {
  const starts = lab.agents.flatMap((node) =>
    node.lines('start').map(({ at, ref, job }) => ({ at, ref: String(ref), job: String(job), node: node.id })),
  );
  const callerOf = ({ ref }: CastJob): string => ref.slice(0, 16);
  const runners = new Set(starts.filter(({ job }) => job.endsWith(`.${workHandler}`)).map(callerOf));
  return starts.filter((one) => one.at >= since && !isMessage(one) && runners.has(callerOf(one)));
}

/** Kills the node of the next such job when that has finished, but its queue does not know it. Undefined: no job was met in time. */
export async function killWithResult(deployment: Deployment, name: string): Promise<CastJob | undefined> {
  const { lab, timeout } = deployment;
  const since = now();
  const next = (): CastJob | undefined => queuedSince(deployment, since).find(({ job }) => job === name);
  await deployment.happens(() => next() !== undefined, timeout);
  const met = next();
  if (met === undefined) return undefined;
  const node = lab.node(met.node);
  const end = (): Line | undefined => node.lines('gone').find(({ ref }) => ref === met.ref);
  const runners = runnersOf(node);
  signalAll(runners, 'SIGSTOP');
  const stopped = now();
  try {
    await deployment.happens(() => end() !== undefined, timeout);
    if ((end()?.at ?? Infinity) <= stopped) return undefined;
    signalAll(runners, 'SIGKILL');
    await lab.killAgent(node.id);
    return met;
  } finally {
    signalAll(runners, 'SIGCONT');
  }
}

function runnersOf(node: NodeProcess): number[] {
  return childrenOf(node.pid).flatMap(({ pid, command }) => (command.includes('runner/main.js') ? pid : []));
}
