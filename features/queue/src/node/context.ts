// Extends the context of jobs with `ctx.cluster.queue`.
import type { Queue, QueueHandleOptions } from '../client/queue.ts';
import { Queues } from '../client/queues.ts';
import { actorKey } from '../protocol.ts';
import { ancestorHandler, queuedOf, systemClock, systemEntropy, type Queued, type QueuedPart } from '@muster/rexi';
import { RecordingContext } from '@muster/actor/node';
import { JobCluster } from '@muster/worker/extension';

class ClusterWithQueues extends JobCluster {
  /** Gives `ctx.queued` of the job that has this handle. @internal */
  queuedJob: (() => Queued | undefined) | undefined;
  #queues: Queues | undefined;

  queue(name: string, options?: QueueHandleOptions): Queue {
    this.#queues ??= new Queues({
      clock: systemClock,
      entropy: systemEntropy,
      actor: (kind, key) => this.actor(kind, key),
      unpack: (bytes) => this.unpack(bytes),
      carrier: () => this.carrier(),
      // A job does not see the nodes.
      hasWorkflows: () => true,
      queued: this.queuedJob?.(),
      ancestor: this.isOfQueue ? (queue) => this.#ancestor(queue) : undefined,
    });
    return this.#queues.get(name, options);
  }

  async #ancestor(queue: string): Promise<Queued | undefined> {
    // A runner of 0.6 cannot say.
    const part = await this.actor(queue, actorKey)
      .call(ancestorHandler)
      .catch(() => undefined);
    return part === undefined ? undefined : queuedOf(part as QueuedPart);
  }
}

/** Adds `ctx.cluster.queue`. That is synchronous and works in any job, so its code is always loaded. */
export class ContextWithQueues extends RecordingContext {
  static override readonly Cluster: typeof JobCluster = ClusterWithQueues;

  override get cluster(): RecordingContext['cluster'] {
    const cluster = super.cluster;
    if (cluster instanceof ClusterWithQueues) cluster.queuedJob ??= () => this.queued;
    return cluster;
  }
}
