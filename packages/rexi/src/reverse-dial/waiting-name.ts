// Synthetic addresses for nodes that dial a service, so that the service can dial them like any other node.
import { authorityOf, type Scheme } from '../handshake/authority.ts';

/**
 * The end of the host names of nodes that dial services themselves. `alt` is reserved for names outside the DNS (RFC 9476), so no resolver
 * ever knows one.
 */
const suffix = '.rexi.alt';

/** Ids that are a host name as they are, and cannot be mistaken for an encoded id. */
const plainId = /^(?!id-)(?!.*xn--)[a-z0-9]+(?:[.-][a-z0-9]+)*$/;

/** The address under which a service dials a node that has dialled it. */
export function waitingAddress(id: string, scheme: Scheme): string {
  const host = plainId.test(id) ? id : `id-${Buffer.from(id).toString('hex')}`;
  return `${scheme}://${host}${suffix}:80`;
}

/** Like `waitingAddress`, without the scheme. */
export function waitingName(id: string): string {
  return authorityOf(waitingAddress(id, 'ws'));
}

/** Whether this is the name of such a node, with its port. */
export function isWaitingName(authority: string): boolean {
  return authority.endsWith(`${suffix}:80`);
}
