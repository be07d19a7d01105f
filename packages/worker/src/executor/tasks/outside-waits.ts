/* oxlint-disable no-restricted-globals -- a warning is the process's */
import { warn } from '@muster/base';
import type { JobWaits } from '@muster/rexi';
import type { Host, HostedTask } from '../host.ts';

const nothing = new Uint8Array(0);

/**
 * Tells the agent when a job starts and stops waiting for requests that it made through its own `connect()`. The job
 * may be waiting for jobs that its own node has to run. The agent is told once for any number of requests.
 */
export function outsideWaits(host: Pick<Host, 'ask'>, running: () => HostedTask | undefined): JobWaits {
  const waits = new WeakMap<HostedTask, number>();
  const change = (task: HostedTask, by: 1 | -1): void => {
    const count = (waits.get(task) ?? 0) + by;
    waits.set(task, count);
    if (task.state === 'ended') return;
    if (by === 1 && count === 1) host.ask(task, 'wait', nothing).catch(warnOfKeptSlot);
    if (by === -1 && count === 0) host.ask(task, 'go-on', nothing).catch(() => undefined);
  };
  return () => {
    const task = running();
    if (task === undefined) return () => undefined;
    change(task, 1);
    return () => change(task, -1);
  };
}

/** The job keeps its slot, and the jobs that it waits for may need that. */
function warnOfKeptSlot(error: Error): void {
  warn(
    `A job waits for a cluster that it connected to, and keeps its executor meanwhile: ${error.message} Use ctx.cluster instead of connect() in jobs.`,
  );
}
