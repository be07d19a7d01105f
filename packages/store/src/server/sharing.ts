import { nobodyLeaves } from '../single-flight.ts';
import type { ServerPort } from './calls.ts';
import { ringsOf, type Rings, type SharedMemory } from './ring.ts';

/*
 * Sets up shared memory between an object server and a client. Until then, or if that fails, the socket carries all.
 *
 *     client                                        server
 *       memory ---------------------------------->    makes it
 *       <-------------------------- {pid, descriptor …}
 *       share ----------------------------------->    from now on, both use it for large data
 *
 * Over the socket alone, a put of 1 MB or more takes 1.6 to 2 times as long (`npm run bench -- store --only server/put`).
 */

/** Where another process finds the shared memory. */
export interface MemoryOffer {
  readonly pid: number;
  readonly descriptor: number;
  /** Identifies the file for the kernel. */
  readonly device: number;
  readonly inode: number;
  readonly size: number;
}

/** Creates and opens shared memory. Returns undefined if that is not possible. */
export interface MemorySharing {
  /** Creates memory for another process. */
  make(): { readonly memory: SharedMemory; readonly offer: MemoryOffer } | undefined;
  /** Opens the memory of another process. */
  open(offer: MemoryOffer): SharedMemory | undefined;
}

/** The server's side for one connection. */
export class ServerMemory {
  readonly #sharing: MemorySharing;
  readonly #begin: (rings: Rings) => void;
  #memory: SharedMemory | undefined;

  constructor(sharing: MemorySharing, begin: (rings: Rings) => void) {
    this.#sharing = sharing;
    this.#begin = begin;
  }

  /** How the client finds it, as JSON. */
  offer(): Uint8Array | undefined {
    const made = this.#memory ? undefined : this.#sharing.make();
    if (made === undefined) return undefined;
    this.#memory = made.memory;
    return Buffer.from(JSON.stringify(made.offer));
  }

  /** The client has opened it. */
  share(): void {
    if (this.#memory) this.#begin(ringsOf(this.#memory).server);
  }

  close(): void {
    this.#memory?.close();
    this.#memory = undefined;
  }
}

/** The client's side for one connection. It requests the memory at once. */
export class ClientMemory {
  #memory: SharedMemory | undefined;
  #isOver = false;

  constructor(sharing: MemorySharing, port: ServerPort, begin: (rings: Rings) => void) {
    this.#ask(sharing, port, begin).catch(() => {}); // The connection has ended.
  }

  close(): void {
    this.#isOver = true;
    this.#memory?.close();
  }

  async #ask(sharing: MemorySharing, port: ServerPort, begin: (rings: Rings) => void): Promise<void> {
    const offer = (await port.ask({ op: 'memory' }, nobodyLeaves)) as Uint8Array;
    if (offer.length === 0 || this.#isOver) return;
    this.#memory = sharing.open(JSON.parse(Buffer.from(offer).toString()) as MemoryOffer);
    if (this.#memory === undefined) return;
    const shared = port.ask({ op: 'share' }, nobodyLeaves);
    begin(ringsOf(this.#memory).client);
    await shared;
  }
}
