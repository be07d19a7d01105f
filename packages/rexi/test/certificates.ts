import { Authority, type CertifiedRole, type Holder, type Issued } from '../src/handshake/certificate-authority.ts';
import type { TlsOptions } from '../src/transport/tls-source.ts';
import { certifiedRole } from '../src/handshake/certificate.ts';
import type { Role } from '../src/seams.ts';

const day = 86_400_000;

/** From yesterday on, for this many days from now. */
export function days(count: number): { from: Date; until: Date } {
  return { from: new Date(Date.now() - 10 * day), until: new Date(Date.now() + count * day) };
}

export const hosts: readonly string[] = ['localhost', '127.0.0.1', '::1', '0.0.0.0'];

/** Keys take a while to make: there is one for each role, and one authority for all tests. */
const keys = new Map<Role, string>();
const made = new Map<string, Issued>();
let first: Authority | undefined;

/** The authority that everybody believes. */
export function authority(): Authority {
  return (first ??= Authority.create(days(100)));
}

/** What `who` shows, issued by the authority that is believed; with the changes of a test. */
export function certificates(
  who: { readonly id: string; readonly role: Role },
  changes: Partial<TlsOptions> = {},
): TlsOptions {
  const holder: Holder = { id: who.id, roles: [certifiedRole(who.role) as CertifiedRole], hosts };
  const name = `${who.role} ${who.id}`;
  const own = made.get(name) ?? authority().issue(holder, days(10), keys.get(who.role));
  keys.set(who.role, own.key);
  made.set(name, own);
  return { ca: authority().cert, cert: own.cert, key: own.key, ...changes };
}
