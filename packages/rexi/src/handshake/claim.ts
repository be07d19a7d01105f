// Writes and reads the handshake's three headers: the listener's challenge, the client's claim and the listener's
// proof.
import type { Identity, Role } from '../seams.ts';
import { proofBytes, signatureBytes, type Evidence } from './evidence.ts';
import { readBytes, readParams, readText, writeBytes, writeParams, writeText } from './header.ts';
import { isId, keyBytes } from './identity.ts';
import { nonceBytes, type Transcript } from './transcript.ts';

/** The listener's identity and nonce: `WWW-Authenticate`. */
export type Challenge = Pick<Transcript, 'serverId' | 'serverIncarnation' | 'serverNonce'>;

/** The content of the handshake's `Authorization` header: the client's identity and its proof. */
export interface Claim {
  readonly about: Transcript;
  readonly shown: Evidence;
}

/** All roles, including `worker`. */
export const everyRole: readonly Role[] = ['coordinator', 'guardian', 'peer', 'worker', 'operator', 'observer'];

const incarnation = /^[0-9a-f]{16}$/;

export function writeChallenge({ serverId, serverIncarnation, serverNonce }: Challenge): string {
  return writeParams({ id: writeText(serverId), incarnation: serverIncarnation, nonce: writeBytes(serverNonce) });
}

/** Reads a challenge. Undefined: the header is invalid. */
export function readChallenge(header: string): Challenge | undefined {
  const params = readParams(header);
  const serverNonce = readBytes(params?.get('nonce'), nonceBytes);
  const serverId = readText(params?.get('id'));
  const serverIncarnation = params?.get('incarnation');
  if (!serverNonce || !serverId || !isId(serverId) || !serverIncarnation || !incarnation.test(serverIncarnation))
    return undefined;
  return { serverId, serverIncarnation, serverNonce };
}

/** Writes the claim. The names of the server are left out, because both sides know them. */
export function writeClaim({ about, shown }: Claim): string {
  return writeParams({
    role: about.role,
    id: writeText(about.clientId),
    incarnation: about.clientIncarnation,
    nonce: writeBytes(about.serverNonce),
    'client-nonce': writeBytes(about.clientNonce),
    authority: about.authority,
    ...evidenceParams(shown),
  });
}

/** Reads a claim to `server` over a connection with this `binding`. Undefined: the header is invalid. */
export function readClaim(header: string, server: Identity, binding: Uint8Array): Claim | undefined {
  const params = readParams(header);
  const about = params && readTranscript(params, server, binding);
  const shown = params && readEvidenceParams(params);
  return about && shown && { about, shown };
}

function readTranscript(
  params: ReadonlyMap<string, string>,
  server: Identity,
  binding: Uint8Array,
): Transcript | undefined {
  const role = everyRole.find((known) => known === params.get('role'));
  const serverNonce = readBytes(params.get('nonce'), nonceBytes);
  const clientNonce = readBytes(params.get('client-nonce'), nonceBytes);
  const clientId = readText(params.get('id'));
  const clientIncarnation = params.get('incarnation');
  const authority = params.get('authority');
  if (!role || !serverNonce || !clientNonce || !clientId || !isId(clientId) || !authority) return undefined;
  if (!clientIncarnation || !incarnation.test(clientIncarnation)) return undefined;
  const names = { serverId: server.id, serverIncarnation: server.incarnation };
  return { role, serverNonce, clientNonce, clientId, clientIncarnation, ...names, authority, binding };
}

/** The server's evidence: `Rexi-Proof`. */
export function writeEvidence(shown: Evidence): string {
  return writeParams(evidenceParams(shown));
}

/** Reads evidence. Undefined: a part is missing or has the wrong length. */
export function readEvidence(header: string): Evidence | undefined {
  const params = readParams(header);
  return params && readEvidenceParams(params);
}

function evidenceParams({ key, signature, proof }: Evidence): Record<string, string> {
  return { key: writeBytes(key), signature: writeBytes(signature), proof: writeBytes(proof) };
}

function readEvidenceParams(params: ReadonlyMap<string, string>): Evidence | undefined {
  const key = readBytes(params.get('key'), keyBytes);
  const signature = readBytes(params.get('signature'), signatureBytes);
  const proof = readBytes(params.get('proof'), proofBytes);
  return key && signature && proof && { key, signature, proof };
}
