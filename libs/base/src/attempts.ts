// Rules that keep an outage from using up the attempts of good data. Stages, batch streams, consumers and `dispatch` share them.
import { ClusterError } from './cluster-error.ts';
import { backoffDelay } from './retry.ts';
import { warn } from './warn.ts';

/** Milliseconds before the next attempt, after one or more failures. By default, five attempts span 15 s. */
export const delayAfter = (failures: number, first: number = 1_000): number =>
  backoffDelay({ first, max: 60_000 }, failures - 1);

/** Whether the cluster has caused the error, as in a drain, a restart or a deployment. That counts no attempt. */
export function isInterruption(error: unknown): error is ClusterError {
  if (!(error instanceof ClusterError)) return false;
  // The data may have killed the process. But an actor refuses with `crashed` those messages that had not started.
  if (error.code === 'executor_lost') return error.detail === 'crashed';
  // The data may name a job that does not exist, or an actor whose `init` refuses it. No wait cures that, unless a deployment is under way.
  if (error.code === 'unknown_job') return error.detail === 'deployment';
  return error.retryable && !(error.detail === 'gave up' && error.cause !== undefined);
}

/**
 * Adjusts the exit of a job while a node is unavailable, drains or reloads. The next deployment may have the job, or a working
 * `init`, so the exit blames neither.
 */
export function duringDeployment<Exit extends { code: string; detail: string; error: Uint8Array }>(exit: Exit): Exit {
  if (exit.code === 'unknown_job') return { ...exit, detail: 'deployment' };
  return exit.detail === 'gave up' ? { ...exit, error: new Uint8Array(0) } : exit;
}

/** Returns a function that warns of each subject at most once a minute, since failures come in thousands. */
export function spacedWarnings(now: () => number, say: (text: string) => void = warn): SpacedWarnings {
  const said = new Map<string, number>();
  return (subject, details) => {
    for (const [old, at] of said) if (now() - at >= 60_000) said.delete(old);
    if (said.has(subject)) return;
    said.set(subject, now());
    say(`${subject}: ${details}`);
  };
}

export type SpacedWarnings = (subject: string, details: string) => void;
