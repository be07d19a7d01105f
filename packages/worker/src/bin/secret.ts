import { ClusterError, readSecretFile } from '@muster/rexi';
import { readFileSync } from 'node:fs';

/** Standard input can be read only once, and a command may connect twice. */
let input: string | undefined;

/**
 * Reads the cluster secret from a file, or for `-` from standard input. White space around it is removed.
 * @throws ClusterError `bad_options` for a file that cannot be read, or that all users can read.
 */
export function readSecret(path: string): string {
  if (path === '-') return (input ??= readFileSync(0, 'utf8'));
  try {
    return readSecretFile(path);
  } catch (error) {
    throw new ClusterError('bad_options', (error as Error).message, { detail: 'secret', cause: error });
  }
}
