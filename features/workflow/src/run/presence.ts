/**
 * The timeouts that keep two processes from executing one run at once. With a shared log, a process that cannot reach the owner of a run
 * starts another one, which takes the log and does not know who executes the run. So an owner keeps asking whether it has its log, and starts
 * again if not; and a new one waits for that before it gives the run away.
 */
import { livenessOf } from '@muster/base/os';
import { defaults, surelyDeadAfter } from '@muster/rexi';
import { hostname } from 'node:os';
import type { Taken } from './live-run.ts';

/** Milliseconds for which a new owner waits. A process that hangs does not come back, and its jobs live so long. */
export const returnMs: number = defaults.vouch + surelyDeadAfter(defaults);

/**
 * Milliseconds for which jobs go on after the session with the node of their owner, so that a crashed node can start again. But that
 * owner may live, and give the run to another process.
 */
export const cutOffMs: number = 5_000;

/**
 * Milliseconds for which jobs go on after their owner has ended, or has last answered. The next one may be on a node that their process
 * does not reach. It waits `returnMs`, and the next process `jobsEndAfter`, but a server of the log may answer for a while after it is cut off.
 */
export const searchMs: number = 30_000;

/**
 * Milliseconds after which no job of an earlier process changes anything that the run undoes. If that process lives, it may first have to
 * notice that the node is down, and then kills them itself.
 */
export function jobsEndAfter({ mayRun, ranBy = '', leftovers, silentMs = 0 }: Taken): number {
  if (mayRun !== true || leftovers.begun.length === 0) return 0;
  const kills = surelyDeadAfter(defaults);
  return hasEnded(ranBy) ? kills : kills + cutOffMs + defaults.killGrace + defaults.kill + silentMs;
}

/** Whether a stream was aborted without a message from its caller or that one's guardian. Its jobs on other nodes may then live. */
export function hasFallenSilent({ reason }: AbortSignal): boolean {
  return reason instanceof Error && ['lease_lost', 'down'].includes(reason.message);
}

/** The message for people about a wait for an earlier process. */
export function waiting(ms: number): string {
  return `Waiting up to ${Math.ceil(ms / 1_000)} s: the process that last executed the run, or its jobs, may still live.`;
}

/** A row of `hold`: the owner waits for the process that had the run. */
export const doubt = { is: 'value', value: 'doubt' } as const;

/** This process and its machine, for people. */
export function thisProcess(): string {
  // oxlint-disable-next-line no-restricted-globals -- people want to know which process has the run
  return `${process.pid}@${hostname()}`;
}

/** True only if this machine knows that. `by`: what `thisProcess` has returned there. */
export function hasEnded(by: string): boolean {
  const pid = Number.parseInt(by, 10);
  return by === `${pid}@${hostname()}` && livenessOf(pid) === 'ended';
}
