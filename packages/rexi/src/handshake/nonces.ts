// Issues and checks the nonces of a listener's challenges, so that a handshake cannot be replayed.
import { createHmac } from 'node:crypto';
import type { Clock, Entropy } from '../seams.ts';
import { same } from './evidence.ts';
import { nonceBytes } from './transcript.ts';

const stampBytes = 8;
const randomBytes = 8;
const macStart = stampBytes + randomBytes;

/** Why a returned nonce is rejected. */
export type StaleNonce = 'foreign' | 'old' | 'replayed' | 'busy';

export interface NonceOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** How long a nonce is valid, in ms. Default 5000. */
  readonly lifetime?: number | undefined;
  /**
   * Maximum number of remembered used nonces. If that many are younger than `lifetime`, new links are refused. Default
   * 4096.
   */
  readonly max?: number | undefined;
}

/**
 * The nonces of a listener. Issuing one needs no memory: it consists of 8 bytes of time, 8 random bytes, and a MAC of
 * both with a key of this listener. Only nonces with a valid proof are remembered until they expire, so clients without
 * the secret cannot fill the memory.
 */
export class Nonces {
  readonly #clock: Clock;
  readonly #entropy: Entropy;
  readonly #key: Uint8Array;
  readonly #lifetime: number;
  readonly #max: number;
  /** The time of use for each used nonce, oldest first. */
  readonly #used = new Map<string, number>();

  constructor({ clock, entropy, lifetime = 5_000, max = 4_096 }: NonceOptions) {
    this.#clock = clock;
    this.#entropy = entropy;
    this.#key = entropy.bytes(32);
    this.#lifetime = lifetime;
    this.#max = max;
  }

  /** Number of remembered used nonces. */
  get remembered(): number {
    return this.#used.size;
  }

  issue(): Uint8Array {
    const head = Buffer.alloc(macStart);
    head.writeDoubleBE(this.#clock.now());
    head.set(this.#entropy.bytes(randomBytes), stampBytes);
    return Buffer.concat([head, this.#mac(head)]);
  }

  /** Returns what is wrong with a nonce. It changes nothing. */
  flaw(nonce: Uint8Array): StaleNonce | undefined {
    const head = nonce.subarray(0, macStart);
    if (nonce.length !== nonceBytes || !same(nonce.subarray(macStart), this.#mac(head))) return 'foreign';
    if (this.#clock.now() - Buffer.from(head).readDoubleBE() >= this.#lifetime) return 'old';
    this.#forget();
    if (this.#used.has(hex(nonce))) return 'replayed';
    return this.#used.size < this.#max ? undefined : 'busy';
  }

  /** Remembers a nonce that was returned with a valid proof. */
  use(nonce: Uint8Array): void {
    this.#used.set(hex(nonce), this.#clock.now());
  }

  #forget(): void {
    const now = this.#clock.now();
    for (const [nonce, at] of this.#used) {
      if (now - at < this.#lifetime) return;
      this.#used.delete(nonce);
    }
  }

  #mac(head: Uint8Array): Uint8Array {
    return createHmac('sha256', this.#key)
      .update(head)
      .digest()
      .subarray(0, nonceBytes - macStart);
  }
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
