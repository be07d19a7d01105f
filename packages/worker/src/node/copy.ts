import type { PostgresOptions } from '@muster/backends/postgres';
import type { Entropy } from '@muster/rexi';
import type { JobsOptions } from './jobs/jobs.ts';
import { secretBytes } from './check-options.ts';
import type { NodeOptions } from './options.ts';

/**
 * Makes the actors of a node that is embedded in a service, if another copy of that service may use its log store. Undefined: none can, or the
 * node has a list of all that do.
 */
export async function actorsOfCopy(
  { peers, logs, secret }: NodeOptions,
  entropy: Entropy,
): Promise<JobsOptions['actors']> {
  const isLocal = peers instanceof Promise;
  if (logs === undefined || !(isLocal || peers === 'none' || peers?.length === 0)) return undefined;
  // A single node's directory is its own.
  if (logs.kind === 'memory' || (logs.kind === 'lmdb' && !isLocal)) return undefined;
  const { CopyActors } = await import('../actor/copies/copy-actors.ts');
  const { createHmac } = await import('node:crypto');
  const address = Buffer.from(entropy.bytes(12)).toString('hex');
  // Each local cluster has a secret of its own.
  const copy = isLocal ? createHmac('sha256', secretBytes(secret)).update('copy').digest('hex').slice(0, 24) : address;
  const database = logs.kind === 'postgres' ? (logs as unknown as PostgresOptions) : undefined;
  return (options) => new CopyActors({ ...options, copy, address, database });
}
