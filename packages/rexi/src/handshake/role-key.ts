// Derives a key for each role from the cluster secret, so that an operator or observer can connect without knowing the
// secret. Also prints and parses such keys.
import { hkdfSync } from 'node:crypto';
import { badOptions, ClusterError } from '@muster/base';
import type { Credential, Role, RoleKey } from '../seams.ts';
import { readBytes, writeBytes } from './header.ts';
import { keyBytes } from './identity.ts';
import { listenerRole, type Side } from './transcript.ts';

/** Roles of people and their tools, who may get only the key of their role. */
export const keyedRoles: readonly Role[] = ['operator', 'observer'];

/**
 * The purpose in the derivation of a role's key. It stays the same in later versions of the protocol, so that existing
 * keys remain valid.
 */
const purpose = 'rexi.1';

/** Derived keys by secret, because each handshake needs two. */
const derived: WeakMap<Uint8Array, Map<Role, Uint8Array>> = new WeakMap();

/**
 * Returns the key of a role. A key does not grant any other role.
 * @throws ClusterError `unauthorized` if only the key of another role is known.
 */
export function roleKey(credential: Credential, role: Role): Uint8Array {
  if (credential instanceof Uint8Array) return derivedKey(credential, role);
  if (credential.role === role) return credential.key;
  const text = `This is the key of the role "${credential.role}", which does not allow the role "${role}"; use the key of that role, or the cluster secret.`;
  throw new ClusterError('unauthorized', text, { detail: 'role' });
}

function derivedKey(secret: Uint8Array, role: Role): Uint8Array {
  const keys = derived.get(secret) ?? new Map<Role, Uint8Array>();
  derived.set(secret, keys);
  const key = keys.get(role) ?? new Uint8Array(hkdfSync('sha256', secret, '', `${purpose} ${role}`, 32));
  keys.set(role, key);
  return key;
}

/**
 * The role whose key a side uses to prove itself. A listener normally uses the key of `worker`. For clients that only
 * have the key of their own role, it uses that one, because they could not check another.
 */
export function provesAs(side: Side, role: Role): Role {
  return side === 'client' || keyedRoles.includes(role) ? role : listenerRole;
}

/** The first word of a printed role key. */
const mark = 'muster-role-key';

/**
 * Formats the key of a role for a file: `muster-role-key observer …`.
 * @throws ClusterError `bad_options` for a role without a separate key.
 */
export function formatRoleKey(secret: Uint8Array, role: Role): string {
  if (!keyedRoles.includes(role)) {
    throw badOptions(`The role "${role}" has no key of its own; available keys: ${keyedRoles.join(' and ')}.`);
  }
  return `${mark} ${role} ${writeBytes(roleKey(secret, role))}`;
}

/** Whether the text is meant to be a role key instead of the cluster secret. */
export function looksLikeRoleKey(text: string): boolean {
  return text.trimStart().startsWith(mark);
}

/** @throws ClusterError `bad_options` for any other text than that of `formatRoleKey`. */
export function parseRoleKey(text: string): RoleKey {
  const [first, name, printed, ...rest] = text.trim().split(/\s+/);
  const role = keyedRoles.find((known) => known === name);
  const key = readBytes(printed, keyBytes);
  if (first === mark && role && key && rest.length === 0) return { role, key };
  throw badOptions(`Invalid role key; expected the form "${mark} observer …".`);
}
