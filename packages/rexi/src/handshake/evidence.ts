// Creates and checks the cryptographic proofs of a handshake: an HMAC with the cluster secret, and a signature with the
// key of the incarnation.
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Credential, Keys } from '../seams.ts';
import { incarnationOf } from '../ref.ts';
import { keyBytes, keysOf } from './identity.ts';
import { provesAs, roleKey } from './role-key.ts';
import { transcriptBytes, type Side, type Transcript } from './transcript.ts';

/** The evidence of one side: it knows the secret and owns the key of its incarnation. */
export interface Evidence {
  /** Raw Ed25519 public key, 32 bytes. */
  readonly key: Uint8Array;
  /** Ed25519 over the transcript, 64 bytes. */
  readonly signature: Uint8Array;
  /** HMAC-SHA-256 over the transcript with the role's key, 32 bytes. */
  readonly proof: Uint8Array;
}

/** Why the evidence is rejected. The checks run in this order. */
export type Flaw = 'proof' | 'incarnation' | 'signature';

export const signatureBytes = 64;
export const proofBytes = 32;

/** Creates the evidence of `side`, from the cluster secret or the role's key, and the seed of the incarnation. */
export function evidence(
  side: Side,
  about: Transcript,
  secret: Credential,
  seed: Uint8Array,
  keys: Keys = keysOf({}),
): Evidence {
  const bytes = transcriptBytes(side, about);
  return { key: keys.publicKey(seed), signature: keys.sign(seed, bytes), proof: mac(side, about, secret) };
}

/**
 * Returns what is wrong with the evidence of `side`. The shared secret is checked first, so that strangers cannot
 * trigger the signature check, which is a hundred times more expensive.
 */
export function flaw(
  side: Side,
  about: Transcript,
  secret: Credential,
  shown: Evidence,
  keys: Keys = keysOf({}),
): Flaw | undefined {
  const bytes = transcriptBytes(side, about);
  if (!same(shown.proof, mac(side, about, secret))) return 'proof';
  const claimed = side === 'client' ? about.clientIncarnation : about.serverIncarnation;
  if (shown.key.length !== keyBytes || !same(Buffer.from(claimed), Buffer.from(incarnationOf(shown.key))))
    return 'incarnation';
  return keys.verify(shown.key, bytes, shown.signature) ? undefined : 'signature';
}

/** The proof of the transcript, or of what comes `before` it and belongs to this handshake. */
export function mac(side: Side, about: Transcript, secret: Credential, ...before: Uint8Array[]): Uint8Array {
  const bytes = Buffer.concat([...before, transcriptBytes(side, about)]);
  const key = roleKey(secret, provesAs(side, about.role));
  return createHmac('sha256', key).update(bytes).digest();
}

/** Compares two values in constant time. */
export function same(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && timingSafeEqual(one, other);
}
