import type { ValueCodec } from '@muster/rexi';

/** Larger arguments are not kept, in bytes. */
const maxKept = 256;

/**
 * Decodes the arguments of jobs. In the agent, the parts of a scatter come one after the other with the very same bytes. Each needs arguments
 * of its own, and a flat object is copied faster than it is decoded.
 */
export class PartArgs {
  readonly #codec: Pick<ValueCodec, 'unpack' | 'unpackPlain'>;
  #bytes: Uint8Array | undefined;
  /** What they stand for, once they have come twice. No job gets this object itself. Null: it is no flat object. */
  #flat: object | null | undefined;

  constructor(codec: Pick<ValueCodec, 'unpack' | 'unpackPlain'>) {
    this.#codec = codec;
  }

  /** The bytes must never change. @throws ProtocolError `badValue` */
  of(bytes: Uint8Array): unknown {
    if (bytes !== this.#bytes) {
      this.#bytes = bytes.length <= maxKept ? bytes : undefined;
      this.#flat = undefined;
    } else if (this.#flat === undefined) {
      const value = this.#codec.unpackPlain(bytes);
      this.#flat = isFlat(value) ? value : null;
    }
    return this.#flat ? { ...this.#flat } : this.#codec.unpack(bytes);
  }
}

function isFlat(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return false;
  return Object.values(value).every((field) => typeof field !== 'object' || field === null);
}
