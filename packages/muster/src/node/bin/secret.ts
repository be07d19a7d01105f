import { readSecretFile } from '@muster/base/files';
import { readInput } from '@muster/base/os';
import { ClusterError } from '@muster/rexi';

/**
 * Reads the cluster secret from a file, or for `-` from standard input. White space around it is removed.
 * @throws ClusterError `bad_options` for a file that cannot be read, or that all users can read.
 */
export function readSecret(path: string): string {
  if (path === '-') return readInput();
  try {
    return readSecretFile(path);
  } catch (error) {
    throw new ClusterError('bad_options', (error as Error).message, { detail: 'secret', cause: error });
  }
}
