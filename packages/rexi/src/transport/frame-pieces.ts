// Lays out outgoing frames for a unix socket in as few writes as possible: small ones are copied together, large ones
// are passed without a copy.
import { frontBytes, writeFront } from './plain-frame.ts';

/** Frames of up to this size are copied behind each other, because a copy is cheaper than another piece. */
const small = 16_384;
const memoryBytes = 65_536;

/** All sockets are written from this memory, since the kernel usually has everything when a write returns. */
let memory = Buffer.allocUnsafeSlow(memoryBytes);

/**
 * Returns frames with their headers, in few pieces. They are valid until the next call, or for longer after `keepPieces`.
 * `isBehind`: other frames are queued before them, so that they get memory of their own, and no more than they need.
 */
export function piecesOf(frames: readonly (readonly Uint8Array[])[], isBehind: boolean): Uint8Array[] {
  let size = 0;
  for (const parts of frames) size += frontBytes + copiedOf(sizeOf(parts));
  const bytes = isBehind || size > memoryBytes ? Buffer.allocUnsafeSlow(size) : memory;
  const pieces: Uint8Array[] = [];
  let [start, end] = [0, 0];
  for (const parts of frames) {
    const length = sizeOf(parts);
    writeFront(bytes, end, length);
    end += frontBytes;
    if (copiedOf(length) === length) {
      for (const part of parts) {
        bytes.set(part, end);
        end += part.length;
      }
    } else {
      pieces.push(bytes.subarray(start, end), ...parts);
      start = end;
    }
  }
  if (end > start) pieces.push(bytes.subarray(start, end));
  return pieces;
}

/** The kernel has not accepted all pieces yet, so the next ones get other memory. */
export function keepPieces(): void {
  memory = Buffer.allocUnsafeSlow(memoryBytes);
}

export function sizeOf(parts: readonly Uint8Array[]): number {
  let size = 0;
  for (const part of parts) size += part.length;
  return size;
}

/** How much of a frame of this size is copied: all or nothing. */
function copiedOf(size: number): number {
  return size <= small ? size : 0;
}
