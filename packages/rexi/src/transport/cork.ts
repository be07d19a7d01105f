import type { Socket } from 'node:net';

/** Saved before a test can replace it. */
const { queueMicrotask } = globalThis;

/**
 * Combines everything that one synchronous run of code sends into one write, right after it. The channel already waits for the
 * end of the tick, and waiting again would cost every message another tick.
 */
export class Cork {
  readonly #socket: Socket;
  #holds = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Call this before a write. */
  hold(): void {
    if (this.#holds) return;
    this.#holds = true;
    this.#socket.cork();
    queueMicrotask(this.release);
  }

  /** Sends waiting data now. Can be called at any time. */
  readonly release = (): void => {
    if (!this.#holds) return;
    this.#holds = false;
    this.#socket.uncork();
  };
}
