// A deterministic `Entropy` for tests and simulations, with cached Ed25519 keys and signatures for speed.
import { createHash, sign, verify } from 'node:crypto';
import { privateKey, publicKey, publicKeyOf } from '../handshake/identity.ts';
import type { Entropy, Keys } from '../seams.ts';

const blockBytes = 32;
const maxKeys = 1_000;

/** Memoises `read`. OpenSSL takes longer to parse a key than a test takes for the rest of a handshake. */
function remembering<T>(read: (key: Uint8Array) => T): (key: Uint8Array) => T {
  const known: Map<string, T> = new Map();
  return (key) => {
    const name = Buffer.from(key).toString('latin1');
    if (known.size >= maxKeys) known.clear();
    if (!known.has(name)) known.set(name, read(key));
    return known.get(name) as T;
  };
}

const signers = remembering(privateKey);
const verifiers = remembering(publicKey);
const publicKeys = remembering((seed) => publicKeyOf(signers(seed)));

const textOf = (...parts: readonly Uint8Array[]): string =>
  parts.map((part) => Buffer.from(part).toString('base64')).join();

/** The latest signatures, by public key and signed bytes. Tests with the same seed repeat them, and each is verified in this process. */
const signatures: Map<string, Uint8Array> = new Map();

const keys: Keys = {
  publicKey: (seed) => Buffer.from(publicKeys(seed)),
  sign(seed, bytes) {
    const name = textOf(publicKeys(seed), bytes);
    const signature = signatures.get(name) ?? sign(null, bytes, signers(seed));
    if (signatures.size >= maxKeys) signatures.clear();
    signatures.set(name, signature);
    return Buffer.from(signature);
  },
  verify(key, bytes, signature) {
    const known = signatures.get(textOf(key, bytes));
    if (known !== undefined && Buffer.compare(known, signature) === 0) return true;
    return verify(null, bytes, verifiers(key), signature);
  },
};

/** Bytes that only depend on `seed`: SHA-256 in counter mode. Only for tests, because they are not secret. */
export function seededEntropy(seed: number | string): Entropy {
  let counter = 0;
  const block = (): Uint8Array => createHash('sha256').update(`${seed}:${counter++}`).digest();
  return {
    keys,
    bytes(count) {
      const bytes = new Uint8Array(count);
      for (let at = 0; at < count; at += blockBytes) bytes.set(block().subarray(0, count - at), at);
      return bytes;
    },
  };
}
