// Builds the errors for a failed dial or listen, each with advice for the user.
import { ClusterError } from '@muster/base';
import { isWaitingName } from '../reverse-dial/waiting-name.ts';

/** The error for a timeout. */
export function dialTimeout(address: string, timeout: number): ClusterError {
  const advice = isWaitingName(address.replace(/^wss?:\/\//, ''))
    ? 'this node dials the service itself, so look at its log'
    : 'check that the node runs and no firewall blocks it';
  const text = `${address} did not answer within ${timeout} ms; ${advice}.`;
  return new ClusterError('unreachable', text, { detail: 'timeout' });
}

/** The error for a cancelled dial. `reason`: the signal's reason. */
export function dialCancelled(address: string, reason: unknown): ClusterError {
  return new ClusterError('cancelled', `The dial to ${address} was cancelled.`, { cause: reason });
}

/** The error for a connection that the operating system or resolver refused. */
export function dialFailed(
  address: string,
  cause: Error & { code?: string | undefined },
  code: string | undefined = cause.code,
): ClusterError {
  const detail = code ?? cause.message;
  return new ClusterError('unreachable', `${address} cannot be reached: ${advice(detail)}`, { detail, cause });
}

function advice(code: string): string {
  if (code === 'ECONNREFUSED') return 'nothing listens there (ECONNREFUSED); start the node, or check host and port.';
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
    return `the host name is unknown (${code}); check it, or the resolver.`;
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER' || code === 'EPROTO')
    return `the server does not use TLS (${code}); dial ws://, or give the node certificates.`;
  if (code.startsWith('HPE_')) return `the server does not use HTTP (${code}); if it uses TLS, dial wss://.`;
  if (code === 'ECONNRESET')
    return 'the server closed the connection (ECONNRESET); it may be starting, stopping or full. Try again.';
  return `${code}.`;
}

/** The error for an address that is in use or belongs to another machine. */
export function listenFailed(address: string, cause: Error & { code?: string }): ClusterError {
  const detail = cause.code ?? cause.message;
  const help =
    detail === 'EADDRINUSE' ? 'another process uses this address; stop it, or choose another port.' : `${detail}.`;
  return new ClusterError('bad_options', `Cannot listen at ${address}: ${help}`, { detail, cause });
}
