import { connectionCode } from '@muster/rexi';
import type { ConnectOptions } from '../hub/connect-options.ts';
import type { Cluster } from './cluster.ts';

/**
 * Connects to worker nodes. Resolves when `minNodes` (1) are up, and keeps dialling the others. Requests keep the process alive; an idle
 * cluster does not. `typeof jobs` types the jobs.
 * @example
 * const cluster = await connect<typeof jobs>({
 *   nodes: ['ws://127.0.0.1:7101', 'ws://127.0.0.1:7102'],
 *   secret: readFileSync('secret', 'utf8'),
 * });
 * console.log(await cluster.jobs.add({ a: 1, b: 2 }));
 * await cluster.close();
 * @throws ClusterError `bad_options`, `not_serializable` (a shard's range), `unreachable`, `unauthorized`, `version_mismatch`, `unavailable`
 */
export async function connect<Jobs = Record<string, never>>(options: ConnectOptions): Promise<Cluster<Jobs>> {
  // The caller may change its object for the next cluster meanwhile.
  const own = options?.constructor === Object ? { ...options } : options;
  // Many jobs modules import `muster`, and few of them connect.
  const { open } = await connectionCode(import('./open.ts'));
  return open(own);
}
