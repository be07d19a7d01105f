// The client's side of the handshake: answers the listener's challenge, verifies the listener's proof, and turns
// refusals into errors. It works on headers, without sockets. See `HandshakeAcceptor` for the exchange.
import { ClusterError } from '@muster/base';
import { ownBuild } from '../capabilities.ts';
import { peerOf, whyTooOld } from '../peer.ts';
import type { DialOptions, Entropy, Keys, Peer } from '../seams.ts';
import { authorityOf } from './authority.ts';
import { readBuild, writeBuild } from './build.ts';
import {
  certificateFlaw,
  ownerOf,
  plain,
  type Certificate,
  type CertificateFlaw,
  type Underlay,
} from './certificate.ts';
import { readChallenge, readEvidence, writeClaim, type Challenge } from './claim.ts';
import { evidence, flaw, type Flaw } from './evidence.ts';
import { keysOf } from './identity.ts';
import type { Opening } from './link-proofs.ts';
import { refusalError } from './refusal.ts';
import { listenerRole, nonceBytes, subprotocol, type Transcript } from './transcript.ts';

/** The parts of a listener's answer that the handshake uses. */
export interface HandshakeAnswer {
  readonly status: number;
  /** `WWW-Authenticate`, `Rexi-Refused`, `Rexi-Reason`, `Rexi-Proof`, `Sec-WebSocket-Protocol`. */
  readonly challenge?: string | undefined;
  readonly refused?: string | undefined;
  readonly sentence?: string | undefined;
  readonly proof?: string | undefined;
  readonly protocol?: string | undefined;
  /** `Rexi-Build`. */
  readonly build?: string | undefined;
}

/** The headers of the second request. */
export interface CredentialHeaders {
  readonly authorization: string;
  /** The `Rexi-Build` header. */
  readonly build?: string | undefined;
}

/** The second request, and the check of its answer. */
export interface Reply extends CredentialHeaders {
  readonly opening: Opening;
  /**
   * Returns the proven listener. Call it before any frame is read.
   * @throws ClusterError `unauthorized` if the listener has not proved its identity; `version_mismatch` if it is older than 0.6.
   */
  readonly verify: (answer: HandshakeAnswer) => Peer;
}

export type ClientOptions = Pick<DialOptions, 'identity' | 'secret' | 'expect' | 'build'>;

/**
 * Answers a listener's challenge. The answer is valid only on the connection `underlay`.
 * @throws ClusterError `unauthorized`, `version_mismatch` or `unreachable` if the answer was no challenge, or came from
 * another node.
 */
export function reply(
  address: string,
  options: ClientOptions,
  entropy: Entropy,
  answer: HandshakeAnswer,
  underlay: Underlay = plain,
): Reply {
  const challenge = readChallenge(answer.challenge ?? '');
  if (answer.refused !== undefined || challenge === undefined) throw refusalOf(address, answer);
  expected(address, options.expect, challenge);
  certified(address, underlay.certificate, challenge);
  const { role, id: clientId, incarnation: clientIncarnation } = options.identity;
  const own = { role, clientId, clientIncarnation, clientNonce: entropy.bytes(nonceBytes) };
  const about: Transcript = { ...own, ...challenge, authority: authorityOf(address), binding: underlay.binding };
  const keys = keysOf(entropy);
  const shown = evidence('client', about, options.secret, options.identity.seed, keys);
  return {
    authorization: writeClaim({ about, shown }),
    build: writeBuild('client', about, options.secret, options.build ?? ownBuild),
    opening: { side: 'client', about, secret: options.secret },
    verify: (last) => verify(address, about, options, keys, last),
  };
}

function expected(address: string, id: string | undefined, { serverId }: Challenge): void {
  if (id === undefined || id === serverId) return;
  const text = `${address} is node "${serverId}", not "${id}"; correct the address of "${id}".`;
  throw new ClusterError('unauthorized', text, { detail: 'expect' });
}

/** The certificate must belong to the node that the listener claims to be. */
function certified(address: string, certificate: Certificate | undefined, { serverId }: Challenge): void {
  const wrong = certificate && certificateFlaw(certificate, { id: serverId, role: listenerRole });
  if (wrong !== undefined) throw uncertified(address, wrong, certificate);
}

/** The error for a listener with an invalid certificate. `why`: the reason from the TLS library, if any. */
export function uncertified(
  address: string,
  flaw: CertificateFlaw | 'certified-name',
  certificate: Certificate | undefined,
  why?: string,
): ClusterError {
  const text = `${address} has shown ${listenerFlaws[flaw]}${certificate ? `; it names ${ownerOf(certificate)}` : ''}`;
  return new ClusterError('unauthorized', `${text}${why === undefined ? '' : ` (${why})`}.`, {
    detail: `server ${flaw}`,
  });
}

const listenerFlaws: Readonly<Record<CertificateFlaw | 'certified-name', string>> = {
  uncertified: 'no certificate: give the node one',
  issuer: 'a certificate from another authority than `ca`: use one authority for both sides',
  expired: 'a certificate that is not valid today: renew it and send the node SIGHUP, or correct a clock',
  pin: 'a key that is not pinned: pin the key of this node, or find out who answers there',
  'certified-role': 'a certificate that is not for a worker: use one whose subject has OU=worker',
  'certified-id': "a certificate of another node: use one that has the node's id as CN",
  'certified-name': 'a certificate for other host names: dial one of them, or create one that includes this name',
};

function verify(address: string, about: Transcript, own: ClientOptions, keys: Keys, answer: HandshakeAnswer): Peer {
  const { secret, build } = own;
  if (answer.status !== 101) throw refusalOf(address, answer);
  const shown = readEvidence(answer.proof ?? '');
  const wrong = shown === undefined ? 'proof' : flaw('server', about, secret, shown, keys);
  if (wrong !== undefined) throw unproven(address, about.serverId, wrong);
  const theirs = readBuild('server', about, secret, answer.build);
  if (theirs === undefined) throw unproven(address, about.serverId, 'build');
  const party = { role: listenerRole, id: about.serverId, incarnation: about.serverIncarnation };
  const peer = peerOf(party, theirs, build);
  const why = whyTooOld(peer);
  if (why !== undefined) throw new ClusterError('version_mismatch', why, { detail: 'version' });
  return peer;
}

function unproven(address: string, id: string, wrong: Flaw | 'build'): ClusterError {
  const text = `The listener at ${address} has not proved that it is node "${id}" (${wrong}); check the address and the cluster secret.`;
  return new ClusterError('unauthorized', text, { detail: `server ${wrong}` });
}

/** The error for an answer that ends the handshake: a refusal, or no Muster node. */
export function refusalOf(address: string, { status, refused, sentence, protocol }: HandshakeAnswer): ClusterError {
  if (refused !== undefined) return refusalError(address, refused, sentence ?? '');
  const spoken = protocol ?? '';
  if (spoken.startsWith('rexi.') && spoken !== subprotocol) {
    return refusalError(address, 'version', `It speaks ${spoken}, but this side speaks ${subprotocol}.`);
  }
  const text = `The server at ${address} (HTTP ${status}) is not a Muster node; check the address.`;
  return new ClusterError('unreachable', text, { detail: 'no node' });
}
