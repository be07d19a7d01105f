import { createCipheriv, type CipherGCM } from 'node:crypto';
import { crc32 } from 'node:zlib';

/** Objects from this size in bytes on have a GMAC, which processors compute several times as fast as a CRC. */
const large = 65_536;
/** The GMAC is only a checksum, so its key is fixed and public. */
const [key, iv] = [Buffer.alloc(16), Buffer.alloc(12)];

/** Length and checksum of an object, for backends that may lose a part of it unnoticed. Takes the object in pieces. */
export class Checksum {
  #length = 0;
  #crc = 0;
  readonly #gmac: CipherGCM | undefined;

  /** @param length of the object when it was stored */
  constructor(length: number) {
    if (length >= large) this.#gmac = createCipheriv('aes-128-gcm', key, iv);
  }

  readonly add = (piece: Uint8Array): void => {
    this.#length += piece.length;
    if (this.#gmac) this.#gmac.setAAD(piece);
    else this.#crc = crc32(piece, this.#crc);
  };

  /** Returns length and checksum, such as `1000-5f3a09c2`. Call it once, at the end. */
  end(): string {
    this.#gmac?.final();
    const sum = this.#gmac ? this.#gmac.getAuthTag().toString('hex', 0, 8) : this.#crc.toString(16);
    return `${this.#length}-${sum}`;
  }
}
