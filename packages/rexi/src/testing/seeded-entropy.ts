import { createHash, sign, verify } from 'node:crypto';
import { privateKey, publicKey, publicKeyOf } from '../handshake/identity.ts';
import type { Entropy, Keys } from '../seams.ts';

const blockBytes = 32;
const mostKeys = 1_000;

/** Keeps what `read` has made of a key. OpenSSL takes longer to read one than a test takes for the rest of a handshake. */
function remembering<T>(read: (key: Uint8Array) => T): (key: Uint8Array) => T {
  const known: Map<string, T> = new Map();
  return (key) => {
    const name = Buffer.from(key).toString('latin1');
    if (known.size >= mostKeys) known.clear();
    if (!known.has(name)) known.set(name, read(key));
    return known.get(name) as T;
  };
}

const signers = remembering(privateKey);
const verifiers = remembering(publicKey);
const publicKeys = remembering((seed) => publicKeyOf(signers(seed)));
const keys: Keys = {
  publicKey: (seed) => Buffer.from(publicKeys(seed)),
  sign: (seed, bytes) => sign(null, bytes, signers(seed)),
  verify: (key, bytes, signature) => verify(null, bytes, verifiers(key), signature),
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
