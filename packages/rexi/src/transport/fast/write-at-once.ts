import type { Writable } from 'node:stream';

const nothing = new Uint8Array(0);

/**
 * Writes to a socket, and calls `done` before it returns if the kernel has taken everything. Node would call back in a tick of its own.
 * If the kernel refuses the bytes at once, only the socket reports the error.
 *
 * With `write` alone, calls that are made one at a time take up to 12 % more CPU time:
 * `npm run bench -- call --only call/shared`.
 */
export function writeAtOnce(socket: Writable, bytes: Uint8Array, done: (error?: Error | null) => void): void {
  const isIdle = socket.writable && socket.writableLength === 0 && socket.writableCorked === 0;
  if (!isIdle) return void socket.write(bytes, done);
  socket.write(bytes);
  if (socket.writableLength === 0) done();
  else socket.write(nothing, done); // Its turn comes when the bytes have left.
}
