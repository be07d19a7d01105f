// A message that waits in the outbox, and the function that cuts its next piece into a frame.
import type { FlowItem } from './fair-queue.ts';
import { firstPiece, lastPiece } from './frame.ts';
import type { PieceWriter } from './piece-writer.ts';

/** A message that is being split into frames. */
export interface QueuedMessage extends FlowItem<QueuedMessage> {
  parts: readonly Uint8Array[];
  /** The memory to release when the peer has read it: its payload in `largeMemory`, or its copy if it was borrowed. */
  readonly memory: Uint8Array | undefined;
  sent: number;
  readonly atHandOver: (() => readonly Uint8Array[]) | undefined;
  readonly whenSent: (() => void) | undefined;
  /** The lane of its other pieces, once it is being sent in pieces. */
  lane: number | undefined;
}

/** Moves as much of a message into the frame as fits. Returns the number of bytes. */
export function cut(message: QueuedMessage, room: number, frame: PieceWriter): number {
  if (message.sent === 0 && message.atHandOver !== undefined) message.parts = checkSize(message, message.atHandOver());
  const { parts, size, sent } = message;
  const length = Math.min(size - sent, room);
  frame.begin((sent === 0 ? firstPiece : 0) | (sent + length === size ? lastPiece : 0), length);
  for (const part of length === size ? parts : slice(parts, sent, length)) frame.add(part);
  message.sent += length;
  return length;
}

function checkSize({ size }: QueuedMessage, parts: readonly Uint8Array[]): readonly Uint8Array[] {
  if (sizeOf(parts) !== size)
    throw new TypeError(`A message of ${size} bytes has ${sizeOf(parts)} bytes when it is sent.`);
  return parts;
}

/** Returns `length` bytes of the parts from `start`, without copying. */
function slice(parts: readonly Uint8Array[], start: number, length: number): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  let skip = start;
  let left = length;
  for (const part of parts) {
    if (left === 0) break;
    if (skip < part.length) {
      const piece = skip === 0 && part.length <= left ? part : part.subarray(skip, skip + left);
      pieces.push(piece);
      left -= piece.length;
    }
    skip = Math.max(0, skip - part.length);
  }
  return pieces;
}

export function sizeOf(parts: readonly Uint8Array[]): number {
  let size = 0;
  for (const part of parts) size += part.length;
  return size;
}
