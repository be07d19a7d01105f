// A hash table that gives each group key a dense index, and the key hash that also assigns groups to shuffle buckets.
import type { KeyId } from './keys.ts';

/** The most slots that a lookup probes before it falls back to a Map. */
const maxProbes = 32;

const bits = new Float64Array(1);
const halves = new Uint32Array(bits.buffer);
const long = new BigUint64Array(bits.buffer);

/** As `Number(BigInt.asUintN(52, id))`, which makes another bigint. */
function lowBitsOf(id: bigint): number {
  long[0] = id;
  return ((halves[1] as number) & 0xf_ff_ff) * 2 ** 32 + (halves[0] as number);
}

/** The signed 32-bit hash of a key. It is a part of the protocol: nodes that disagreed would return a group twice. */
export function hashOfId(id: KeyId): number {
  let hash = 0x81_1c_9d_c5 | 0;
  if (typeof id === 'string') {
    for (let at = 0; at < id.length; at += 1) hash = Math.imul(hash ^ id.charCodeAt(at), 0x01_00_01_93);
  } else {
    bits[0] = typeof id === 'number' ? id + 0 : lowBitsOf(id); // -0 + 0 is 0.
    hash = Math.imul(halves[0] as number, 0x9e_37_79_b1) ^ (halves[1] as number);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85_eb_ca_6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2_b2_ae_35);
  return hash ^ (hash >>> 16);
}

/**
 * Numbers keys in the order in which they first come. A Map reads other keys on its way and when it grows, and so mostly waits for memory.
 * This table reads only their hashes, which the shuffle needs anyway.
 *
 * With a Map, one or two million groups take 15 to 50 % more CPU time. `npm run bench -- queries --only queries/groups`
 * runs this load with ten million.
 */
export class KeyIndex {
  readonly hashes: number[] = [];
  readonly #ids: KeyId[] = [];
  /** The number of a key plus 1, or 0. */
  #slots: Int32Array = new Int32Array(16);
  /** The keys that found no slot. Without it, keys that were chosen for equal hashes would take quadratic time. */
  readonly #crowded: Map<KeyId, number> = new Map();

  /** A new key gets the next number. */
  numberOf(id: KeyId): number {
    const hash = hashOfId(id);
    const next = this.#ids.length;
    const number = this.#place(id, hash, next);
    if (number !== next) return number;
    this.#ids.push(id);
    if (2 * this.hashes.push(hash) > this.#slots.length) this.#grow();
    return number;
  }

  #place(id: KeyId, hash: number, next: number): number {
    const slots = this.#slots;
    // The high bits, since all keys of a bucket have the same low ones.
    const first = hash >>> Math.clz32(slots.length - 1);
    for (let probe = 0; probe < maxProbes; probe += 1) {
      const slot = (first + probe) & (slots.length - 1);
      const number = (slots[slot] as number) - 1;
      if (number < 0) return (slots[slot] = next + 1) - 1;
      if (this.hashes[number] === hash && this.#ids[number] === id) return number;
    }
    if (!this.#crowded.has(id)) this.#crowded.set(id, next);
    return this.#crowded.get(id) as number;
  }

  #grow(): void {
    this.#slots = new Int32Array(4 * this.#slots.length);
    this.#crowded.clear();
    this.hashes.forEach((hash, number) => this.#place(this.#ids[number] as KeyId, hash, number));
  }
}
