// Creates the identity of a node or coordinator: an Ed25519 key pair, from whose public key the incarnation is derived.
import { createPrivateKey, createPublicKey, sign, verify, type KeyObject } from 'node:crypto';
import { badOptions } from '@muster/base';
import { incarnationOf } from '../ref.ts';
import type { Entropy, Identity, Keys, Role } from '../seams.ts';

/** Size in bytes of an Ed25519 seed and of a public key. */
export const keyBytes = 32;

/** Maximum length of an id in bytes after percent-encoding. Two ids, keys and proofs must fit into one header. */
export const idBytes = 192;

/** The PKCS#8 prefix of an Ed25519 seed (RFC 8410). */
const pkcs8 = Buffer.from('302e020100300506032b657004220420', 'hex');

/**
 * Creates a new incarnation of node `id`, with the key that proves it on every link.
 * @throws ClusterError `bad_options` for an id that does not fit into a header.
 */
export function newIdentity(role: Role, id: string, entropy: Entropy): Identity {
  if (!isId(id)) {
    throw badOptions(`A node id must have 1 to ${idBytes} bytes of well-formed text; got ${JSON.stringify(id)}.`);
  }
  const seed = entropy.bytes(keyBytes);
  return { role, id, incarnation: incarnationOf(keysOf(entropy).publicKey(seed)), seed };
}

/** Whether `id` is a valid node name. */
export function isId(id: string): boolean {
  if (id.length === 0 || id.length > idBytes) return false;
  try {
    return encodeURIComponent(id).length <= idBytes;
  } catch {
    return false; // Half a surrogate pair has no UTF-8 encoding.
  }
}

/** The private key of a 32-byte seed. */
export function privateKey(seed: Uint8Array): KeyObject {
  return createPrivateKey({ key: Buffer.concat([pkcs8, seed]), format: 'der', type: 'pkcs8' });
}

/** The raw 32 bytes of the public key. */
export function publicKeyOf(key: KeyObject): Uint8Array {
  return Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x as string, 'base64url');
}

/** A public key from its raw 32 bytes. As DER, OpenSSL 3.0 would take eight times as long to read it. */
export function publicKey(raw: Uint8Array): KeyObject {
  const x = Buffer.from(raw).toString('base64url');
  return createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' });
}

/** Cached private keys, by seed. Parsing a private key takes ten times as long as signing with it. */
const signers: WeakMap<Uint8Array, KeyObject> = new WeakMap();

function signerOf(seed: Uint8Array): KeyObject {
  const key = signers.get(seed) ?? privateKey(seed);
  signers.set(seed, key);
  return key;
}

const ed25519: Keys = {
  publicKey: (seed) => publicKeyOf(signerOf(seed)),
  sign: (seed, bytes) => sign(null, bytes, signerOf(seed)),
  verify: (key, bytes, signature) => verify(null, bytes, publicKey(key), signature),
};

/** The key functions of an `Entropy`. */
export function keysOf({ keys = ed25519 }: Partial<Pick<Entropy, 'keys'>>): Keys {
  return keys;
}
