import type * as ServicePool from './service-pool.ts';

/** Loads only the part of a node that `Cluster.start` needs to start its first executor. */
export function loadServicePool(): Promise<typeof ServicePool> {
  return import('./service-pool.ts');
}
