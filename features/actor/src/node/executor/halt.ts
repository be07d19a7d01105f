import { pause } from '@muster/base';
import type { Clock } from '@muster/rexi';
import { collectAll, FunctionTask, outside } from '@muster/worker/extension';
import type { RunOptions } from '@muster/worker/extension';

// Stops a handler that is out of time in a process with other actors, which a kill would end too. The handler is cut
// off instead: its actor ends, its own timers are dropped, and its requests fail. A socket or a library may still wake
// it. So its actor restarts only after one of these:
//
//   its promise has settled
//   its promise was collected, which proves that nothing can resume it
//   its process has ended; the other actors move out if they can, and the agent kills the process after the last one

/** The pauses between two checks of the handler, in ms. Each check runs a full garbage collection. */
const pollMs = { first: 100, max: 10_000 };

/** Cuts off the handler `occupant`, and returns the task that replies when the handler can have no further effect. */
export function haltTask(order: RunOptions, occupant: object | undefined): FunctionTask {
  const { host, job } = order;
  const handler = occupant instanceof FunctionTask ? occupant.cutOff() : undefined;
  host.spoil(`an actor of the kind "${job.actor?.kind}" was stopped: its handler does not end`);
  const task = new FunctionTask({ ...order, job: { ...job, run: waitFor.bind(undefined, handler, host.clock) } });
  // It waits for no other job, so it must not keep cancelled handlers going.
  task.waitsFrom = Infinity;
  return task;
}

async function waitFor(handler: WeakRef<Promise<void>> | undefined, clock: Clock): Promise<void> {
  const settled = new AbortController();
  void handler?.deref()?.finally(() => settled.abort());
  for (let ms = pollMs.first; !settled.signal.aborted; ms = Math.min(2 * ms, pollMs.max)) {
    await outside(() => pause(ms, { clock, signal: settled.signal }));
    collectAll();
    if (handler?.deref() === undefined) return;
  }
}
