// Builds the listener's HTTP answers to a handshake: an acceptance, or a refusal with its explanation.
import type { Peer } from '../seams.ts';
import { buildHeader } from './build.ts';
import type { CertificateFlaw } from './certificate.ts';
import type { HandshakeAnswer } from './client.ts';
import type { Flaw } from './evidence.ts';
import type { Opening } from './link-proofs.ts';
import type { StaleNonce } from './nonces.ts';
import { refusals, refusedHeader, sentence, sentenceHeader, type Reason } from './refusal.ts';
import { subprotocol } from './transcript.ts';

/** Answer 101 with these headers. `peer` has proved its identity. */
export interface Accepted {
  readonly kind: 'accepted';
  readonly peer: Peer;
  readonly opening: Opening;
  readonly headers: Readonly<Record<string, string>>;
}

/** Answer this and close the connection. `challenge` is the 401 that every client gets first. */
export interface Refused {
  readonly kind: 'challenge' | 'refused';
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** The body of the answer. */
  readonly text: string;
}

/** The listener's decision about a handshake: accepted or refused. */
export type Verdict = Accepted | Refused;

/** A refusal with a reason for programs and a sentence for people. */
export function refused(reason: Reason, text: string): Refused {
  const headers = { [refusedHeader]: reason, [sentenceHeader]: sentence(text) };
  // RFC 9110 requires a 426 to name the supported protocol.
  const upgrade = reason === 'version' && { Upgrade: 'websocket', 'Sec-WebSocket-Protocol': subprotocol };
  return { kind: 'refused', status: refusals[reason], headers: { ...headers, ...upgrade }, text: sentence(text) };
}

/** The refusal of a client that did not offer this subprotocol. */
export function wrongProtocol(offered: readonly string[]): Refused {
  const versions = offered.filter((name) => name.startsWith('rexi.'));
  if (versions.length > 0)
    return refused('version', `This node speaks ${subprotocol}; the client offered ${versions.join(', ')}.`);
  return refused(
    'subprotocol',
    `This node only speaks the subprotocol ${subprotocol}; the client offered "${offered.join(', ')}".`,
  );
}

const explanations: Readonly<Record<StaleNonce | Flaw | CertificateFlaw, string>> = {
  uncertified: 'No certificate was shown; this node requires one from its own authority (tls: ca, cert, key).',
  issuer: 'The certificate comes from another authority; use one from the authority that this node trusts.',
  expired: 'The certificate is not valid today; renew it, or correct a clock.',
  pin: 'The key of the certificate is not pinned on this node; pin it, or use a pinned one.',
  'certified-role': 'The certificate is for another role.',
  'certified-id': 'The certificate belongs to someone else.',
  foreign: 'The nonce is from another listener; was this node restarted, or do several listeners share the address?',
  old: 'The nonce has expired; request a new one and answer sooner.',
  replayed: 'The nonce was already used; every link needs a new one.',
  busy: 'Too many links were opened within the last seconds; try again later.',
  proof: 'The proof does not match; probably the cluster secrets differ, or a proxy terminates TLS.',
  incarnation: 'The key does not belong to the claimed incarnation.',
  signature: 'The signature was not made with this key.',
};

/** The refusal of an invalid nonce, certificate or evidence. */
export function refusedFor(flaw: StaleNonce | Flaw | CertificateFlaw, more = ''): Refused {
  return refused(flaw, `${explanations[flaw]} ${more}`.trim());
}

/** The verdict in the form that the client reads. */
export function answerOf(verdict: Verdict): HandshakeAnswer {
  const { headers } = verdict;
  return {
    status: verdict.kind === 'accepted' ? 101 : verdict.status,
    challenge: headers['WWW-Authenticate'],
    refused: headers[refusedHeader],
    sentence: headers[sentenceHeader],
    proof: headers['Rexi-Proof'],
    build: headers[buildHeader],
    protocol: headers['Sec-WebSocket-Protocol'],
  };
}
