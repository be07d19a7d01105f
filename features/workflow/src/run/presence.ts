/**
 * The timeouts that keep two processes from executing one workflow run at once.
 *
 * The owner of a run is its durable actor. With a shared log, a process that cannot reach the owner starts a new owner,
 * which takes the log and does not know which process executes the run. So each owner checks regularly that it still
 * holds the log, and restarts if not. A new owner waits for the executing process to reconnect before it lets another
 * process execute the run.
 */
import { systemEntropy } from '@muster/base';
import { livenessOf } from '@muster/base/os';
import { defaults, surelyDeadAfter } from '@muster/rexi';
import { hostname } from 'node:os';
import type { Taken } from './live-run.ts';

/**
 * How long a new owner waits for the previous executing process to reconnect, in ms. By then the jobs of a hung process
 * have been killed.
 */
export const returnMs: number = defaults.vouch + surelyDeadAfter(defaults);

/**
 * How long jobs continue after the session with the owner's node has ended, in ms. It lets a crashed node restart. It
 * is limited, since the owner may be alive and give the run to another process.
 */
export const cutOffMs: number = 5_000;

/**
 * How long jobs continue after the owner has ended or last answered, in ms. The next owner may be on a node that the
 * executing process cannot reach. That owner waits `returnMs`, and the next executing process waits `jobsEndAfter`, but
 * a server of the log may answer for a while after it is cut off.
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

/** Tells a run from others of the same name, and so their fences. */
export function newRunId(): string {
  return Buffer.from(systemEntropy.bytes(9)).toString('base64url');
}
