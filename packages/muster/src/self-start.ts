import { ClusterError } from '@muster/base';
import { existsSync, realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/**
 * Refuses a jobs module that starts nodes for itself: each executor would do so, and each of their executors again. A job may do it.
 * @throws ClusterError `bad_options`
 */
export function expectNoSelfStart(call: 'Cluster.local' | 'Cluster.start' | 'startNode', jobs: unknown): void {
  // An executor sets this, also one of another copy of Muster.
  const module = Reflect.get(globalThis, Symbol.for('muster.moduleOutsideJobs')) as string | undefined;
  if (module === undefined) return;
  const [own, wanted] = [module, String(jobs)].map((name) => {
    const path = name.startsWith('file:') ? fileURLToPath(name) : name;
    return existsSync(path) ? realpathSync(path) : undefined;
  });
  // A relative path is not found from the directory of an executor.
  if (wanted !== undefined && wanted !== own) return;
  const text = `The jobs module ${module} calls ${call} outside a job. Move that call to a file that the module does not import.`;
  throw new ClusterError('bad_options', text, { detail: 'jobs' });
}
