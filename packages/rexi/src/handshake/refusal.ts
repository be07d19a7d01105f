// The reasons for which a listener refuses a handshake, and the error that the dialling side makes of them.
import { ClusterError, type ErrorCode } from '@muster/base';

/** Reasons for refusing a link (`Rexi-Refused`), with their HTTP status. */
export const refusals = {
  /** The client offered no subprotocol. */
  subprotocol: 400,
  /** The client offered only other versions of the subprotocol, or it is older than 0.6. */
  version: 426,
  /** With TLS: the certificate is missing, from another authority, not valid now, or not pinned. */
  uncertified: 403,
  issuer: 403,
  expired: 403,
  pin: 403,
  /** With TLS: the certificate does not name the claimed role or id. */
  'certified-role': 403,
  'certified-id': 403,
  /** The request comes from a browser's page. */
  origin: 403,
  /** The dialled name does not belong to this listener. */
  authority: 403,
  /** The `Authorization` header is invalid. */
  malformed: 400,
  /** The nonce is from another listener, expired, or already used. */
  foreign: 401,
  old: 401,
  replayed: 401,
  /** Too many links were opened while a nonce is valid. */
  busy: 503,
  /** The listener does not accept this role. */
  role: 403,
  /** The proof does not match: the secret or the transcript differs. */
  proof: 403,
  /** The key does not belong to the claimed incarnation. */
  incarnation: 403,
  /** The signature does not match the key. */
  signature: 403,
} as const;

export type Reason = keyof typeof refusals;

/** The two headers of a refusal: the reason for programs, and a sentence for people. */
export const refusedHeader = 'Rexi-Refused';
export const sentenceHeader = 'Rexi-Reason';

/** Maximum length of a sentence in characters, for both sides. */
const sentenceLength = 400;

/** Makes a text safe for headers and log lines, whatever it quotes. */
export function sentence(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]/g, '?').slice(0, sentenceLength);
}

/** Builds the error that a dialler throws when the listener refuses its handshake. `reason` and `text` come from the listener. */
export function refusalError(address: string, reason: string, text: string): ClusterError {
  const said = sentence(text) || `the reason was "${sentence(reason)}"`;
  return new ClusterError(codeOf(reason), `${address} refused the link: ${said}`, { detail: sentence(reason) });
}

function codeOf(reason: string): ErrorCode {
  if (reason === 'version') return 'version_mismatch';
  return reason === 'busy' ? 'unreachable' : 'unauthorized';
}
