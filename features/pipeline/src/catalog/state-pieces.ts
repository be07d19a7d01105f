// Serves the large answers of a pipeline's catalog in pieces that fit into a message, from one copy per reader.

import { BatchError } from '../errors.ts';
import type { StatePiece } from './ops.ts';

/** Bytes in one message. */
const pieceBytes = 4 * 1024 * 1024;
/** Up to this many readers, size is not limited. With more, the oldest are evicted until the total fits `maxBytes`. */
const fewReaders = 4;
const maxBytes = 256 * 1024 * 1024;
/** An answer is dropped after this many ms without a read, since its reader may have died. */
const silentMs = 60_000;

/** Serves answers that may be larger than a message in pieces. Each stays as it was when its first piece was asked for. */
export class StatePieces {
  readonly #unread: Map<number | undefined, { readonly all: Uint8Array; readonly at: number }> = new Map();

  /** @throws BatchError `expired` if the reader began in an earlier activation, or was evicted */
  read(
    { from = 0, key }: { from?: number | undefined; key?: number | undefined },
    now: number,
    pack: () => Uint8Array,
  ): StatePiece {
    const all = from === 0 ? pack() : this.#unread.get(key)?.all;
    if (all === undefined)
      throw new BatchError('expired', 'the catalog has restarted, or too many read large answers at once');
    const end = Math.min(all.length, from + pieceBytes);
    if (end === all.length) this.#unread.delete(key);
    else this.#unread.set(key, { all, at: now });
    let bytes = [...this.#unread.values()].reduce((sum, each) => sum + each.all.length, 0);
    for (const [reader, { all: own, at }] of this.#unread)
      if (now - at > silentMs || (this.#unread.size > fewReaders && bytes > maxBytes)) {
        this.#unread.delete(reader);
        bytes -= own.length;
      }
    return { piece: all.subarray(from, end), size: all.length };
  }
}
