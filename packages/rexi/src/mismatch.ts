import { ClusterError } from '@muster/base';
import type { Peer } from './seams.ts';
import { version } from './version.ts';

/**
 * The error for a peer whose version lacks a feature. `lacks` describes it, e.g. "does not know requests of jobs". The
 * first release does not announce its version.
 */
export function tooOld({ role, id, version: said }: Peer, lacks: string): ClusterError {
  const theirs = said === '' ? '0.1.0' : said;
  const text = `The ${role} "${id}" runs version ${theirs}, which ${lacks}; this side runs ${version}. Upgrade the older one.`;
  return new ClusterError('version_mismatch', text, { detail: 'peer' });
}
