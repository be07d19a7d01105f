import type { Queue, QueueHandleOptions } from '@muster/queue/client';
import { Queues } from '@muster/queue/client';
import { systemClock, systemEntropy } from '@muster/rexi';
import { RecordingContext } from '../actor/context.ts';
import { JobCluster } from '../nested/job-cluster.ts';

class ClusterWithQueues extends JobCluster {
  #queues: Queues | undefined;

  queue(name: string, options?: QueueHandleOptions): Queue {
    this.#queues ??= new Queues({
      clock: systemClock,
      entropy: systemEntropy,
      actor: (kind, key) => this.actor(kind, key),
      unpack: (bytes) => this.unpack(bytes),
      carrier: () => this.carrier(),
    });
    return this.#queues.get(name, options);
  }
}

/** Adds `ctx.cluster.queue`. That is synchronous and works in any job, so its code is always loaded. */
export class ContextWithQueues extends RecordingContext {
  static override readonly Cluster: typeof JobCluster = ClusterWithQueues;
}
