// Creates the connected socket pairs over which the agent talks to its executors.

import { readSync } from 'node:fs';
import { createServer, Socket } from 'node:net';
import { readMemory } from '@muster/base';
import { os, type HeldName } from '@muster/base/os';
import { spoil, systemEntropy } from '@muster/rexi';

/** Two connected sockets. */
export interface SocketPair {
  /** The agent's own end. */
  readonly near: Socket;
  /** For the executor, which inherits it. */
  readonly far: Socket;
  /** Gets the bytes that arrive at the near end, and must copy what it keeps. It must not throw. */
  take: (bytes: Buffer) => void;
  /** Passes all that has arrived to `take` now, even if the socket is paused. False: some of it may be missing. */
  readonly drain: () => boolean;
}

/**
 * A socket that reads its remaining bytes before it is destroyed. Node would drop them when a write fails, but the last
 * messages of an executor say which jobs have begun.
 */
class DrainingSocket extends Socket {
  receive: (bytes: Buffer) => void = () => undefined;
  #wasDrained = false;

  drain(): boolean {
    const { fd } = (this as { readonly _handle?: { readonly fd?: number } | null })._handle ?? {};
    if (fd === undefined) return this.#wasDrained;
    const memory = Buffer.allocUnsafeSlow(65_536);
    try {
      for (let reads = 0; reads < maxDrainReads; reads += 1) {
        const size = readSync(fd, memory);
        if (size === 0) return true;
        this.receive(memory.subarray(0, size));
      }
      return false;
    } catch (error) {
      return ['EAGAIN', 'ECONNRESET'].includes((error as NodeJS.ErrnoException).code ?? '');
    }
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#wasDrained = this.drain();
    super._destroy(error, done);
  }
}

/** The most reads of one `drain`: enough to empty a socket, but an endless writer cannot block the agent. */
const maxDrainReads = 64;

const tokenSize = 16;

function newToken(): Buffer {
  return Buffer.from(systemEntropy.bytes(tokenSize));
}

/**
 * Connects sockets within this process. The pipes that Node makes for child processes allocate 64 KiB for each read,
 * which causes garbage collections. Only a socket that connects can read into reused memory.
 *
 * With pipes, 29 % fewer rows of 10 KB arrive per second: `npm run bench -- rows --only rows/10KB/1node`. A pipe also
 * has no `drain`.
 */
export class SocketPairs {
  readonly #name: string = `muster-${newToken().toString('hex')}`;
  /** For all sockets, since each chunk is handled before the next one is read. */
  readonly #memory: Buffer = readMemory(262_144);
  readonly #listening: Promise<HeldName>;
  /**
   * The expected connections, by the token that each sends first, because any process of this machine could connect.
   */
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
      spoil(chunk); // Test builds overwrite it, to catch a reader that has kept no copy.
      return true;
    };
    const path = os.sockets.pathOf(this.#name);
    const options = { readable: true, onread: { buffer: this.#memory, callback } };
    const near = new DrainingSocket(options).connect({ path });
    near.receive = (bytes) => pair?.take(bytes);
    let pair: SocketPair | undefined;
    try {
      const far = await new Promise<Socket>((resolve, reject) => {
        this.#expected.set(key, resolve);
        near.once('error', reject).once('connect', () => near.write(token));
      });
      return (pair = { near, far, take: () => undefined, drain: () => near.drain() });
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
