import { ClusterError } from '@muster/base';
import type { Build } from './capabilities.ts';
import { firstVersion, ownBuild } from './capabilities.ts';
import type { Party, Peer } from './seams.ts';

/** Describes the other end of a link. It supports the capabilities that both builds have announced. */
export function peerOf({ role, id, incarnation }: Party, theirs: Build, own: Build = ownBuild): Peer {
  const shared = new Set(theirs.capabilities.filter((name) => own.capabilities.includes(name)));
  return { role, id, incarnation, version: theirs.version, supports: (name) => shared.has(name) };
}

/**
 * The error for a peer whose version lacks a feature. `lacks` describes it, e.g. "does not know requests of jobs". The
 * first release does not announce its version.
 */
export function tooOld({ role, id, version: said }: Peer, lacks: string): ClusterError {
  const theirs = said === '' ? firstVersion : said;
  const text = `The ${role} "${id}" runs version ${theirs}, which ${lacks}; this side runs ${ownBuild.version}. Upgrade the older one.`;
  return new ClusterError('version_mismatch', text, { detail: 'peer' });
}
