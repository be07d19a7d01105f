import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { Sink } from '../wire/outbox.ts';

/** Larger writes often find the socket full, and the error for that costs more than a stream. In bytes. */
const maxDirect = 16_384;

/**
 * Writes small messages straight to the descriptor of a socket. The socket's stream gets only the rest.
 *
 * With the stream alone, 10 to 20 % fewer tiny jobs end per second, in noisy runs
 * (`npm run bench -- ordinary --only tiny/start`).
 */
export class DirectSink implements Sink {
  readonly #socket: Socket;
  readonly #descriptor: number;

  constructor(socket: Socket, descriptor: number) {
    this.#socket = socket;
    this.#descriptor = descriptor;
  }

  cork(): void {
    this.#socket.cork();
  }

  uncork(): void {
    this.#socket.uncork();
  }

  write(bytes: Uint8Array, done: (error?: Error | null) => void): boolean {
    const written = bytes.length <= maxDirect && this.#isIdle() ? this.#writeNow(bytes) : 0;
    if (written < bytes.length) return this.#socket.write(written === 0 ? bytes : bytes.subarray(written), done);
    done();
    return true;
  }

  /** Nothing may overtake what the stream holds, and the descriptor of a destroyed socket may be another file's. */
  #isIdle(): boolean {
    const { writableLength, writableCorked, destroyed } = this.#socket;
    return writableLength === 0 && writableCorked === 0 && !destroyed;
  }

  #writeNow(bytes: Uint8Array): number {
    try {
      return writeSync(this.#descriptor, bytes, 0, bytes.length);
    } catch {
      return 0; // The stream waits until the socket accepts more, or reports the error.
    }
  }
}
