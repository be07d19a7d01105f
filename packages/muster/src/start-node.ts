import type { NodeOptions } from './node/extensions.ts';
import type { WorkerNode } from './node/start.ts';
import { loadServicePool } from './node/load-service-pool.ts';
import { expectNoSelfStart } from './self-start.ts';

/**
 * Starts a worker node. Resolves when it accepts jobs.
 * @throws ClusterError `bad_options` for an invalid option, with its name as `detail`; `unavailable` if the jobs module
 * cannot be loaded.
 */
export async function startNode(options: NodeOptions): Promise<WorkerNode> {
  expectNoSelfStart('startNode', options?.jobs);
  // The caller may change its object for the next node meanwhile.
  const own = options?.constructor === Object ? { ...options } : options;
  // Few services have a node in their own process, and all would wait for its code.
  const { loadNode } = await loadServicePool();
  return (await loadNode()).startNode(own);
}
