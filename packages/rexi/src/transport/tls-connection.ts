// Opens the connection of a dial, with or without TLS, and extracts from TLS what the handshake checks: the peer's
// certificate and the channel binding.
import type { Socket } from 'node:net';
import { isIP } from 'node:net';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { ClusterError, hostAndPort } from '@muster/base';
import { pinOf, plain, type CertificateFlaw, type Underlay } from '../handshake/certificate.ts';
import { uncertified } from '../handshake/client.ts';
import { isWaitingName } from '../reverse-dial/waiting-name.ts';
import { dialFailed } from './failure.ts';
import { connectTcp } from './connect-tcp.ts';
import { openTcp, type TcpRun } from './open-tcp.ts';
import { SocketReads } from './socket-reads.ts';
import { namesOf, onlyTls13, type TlsMaterial } from './tls-source.ts';

/** A connection for frames. */
export interface Connection {
  /** The socket for reading and writing. */
  readonly socket: Socket;
  /** The underlying TCP connection, because only that can be reset. Without TLS, it is the same socket. */
  readonly tcp: Socket;
  readonly underlay: Underlay;
  /** Absent with TLS. */
  readonly reads?: SocketReads;
}

/** A running dial. */
export interface DialRun extends TcpRun {
  /** The dial has come further. */
  readonly step: () => void;
}

/** The length and label of the exporter for channel binding (RFC 9266). */
const bindingBytes = 32;
const bindingLabel = 'EXPORTER-Channel-Binding';

/** Connects without TLS. @throws ClusterError `unreachable` */
export async function openPlain(address: string, authority: string, run: DialRun): Promise<Connection> {
  try {
    const reads = new SocketReads();
    const socket = await openTcp(authority, run, (to, at) => connectTcp(to, at, reads.onread));
    run.step();
    return { socket: reads.of(socket), tcp: socket, underlay: plain, reads };
  } catch (error) {
    throw dialFailed(address, error as Error);
  }
}

/**
 * Connects with TLS. The listener's certificate was checked for the dialled name.
 * @throws ClusterError `unreachable`, or `unauthorized` with the problem of the certificate.
 */
export async function openTls(
  address: string,
  authority: string,
  { context }: TlsMaterial,
  pins: ReadonlySet<string> | undefined,
  run: DialRun,
): Promise<Connection> {
  let tcp: Socket | undefined;
  try {
    // Node replaces the handle of a socket for each address that it tries, and TLS would keep the first one.
    tcp = await openTcp(authority, run);
    run.step();
    const { host } = hostAndPort(authority);
    const name = isIP(host) === 0 ? { servername: host } : {};
    // Nobody has dialled such a node by a name. Its certificate has to have its id.
    const unnamed = isWaitingName(authority) ? { checkServerIdentity: () => undefined } : {};
    const socket = connectTls({ socket: tcp, host, secureContext: context, ...name, ...unnamed, ...onlyTls13 });
    await secured(socket, tcp);
    run.step();
    const underlay = underlayOf(socket, pins);
    const { certificate } = underlay;
    if (certificate?.flaw !== undefined) throw uncertified(address, certificate.flaw, certificate);
    return { socket, tcp, underlay };
  } catch (error) {
    tcp?.destroy();
    throw error instanceof ClusterError ? error : tlsFailed(address, error as Error);
  }
}

/** Waits for the TLS handshake; an error of the socket, or of the one below it, comes first. Later errors are left to the socket's owner. */
function secured(socket: Socket, below: Socket): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once('secureConnect', () => resolve());
    for (const each of [socket, below]) each.on('error', reject);
  });
}

/** The properties of a TLS connection that the handshake needs. */
export function underlayOf(socket: TLSSocket, pins: ReadonlySet<string> | undefined): Underlay {
  const shown = socket.getPeerX509Certificate();
  const binding = socket.exportKeyingMaterial(bindingBytes, bindingLabel, Buffer.alloc(0));
  if (shown === undefined) return { binding, certificate: { flaw: 'uncertified', id: '', roles: [] } };
  const code = socket.authorized ? undefined : String(socket.authorizationError);
  const unpinned = pins !== undefined && !pins.has(pinOf(shown.publicKey)) ? 'pin' : undefined;
  return { binding, certificate: { flaw: code === undefined ? unpinned : flawOf(code), ...namesOf(shown) } };
}

/** Maps OpenSSL's error code of a certificate. Unknown codes mean that it cannot be trusted. */
function flawOf(code: string): CertificateFlaw {
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID') return 'expired';
  return code === 'INVALID_PURPOSE' ? 'certified-role' : 'issuer';
}

/** OpenSSL's codes for a chain without a known authority. */
const unknownIssuer: ReadonlySet<string> = new Set([
  'CERT_SIGNATURE_FAILURE',
  'CERT_UNTRUSTED',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'INVALID_CA',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);
const unfit: ReadonlySet<string> = new Set(['CERT_HAS_EXPIRED', 'CERT_NOT_YET_VALID', 'INVALID_PURPOSE']);

/** The error for a failed TLS connection. */
function tlsFailed(address: string, error: Error & { code?: string }): Error {
  const code = error.code ?? '';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return uncertified(address, 'certified-name', undefined, error.message);
  if (unknownIssuer.has(code) || unfit.has(code)) return uncertified(address, flawOf(code), undefined, code);
  return dialFailed(address, error);
}
