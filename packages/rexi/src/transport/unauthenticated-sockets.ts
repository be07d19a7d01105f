import type { Socket } from 'node:net';
import type { Clock, Timer } from '../seams.ts';

export interface UnauthenticatedSocketsOptions {
  readonly clock: Clock;
  /** Maximum number of sockets. */
  readonly max: number;
  /** Maximum time per socket, in ms. */
  readonly timeout: number;
}

/**
 * Sockets that are not authenticated yet. If there are too many, the oldest one is closed. Honest clients need only
 * milliseconds, so others cannot keep them out by holding sockets open.
 */
export class UnauthenticatedSockets {
  readonly #options: UnauthenticatedSocketsOptions;
  readonly #waiting = new Map<Socket, Timer>();

  constructor(options: UnauthenticatedSocketsOptions) {
    this.#options = options;
  }

  /** Number of waiting sockets. */
  get size(): number {
    return this.#waiting.size;
  }

  /** Adds a socket for a limited time. If it is there already, its time goes on. */
  enter(socket: Socket): void {
    if (this.#waiting.has(socket)) return;
    const [oldest] = this.#waiting.keys();
    if (oldest !== undefined && this.#waiting.size >= this.#options.max) this.#evict(oldest);
    const timer = this.#options.clock.after(this.#options.timeout, () => this.#evict(socket));
    this.#waiting.set(socket, timer);
    socket.once('close', () => this.leave(socket));
  }

  /** The socket is authenticated or gone. */
  leave(socket: Socket): void {
    this.#waiting.get(socket)?.cancel();
    this.#waiting.delete(socket);
  }

  /** Closes all waiting sockets. */
  clear(): void {
    for (const socket of this.#waiting.keys()) this.#evict(socket);
  }

  #evict(socket: Socket): void {
    this.leave(socket);
    socket.destroy();
  }
}
