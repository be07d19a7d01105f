import type { Socket } from 'node:net';
import { connect, createServer } from 'node:net';
import { readMemory } from '@muster/base';
import { os, type HeldName } from '@muster/base/os';
import { spoil, systemEntropy } from '@muster/rexi';

/** Two connected sockets. */
export interface SocketPair {
  /** The agent's own end. */
  readonly near: Socket;
  /** For the executor, which inherits it. */
  readonly far: Socket;
  /** Gets what arrives at the near end, and must copy what it keeps. It must not throw. */
  take: (bytes: Buffer) => void;
}

const tokenSize = 16;

function newToken(): Buffer {
  return Buffer.from(systemEntropy.bytes(tokenSize));
}

/**
 * Connects sockets within this process. The pipes that Node makes for child processes allocate 64 KiB for each read, and the garbage
 * collections for that cost as much as handing on the rows. Only a socket that connects can read into memory of ours.
 */
export class SocketPairs {
  readonly #name: string = `muster-${newToken().toString('hex')}`;
  /** For all sockets, since each chunk is handled before the next one is read. */
  readonly #memory: Buffer = readMemory(262_144);
  readonly #listening: Promise<HeldName>;
  /** By the token with which each one begins, because any process of this machine could connect. */
  readonly #expected: Map<string, (far: Socket) => void> = new Map();

  constructor() {
    const server = createServer((far) => this.#accept(far)).unref();
    server.on('error', () => undefined); // A connection that cannot be accepted fails, not the process.
    this.#listening = os.sockets.listen(server, this.#name);
    this.#listening.catch(() => undefined); // `open` reports it.
  }

  async open(): Promise<SocketPair> {
    await this.#listening;
    const token = newToken();
    const key = token.toString('hex');
    const callback = (size: number): boolean => {
      const chunk = this.#memory.subarray(0, size);
      pair?.take(chunk);
      spoil(chunk);
      return true;
    };
    const [path] = os.sockets.pathsOf(this.#name);
    const near = connect({ path, onread: { buffer: this.#memory, callback } });
    let pair: SocketPair | undefined;
    try {
      const far = await new Promise<Socket>((resolve, reject) => {
        this.#expected.set(key, resolve);
        near.once('error', reject).once('connect', () => near.write(token));
      });
      return (pair = { near, far, take: () => undefined });
    } catch (error) {
      near.destroy();
      throw error;
    } finally {
      this.#expected.delete(key);
    }
  }

  close(): void {
    this.#listening.then((held) => held.close()).catch(() => undefined);
  }

  #accept(far: Socket): void {
    far.on('error', () => undefined);
    far.once('readable', () => {
      const token = far.read(tokenSize) as Buffer | null;
      const accept = this.#expected.get(token?.toString('hex') ?? '');
      if (accept === undefined) far.destroy();
      else accept(far);
    });
  }
}
