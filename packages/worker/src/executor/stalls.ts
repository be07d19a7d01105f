// Fails jobs that hang because a leftover of an earlier job has crashed in the same executor.

import type { Clock } from '@muster/rexi';
import { failure } from './tasks/failure.ts';
import type { RunningTask } from './tasks/running-task.ts';

const pollMs = 1_000;

/** The process counts as busy if it uses more than this many ms of processor time between two samples. */
const busyMs = 50;

/** A job fails after this many idle polls in a row, depending on what it may be waiting for. */
const maxPolls = { nothing: 3, shared: 60, own: Infinity };

/** The error itself is only in the log, since it may concern another caller. */
const text =
  "A thread or timer that an earlier job left in this process has thrown an error, and this job has made no progress since. The node's log has the error. Catch it there, and reject the promise that waits for it.";

/**
 * Fails the jobs that stall from now on. It is called after a leftover has thrown, which may have dropped work of a
 * later job.
 */
export function watchStalls(
  host: { readonly clock: Clock; readonly cpuMs: () => number },
  tasks: () => Iterable<RunningTask>,
  awaitedBy: (task: RunningTask) => keyof typeof maxPolls,
): void {
  const polls = new WeakMap<RunningTask, number>();
  const pollLater = (cpuMs: number): void =>
    void host.clock.after(pollMs, () => {
      const computes = host.cpuMs() - cpuMs > busyMs;
      for (const task of tasks()) {
        if (task.state !== 'open' || task.job.kind !== undefined || task.resident !== undefined) continue;
        const awaited = computes ? 'own' : awaitedBy(task);
        const count = awaited === 'own' ? 0 : (polls.get(task) ?? 0) + 1;
        polls.set(task, count);
        if (count >= maxPolls[awaited]) task.lose(failure('executor_lost', text));
      }
      pollLater(host.cpuMs());
    });
  pollLater(host.cpuMs());
}
