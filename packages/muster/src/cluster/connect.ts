import { ClusterError } from '@muster/base';
import { connectionCode } from '@muster/rexi';
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import type { ConnectOptions } from '@muster/coordinator';
import type { Cluster } from './cluster.ts';

/** Free file descriptors needed to start a guardian. Loading the coordinator needs fewer. */
const neededDescriptors = 10;

let isLoaded = false;

/**
 * Connects to worker nodes. Resolves when `minNodes` (1) are up, and keeps dialling the others. Requests keep the process alive; an idle
 * cluster does not. `typeof jobs` types the jobs.
 *
 * Without `nodes` it reads the variable `MUSTER_NODES`: addresses separated by commas, `file:PATH` or `dns:NAME`. Without `secret` it reads the
 * file that `MUSTER_SECRET_FILE` names. Without `tls`, those nodes and `wss://` addresses get `MUSTER_TLS_CA`, `_CERT`, `_KEY` and `_PIN`.
 * @example
 * const cluster = await connect<typeof jobs>({
 *   nodes: ['ws://127.0.0.1:7101', 'ws://127.0.0.1:7102'],
 *   secretFile: 'secret',
 * });
 * console.log(await cluster.jobs.add({ a: 1, b: 2 }));
 * await cluster.close();
 * @throws ClusterError `bad_options`, `not_serializable` (a shard's range), `unreachable`, `unauthorized`, `version_mismatch`, `unavailable`
 */
export async function connect<Jobs = Record<string, never>>(
  options: Partial<ConnectOptions> = {},
): Promise<Cluster<Jobs>> {
  // The caller may change its object for the next cluster meanwhile.
  const own = options?.constructor === Object ? { ...options } : options;
  if (!isLoaded) expectDescriptors();
  // Many jobs modules import `muster`, and few of them connect.
  const { open } = await connectionCode(import('./open.ts'));
  isLoaded = true;
  return open(own);
}

/**
 * Checks that enough file descriptors are free. Node never again loads a module whose file it could not open, so one
 * attempt without descriptors would fail all later ones.
 * @throws ClusterError `unavailable`
 */
function expectDescriptors(): void {
  const held: number[] = [];
  try {
    while (held.length < neededDescriptors) held.push(openSync(devNull, 'r'));
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== 'EMFILE' && code !== 'ENFILE') return;
    const text = `Too few file descriptors are left for a coordinator and its guardian (${code}). Check the limit for files (ulimit -n).`;
    throw new ClusterError('unavailable', text, { cause });
  } finally {
    for (const descriptor of held) closeSync(descriptor);
  }
}
