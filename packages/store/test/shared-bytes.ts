import type { SharedMemory } from '../src/server/ring.ts';

/** Reads and writes an array as if processes shared it. `room`: bytes that the machine has left for it. */
export function accessTo(all: Uint8Array, room: number = all.length): Pick<SharedMemory, 'read' | 'write'> {
  const each = (parts: readonly Uint8Array[], start: number, work: (part: Uint8Array, at: number) => void): boolean => {
    let at = start;
    for (const part of parts) {
      if (at + part.length > room) return false;
      work(part, at);
      at += part.length;
    }
    return true;
  };
  return {
    write: (parts, start) => each(parts, start, (part, at) => all.set(part, at)),
    read: (parts, start) => each(parts, start, (part, at) => part.set(all.subarray(at, at + part.length))),
  };
}
