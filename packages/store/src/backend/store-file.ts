// Reads the JSON files that describe a connector or log store for a command-line option.

import { readSecretFile } from '@muster/base/files';
import { isPipe } from '@muster/base/os';
import { ClusterError } from '@muster/base';

/** A connector or a log store: its kind, beside the options of that kind. */
interface StoreFile {
  readonly kind: string;
  readonly [option: string]: unknown;
}

/**
 * Reads the description of a store for the option `name` of a command. It may hold credentials, so no error quotes it.
 * @throws ClusterError `bad_options`, with `name` as its detail
 */
export function readStoreFile(name: string, path: string): StoreFile {
  const bad = (message: string): ClusterError => new ClusterError('bad_options', message, { detail: name });
  let said: Partial<StoreFile> | null | undefined;
  try {
    said = JSON.parse(readSecretFile(path)) as typeof said;
  } catch (error) {
    if (error instanceof ClusterError) throw bad(error.message);
  }
  if (typeof said?.kind === 'string') return said as StoreFile;
  throw bad(
    `${path} does not describe a store; it must contain JSON like {"kind": "redis", "url": "redis://127.0.0.1:6379"}.`,
  );
}

/** Whether a command-line argument names such a file rather than a directory. */
export function isStoreFile(path: string): boolean {
  return (path.endsWith('.json') && !path.includes('://')) || isPipe(path);
}
