import { BatchError } from '../errors.ts';
import type { StatePiece } from './ops.ts';

/** Bytes in one message. */
const pieceBytes = 4 * 1024 * 1024;
/** A reader that has died never asks for the rest. */
const mostReaders = 4;

/** Answers that may be larger than a message, as they were when their first piece was asked for. */
export class StatePieces {
  readonly #unread: Map<number | undefined, Uint8Array> = new Map();

  /** @throws BatchError `expired` if the reader began in an earlier life */
  read({ from = 0, key }: { from?: number | undefined; key?: number | undefined }, pack: () => Uint8Array): StatePiece {
    const all = from === 0 ? pack() : this.#unread.get(key);
    if (all === undefined) throw new BatchError('expired', 'the catalog has restarted while its state was read');
    const end = Math.min(all.length, from + pieceBytes);
    if (end === all.length) this.#unread.delete(key);
    else this.#unread.set(key, all);
    const [oldest] = this.#unread.keys();
    if (this.#unread.size > mostReaders) this.#unread.delete(oldest);
    return { piece: all.subarray(from, end), size: all.length };
  }
}
