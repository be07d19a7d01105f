import { isMissingInProduction } from '@muster/base/files';
// oxlint-disable-next-line no-restricted-imports -- a hash, not randomness
import { hash } from 'node:crypto';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { NodeOptions } from '../extensions.ts';

/**
 * Chooses the directory of a node without `--data-dir`. If it may not be created, a temporary one is used, which gets
 * no state.
 */
export function defaultDataDir(id: string): Pick<NodeOptions, 'dataDir' | 'temporary'> {
  const defaultPath = `.muster/${id}`;
  if (!isMissingInProduction(defaultPath)) return { dataDir: defaultPath };
  const why = `With NODE_ENV=production, node ${id} does not create ${resolve(defaultPath)}, since a deploy would leave it behind.`;
  const filesRefusal = `${why} Give it a dataDir that lasts, with --data-dir.`;
  const refusal = `${why} Give it a dataDir that lasts with --data-dir, or a database with --logs.`;
  return { dataDir: standInFor(id), temporary: { refusal, filesRefusal } };
}

/**
 * The temporary data directory of a node. It is the same for each run, so that the next one cleans up after a crash,
 * and a command finds the node.
 */
export function standInFor(id: string): string {
  return join(tmpdir(), `muster-node-${hash('sha256', resolve('.muster', id)).slice(0, 16)}`);
}
