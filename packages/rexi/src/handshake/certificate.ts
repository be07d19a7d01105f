// Checks during the handshake that a peer's TLS certificate matches the id and role that the peer claims.
import { createHash, type KeyObject } from 'node:crypto';
import type { Role } from '../seams.ts';

/** Why the peer's certificate is rejected. The checks run in this order. */
export type CertificateFlaw = 'uncertified' | 'issuer' | 'expired' | 'pin' | 'certified-role' | 'certified-id';

/** The other side's certificate. The TLS handshake has proved that it owns the key. */
export interface Certificate {
  /** A problem with its chain, validity or key. Without one, its names count. */
  readonly flaw?: CertificateFlaw | undefined;
  /** The node or coordinator, from the common name (CN) of the subject. */
  readonly id: string;
  /** The roles, from the organizational units (OU) of the subject. */
  readonly roles: readonly string[];
}

/** Properties of the connection that the handshake uses. */
export interface Underlay {
  /** 32 bytes that only the two ends of this TLS connection know (RFC 9266). Empty without TLS. */
  readonly binding: Uint8Array;
  /** The certificate of the other end. Absent without TLS. */
  readonly certificate?: Certificate;
}

/** A connection without TLS. */
export const plain: Underlay = { binding: new Uint8Array() };

/** A guardian uses its coordinator's certificate. A node has one certificate for both of its roles. */
const certificateRoles: Readonly<Record<Role, Role>> = {
  coordinator: 'coordinator',
  guardian: 'coordinator',
  worker: 'worker',
  peer: 'worker',
  operator: 'operator',
  observer: 'observer',
};

/** The role that a certificate must name for `role`. */
export function certifiedRole(role: Role): Role {
  return certificateRoles[role];
}

/** Returns what is wrong if the owner of the certificate wants to be `id` in `role`. */
export function certificateFlaw(
  { flaw, id, roles }: Certificate,
  claimed: { readonly id: string; readonly role: Role },
): CertificateFlaw | undefined {
  if (flaw !== undefined) return flaw;
  if (!roles.includes(certifiedRole(claimed.role))) return 'certified-role';
  return id === claimed.id ? undefined : 'certified-id';
}

/** Describes the owner of a certificate in a message. */
export function ownerOf({ id, roles }: Pick<Certificate, 'id' | 'roles'>): string {
  return id === '' && roles.length === 0 ? 'nobody' : `${roles.join(' and ') || 'no role'} "${id}"`;
}

/** The pin of a public key: `sha256/` and the base64 of the SHA-256 of its SPKI. */
export function pinOf(key: KeyObject): string {
  const spki = key.export({ type: 'spki', format: 'der' });
  return `sha256/${createHash('sha256').update(spki).digest('base64')}`;
}
