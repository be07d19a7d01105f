import type * as ServicePool from './service-pool.ts';

/** Loads what `Cluster.start` needs until its first executor starts, which is a small part of a node. */
export function loadServicePool(): Promise<typeof ServicePool> {
  return import('./service-pool.ts');
}
