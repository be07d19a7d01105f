// Sends and fetches a child request or its answer in chunks, if it is too large for one message.
import type { ChildAnswer, ChildAsk, ValueCodec } from '@muster/rexi';
import { ClusterError, guard, largeMemory, valueLimits } from '@muster/rexi';

/**
 * Head and body of an `ask` or `answer` as one payload between agent and executor: the length of the head (u32), head,
 * body.
 */
export interface AskFrame {
  readonly head: Uint8Array;
  readonly body: Uint8Array;
}

export function joinAsk({ head, body }: AskFrame): Uint8Array {
  return Buffer.concat([sizeOf(head), head, body]);
}

/** The same in `largeMemory`, for a body in any number of pieces. */
export function joinLarge(head: Uint8Array, body: readonly Uint8Array[]): Uint8Array {
  return largeMemory.concat([sizeOf(head), head, ...body]);
}

function sizeOf(head: Uint8Array): Uint8Array {
  const size = Buffer.allocUnsafe(4);
  size.writeUInt32BE(head.length);
  return size;
}

/** @throws RangeError for invalid bytes */
export function splitAsk(payload: Uint8Array): AskFrame {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
  const end = 4 + bytes.readUInt32BE(0);
  if (end > bytes.length) throw new RangeError(`The head would end at byte ${end} of ${bytes.length}.`);
  return { head: bytes.subarray(4, end), body: bytes.subarray(end) };
}

/** Sends one `ask` and returns its answer. */
type Exchange = (
  ask: ChildAsk,
  body?: Uint8Array,
) => Promise<{ readonly head: ChildAnswer; readonly body: Uint8Array }>;

const pieceBytes = 4 * 2 ** 20;

/** A head of this size fits into a message beside any arguments. */
const smallHead = 32_768;

/** Whether one message can carry it, and the head passes as one value. */
export function fitsWhole({ head, body }: AskFrame): boolean {
  if (head.length + body.length > valueLimits.bytes + smallHead) return false;
  try {
    guard(head, valueLimits);
    return true;
  } catch {
    return false;
  }
}

/** Sends the head of a request ahead of it. */
export async function sendPieces(
  exchange: Exchange,
  request: number,
  head: Uint8Array,
  codec: ValueCodec,
): Promise<void> {
  for (let at = 0; at < head.length; at += pieceBytes)
    await exchange({ do: 'piece', request }, codec.pack(head.subarray(at, at + pieceBytes)));
}

/** Fetches an answer that no message can carry. */
export async function fetchPieces(
  exchange: Exchange,
  request: number,
  { answer, head, body }: Extract<ChildAnswer, { is: 'large' }>,
): Promise<AskFrame> {
  const whole = Buffer.allocUnsafe(head + body);
  for (let at = 0; at < whole.length;) {
    const piece = await exchange({ do: 'fetch', request, answer });
    if (piece.head.is !== 'piece') throw new ClusterError('closed', 'The request is over.');
    whole.set(piece.body, at);
    at += piece.body.length;
  }
  return { head: whole.subarray(0, head), body: whole.subarray(head) };
}
