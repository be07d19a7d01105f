import type { OnReadOpts, Socket } from 'node:net';
import { spoil } from '#chance';
import { readMemory } from '@muster/base';

/** All sockets read into this memory, since each chunk is handled before the next one is read. */
const memory = readMemory(262_144);

/** Receives data in memory that is used again after the call. */
type Take = (chunk: Buffer) => void;

/**
 * Reads a socket that this process has opened into reused memory. Node would allocate 64 KiB for each read, which
 * causes garbage collections. At first the data goes through the stream, for the handshake.
 *
 * With Node's own reads and `ws`, 14 % fewer rows of 10 KB arrive per second:
 * `npm run bench -- rows --only rows/10KB/1node`.
 */
export class SocketReads {
  #socket: Socket | undefined;
  #begin: (() => Take | undefined) | undefined;
  #take: Take | undefined;

  /** The option with which the socket has to be opened. */
  readonly onread: OnReadOpts = {
    buffer: memory,
    callback: (size) => {
      const chunk = memory.subarray(0, size);
      if (this.#take === undefined && this.#socket?.readableLength === 0) this.#take = this.#begin?.();
      if (this.#take === undefined) return this.push(chunk);
      this.#take(chunk);
      spoil(chunk);
      return true;
    },
  };

  /** The socket that was opened with the option. */
  of(socket: Socket): Socket {
    return (this.#socket = socket);
  }

  /** `begin` is asked before each read that finds the stream empty. Once it returns a function, that gets all data. */
  divert(begin: () => Take | undefined): void {
    this.#begin = begin;
  }

  /** Passes data on to the readers of the stream. Returns whether they want more. */
  push(chunk: Buffer): boolean {
    return this.#socket?.push(Buffer.from(chunk)) ?? false;
  }
}
