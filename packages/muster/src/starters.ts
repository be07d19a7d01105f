// Adds `Cluster.local` and `Cluster.start` to `Cluster`, whose own file cannot import them without a cycle.
import { Cluster } from './cluster/cluster.ts';
import { localCluster } from './local/local-cluster.ts';
import { startCluster } from './start/start-cluster.ts';

// Users get the class of `connect` itself: `instanceof Cluster` holds for all, and their declarations can name it.
declare module './cluster/cluster.ts' {
  interface ClusterStarters {
    readonly local: typeof localCluster;
    readonly start: typeof startCluster;
  }
}

Object.assign(Cluster, { local: localCluster, start: startCluster });

export { Cluster };
