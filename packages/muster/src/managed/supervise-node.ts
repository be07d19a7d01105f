// Restarts a node of `Cluster.local` when its process dies, with backoff and a limit on restarts.
import { ClusterError, messageOf, systemClock, type Clock } from '@muster/base';
import type { Running, Supervisor, SupervisorEvent } from '@muster/worker';
import { startSupervisor } from '@muster/worker';
import type { Warn } from './log.ts';
import type { NodeProcess } from './node-process.ts';

const backoff = { firstMs: 100, mostMs: 5_000 };
const intensity = { maxRestarts: 10, withinMs: 600_000 };

interface Owner {
  /** Resolves with the next process of the node, when that is ready. */
  restart(signal: AbortSignal): Promise<NodeProcess>;
  readonly warn: Warn;
  gaveUp(error: ClusterError): void;
}

/**
 * Restarts a node that is ready whenever it exits. Each node has its own supervisor, so the others outlive one that is given up. Closing the
 * supervisor leaves the node running, because the nodes of a cluster stop together.
 */
export function superviseNode(first: NodeProcess, owner: Owner, clock: Clock = systemClock): Promise<Supervisor> {
  const { id } = first;
  const unused = [first];
  const start = async (signal: AbortSignal): Promise<Running> => {
    const node = unused.pop() ?? (await owner.restart(signal));
    const ended = node.exited.then(() => Promise.reject(new Error(`It has ended with ${node.endedBy}.`)));
    return { ended, stop: () => undefined };
  };
  const on = (event: SupervisorEvent): void => {
    if (!('exit' in event) || !('error' in event.exit)) return;
    const cause = event.exit.error;
    const why = messageOf(cause);
    if (event.type === 'gave-up') {
      const text = `The node ${id} stays down after ${intensity.maxRestarts} restarts within ${intensity.withinMs / 60_000} minutes. Remove the cause, and restart the service. ${why}`;
      owner.gaveUp(new ClusterError('unavailable', text, { node: id, detail: 'gave-up', cause }));
    } else if (event.restartIn !== undefined)
      owner.warn('a node is down, and restarts', { why, inMs: event.restartIn });
  };
  return startSupervisor({ children: [{ id, start, startMs: 'infinity' }], backoff, intensity, on, seams: { clock } });
}
