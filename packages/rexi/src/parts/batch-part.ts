import { HEADER } from '../value/wire.ts';

/*
 * The marker and the reply types of a batch of `map`. A batch is one cast of a function that runs it for several items
 * (PROTOCOL.md, section 4.9). Its arguments are the list of the packed items, and its part is one constant, so that a
 * node can recognise it without decoding what a peer has sent.
 */

/** The packed text "batch". */
export const batchPart: Uint8Array = Uint8Array.of(HEADER, 0xa5, 0x62, 0x61, 0x74, 0x63, 0x68);

export function isBatchPart(packed: Uint8Array): boolean {
  return packed.length === batchPart.length && batchPart.every((byte, at) => packed[at] === byte);
}

/** How one item of a batch has failed: as in an `exit`, with the job that ran it. */
export interface ItemExit {
  readonly code: string;
  readonly detail: string;
  readonly message: string;
  readonly error: Uint8Array;
  readonly node: string;
  readonly ref: string;
}

/** The packed value or the failure of the first items of a batch, at least one. The others have not run. */
export type BatchReply = readonly (Uint8Array | ItemExit)[];
