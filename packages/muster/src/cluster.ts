import { Cluster as Handle } from '@muster/coordinator';
import { localCluster } from './local/local-cluster.ts';
import { startCluster } from './start/start-cluster.ts';

/** A connection to a cluster, as `connect`, `Cluster.start` and `Cluster.local` return it. `cluster.jobs` has its jobs. */
export type Cluster<Jobs = Record<string, never>> = Handle<Jobs>;

// The same class as that of `connect`, so that `instanceof Cluster` holds for all.
export const Cluster: typeof Handle & { readonly local: typeof localCluster; readonly start: typeof startCluster } =
  Object.assign(Handle, {
    local: localCluster,
    start: startCluster,
  });
