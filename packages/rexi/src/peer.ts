// Version compatibility with a peer: which capabilities both sides share, and the errors for a peer that is too old.
import { ClusterError } from '@muster/base';
import type { Build } from './capabilities.ts';
import { ownBuild } from './capabilities.ts';
import type { Party, Peer } from './seams.ts';

/** Describes the other end of a link. It supports the capabilities that both builds have announced. */
export function peerOf({ role, id, incarnation }: Party, theirs: Build, own: Build = ownBuild): Peer {
  const shared = new Set(theirs.capabilities.filter((name) => own.capabilities.includes(name)));
  return { role, id, incarnation, version: theirs.version, supports: (name) => shared.has(name) };
}

/** Why there can be no link between this build and the peer. Undefined: it runs 0.6 or later. The text may be shown on either side. */
export function whyTooOld({ role, id, version }: Peer): string | undefined {
  const [major = 0, minor = 0] = version.split('.', 2).map(Number);
  if (major > 0 || minor >= 6) return undefined;
  // Only 0.1 announces no version.
  return `The ${role} "${id}" runs Muster ${version || '0.1'}, and Muster ${ownBuild.version} works only with 0.6 and later. Upgrade all nodes and services to 0.6 first, or stop them all and upgrade them together.`;
}

/** The error for a peer whose version lacks a feature. `lacks` describes it, e.g. "does not know this message". */
export function tooOld({ role, id, version }: Peer, lacks: string): ClusterError {
  const text = `The ${role} "${id}" runs version ${version}, which ${lacks}; this side runs ${ownBuild.version}. Upgrade the older one.`;
  return new ClusterError('version_mismatch', text, { detail: 'peer' });
}
