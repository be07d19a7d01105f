// Allocates read buffers in a way that avoids two slow paths, one of processors and one of the C library.

/** In bytes. Also aligns the memory to the lines of a processor's cache. */
const offset = 48;
/** In bytes. Smaller buffers are part of V8's heap. */
const separator = 100;

/**
 * Allocates large memory into which the kernel copies what it reads from files and sockets.
 *
 * Such memory begins 16 bytes after the start of a memory page, and what the kernel reads often begins at the start of
 * one. Some processors (AMD's Zen 3 and Zen 4) copy three to ten times slower if the target is up to 31 bytes further into
 * its page than the source.
 *
 * After each garbage collection, the C library returns free memory at the end of its heap to the kernel, which then has to
 * clear the same pages again for the next buffers. That can take four times as long as reading. A small allocation after
 * the large one prevents it in most cases.
 */
export function readMemory(size: number): Buffer {
  const memory = Buffer.allocUnsafeSlow(size + offset).subarray(offset);
  Buffer.allocUnsafeSlow(separator);
  return memory;
}
