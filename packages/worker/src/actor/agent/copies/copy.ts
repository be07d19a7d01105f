import type { PostgresOptions } from '@muster/backends/postgres';
import type { Entropy } from '@muster/rexi';
import type { JobsOptions } from '../../../node/jobs/jobs.ts';
import { secretBytes } from '../../../node/check-options.ts';
import type { NodeOptions } from '../../../node/options.ts';

/** Makes the actors of a node whose log store another copy of its service may use. Undefined: none can. */
export async function actorsOfCopy(
  { peers, logs, secret }: NodeOptions,
  entropy: Entropy,
): Promise<JobsOptions['actors']> {
  const isLocal = peers instanceof Promise;
  if (logs === undefined || peers === undefined) return undefined;
  const isListed = !isLocal && peers !== 'none' && peers.length > 0;
  // A real node's directory is its own.
  if (logs.kind === 'memory' || (logs.kind === 'lmdb' && !isLocal)) return undefined;
  const { CopyActors } = await import('./copy-actors.ts');
  const { createHmac } = await import('node:crypto');
  const address = Buffer.from(entropy.bytes(12)).toString('hex');
  // Each local cluster has a secret of its own. Nodes with a list of peers are one copy, also while their list or secret changes.
  const copy = isLocal ? createHmac('sha256', secretBytes(secret)).update('copy').digest('hex').slice(0, 24) : address;
  const database = logs.kind === 'postgres' ? (logs as unknown as PostgresOptions) : undefined;
  return (options) =>
    new CopyActors({ ...options, copy: isListed ? 'listed' : copy, address, database, isContested: !isListed });
}
