// Hashes keys for placement: onto the hash ring of shards, and to nodes by rendezvous hashing.
import { badOptions, shown } from '@muster/base';
import { createHash } from 'node:crypto';

/** Number of hashes on a ring: 0 to 2^32 - 1. */
export const ringSize: number = 2 ** 32;

/**
 * The hash of a key on the ring: the first 32 bits, big-endian, of the SHA-256 of its UTF-8 bytes. It is easy to
 * compute in any language, and clients cannot easily choose keys that all fall into one shard.
 * @throws ClusterError `bad_options` for another type of key
 */
export function placeOf(key: string | Uint8Array): number {
  if (typeof key !== 'string' && !ArrayBuffer.isView(key))
    throw badOptions(`A key must be a string or bytes; got ${shown(key)}. For a number, pass String(key).`);
  return digestOf(key).readUInt32BE(0);
}

/**
 * The rendezvous score of a node for a key: the first 48 bits of the SHA-256 of the node's name, a NUL and the key. The
 * highest score wins.
 */
export function scoreOf(node: string, key: string | Uint8Array): number {
  return digestOf(node, '\0', key).readUIntBE(0, 6);
}

/** Rendezvous hashing: returns the names, best first. When a node joins or leaves, only its own keys move. */
export function rendezvous(names: readonly string[], key: string | Uint8Array): string[] {
  const scores = new Map(names.map((name) => [name, scoreOf(name, key)]));
  const score = (name: string): number => scores.get(name) ?? 0;
  return [...names].sort((a, b) => score(b) - score(a) || Number(a > b) - Number(a < b));
}

function digestOf(...parts: readonly (string | Uint8Array)[]): Buffer {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  return hash.digest();
}
