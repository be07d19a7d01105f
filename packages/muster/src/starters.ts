// Adds `Cluster.local` and `Cluster.start` to the coordinator's `Cluster`.
import { Cluster } from './cluster/cluster.ts';
import { localCluster } from './local/local-cluster.ts';
import { startCluster } from './start/start-cluster.ts';

// Users get the class of `connect` itself: `instanceof Cluster` holds for all, and their declarations can name it.
declare module '@muster/coordinator' {
  interface ClusterStarters {
    readonly local: typeof localCluster;
    readonly start: typeof startCluster;
  }
}

Object.assign(Cluster, { local: localCluster, start: startCluster });

export { Cluster };
