// Caches the latest row batches sent between two copies of a service, so that a publication to many subscribers crosses
// the relay once.

/**
 * The number of cached batches. One is not enough: the subscribers of an actor get a publication one after the other,
 * but the publications of several actors interleave.
 */
const slots = 8;
/** The size of the largest cached batch. A publication has at most 1 MiB. */
const maxBytes = 2 ** 21;

/**
 * The latest row batches that one node has sent to another. Both nodes keep them, so that an equal batch can be sent as
 * its slot number.
 */
export class SentBatchCache {
  readonly #kept: Buffer[] = [];
  #count = 0;

  find(bytes: Uint8Array): number | undefined {
    const slot = this.#kept.findIndex((kept) => kept.equals(bytes));
    return slot < 0 ? undefined : slot;
  }

  /** Stores the bytes and returns their slot, by default the oldest one. Undefined: they are too large. */
  keep(bytes: Uint8Array, slot: number = this.#count % slots): number | undefined {
    if (bytes.length > maxBytes) return undefined;
    this.#count += 1;
    this.#kept[slot] = Buffer.from(bytes);
    return slot;
  }

  /** Returns a copy, since a reader may change the bytes. */
  copyOf(slot: number = -1): Buffer | undefined {
    const kept = this.#kept[slot];
    return kept && Buffer.from(kept);
  }
}
