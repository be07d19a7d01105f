/**
 * The subscribers of an actor get a publication one after the other, but the publications of several actors interleave.
 */
const slots = 8;
/** A publication has at most 1 MiB. */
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

  /** A reader may change what it gets. */
  copyOf(slot: number = -1): Buffer | undefined {
    const kept = this.#kept[slot];
    return kept && Buffer.from(kept);
  }
}
