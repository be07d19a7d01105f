// Lets an open link survive a rotation of the cluster secret.
import type { Credential, Link, LinkHandler } from '../seams.ts';
import { mac, proofBytes, same } from './evidence.ts';
import type { Keyring } from './keyring.ts';
import type { Side, Transcript } from './transcript.ts';

/** The prefix of a frame with proofs. No other frame begins like this, between nodes or at an object server. */
const mark = Buffer.alloc(8, 0xfe);

/** The handshake of a link, as one side has made it. @internal */
export interface Opening {
  readonly side: Side;
  readonly about: Transcript;
  readonly secret: Credential;
}

/**
 * Keeps a link open during key rotation, for as long as its ends share a secret. Each end sends a proof for every secret that it
 * gets later. The other end keeps these proofs, since it may get the same secret after that.
 */
export class LinkProofs {
  readonly #keyring: Keyring<Credential> | undefined;
  readonly #opening: Opening;
  #theirs: readonly Uint8Array[] = [];
  #stop: (() => void) | undefined;

  constructor(keyring: Keyring<Credential> | undefined, opening: Opening) {
    this.#keyring = keyring;
    this.#opening = opening;
  }

  /** Returns a handler that takes the frames with proofs, and passes all else on. */
  around(link: Link, handler: LinkHandler): LinkHandler {
    const keyring = this.#keyring;
    if (keyring !== undefined && this.#stop === undefined) {
      this.#stop = keyring.watch(() => this.#renew(link, keyring));
      if (keyring.all.length > 1 || !keyring.has(this.#opening.secret))
        queueMicrotask(() => this.#renew(link, keyring));
    }
    return {
      ...(handler.part && { part: handler.part.bind(handler) }),
      drained: () => handler.drained(),
      ended: (end) => (this.#stop?.(), handler.ended(end)),
      frame: (bytes, isBorrowed) => {
        if (bytes[0] !== mark[0] || !mark.equals(bytes.subarray(0, mark.length)))
          return handler.frame(bytes, isBorrowed);
        const proofs = Buffer.from(bytes.subarray(mark.length, mark.length + 2 * proofBytes));
        this.#theirs = [proofs.subarray(0, proofBytes), proofs.subarray(proofBytes)];
      },
    };
  }

  #renew(link: Link, keyring: Keyring<Credential>): void {
    const { side, about, secret } = this.#opening;
    const isShared = (key: Credential): boolean =>
      this.#theirs.some((proof) => same(proof, mac(side === 'client' ? 'server' : 'client', about, key, mark)));
    // Unlike a close, this lets a session go on over another link.
    if (!keyring.has(secret) && !keyring.all.some(isShared)) link.abort('its secret is no longer valid');
    else link.send([mark, ...keyring.all.map((key) => mac(side, about, key, mark))]);
  }
}
