import type { Entropy } from '@muster/base';
import type { ObjectAsk } from '@muster/store';
import { atService, formatObjectKey, ObjectService, ObjectTable, parseObjectKey, StoreError } from '@muster/store';
import type { ClusterNode } from './node.ts';

const owner = { job: 0, session: 'service' };

/**
 * Holds the values of `cluster.put`, and serves them to nodes. They stay in this process, so they outlive any node, and
 * reach nodes that nobody can dial.
 */
export class ServiceObjects {
  readonly #table: ObjectTable;
  /** The nodes that have asked for an object in their current session. */
  readonly #readers: Map<ClusterNode, ObjectService> = new Map();
  readonly #forget: (node: ClusterNode, key: string) => Promise<unknown>;

  /** `forget` asks a node to free its copy. */
  constructor(entropy: Entropy, forget: (node: ClusterNode, key: string) => Promise<unknown>) {
    this.#table = new ObjectTable({ incarnation: Buffer.from(entropy.bytes(8)).toString('hex'), entropy });
    this.#forget = forget;
  }

  /** Keeps a copy of the bytes, which may be the caller's own, and returns their key. @throws StoreError `full` */
  put(bytes: Uint8Array): string {
    const id = this.#table.put(owner, new Uint8Array(bytes));
    return formatObjectKey({ ...atService, incarnation: this.#table.incarnation, id, size: bytes.length });
  }

  async get(key: string): Promise<Uint8Array> {
    const found = this.#table.read(parseObjectKey(key));
    if (found.is === 'here') return found.bytes;
    throw new StoreError(found.is, {
      key,
      ...(found.is === 'lost' && { detail: 'another cluster handle has put it' }),
    });
  }

  async exists(key: string): Promise<boolean> {
    return this.#table.find(parseObjectKey(key)).is === 'here';
  }

  async drop(key: string): Promise<boolean> {
    if (this.#table.drop(parseObjectKey(key), owner.session) !== 'dropped') return false;
    // A node that does not answer frees its copy with the session.
    await Promise.allSettled(Array.from(this.#readers.keys(), (node) => this.#forget(node, key)));
    return true;
  }

  /** @throws ProtocolError */
  serve(node: ClusterNode, message: ObjectAsk): void {
    const service =
      this.#readers.get(node) ?? new ObjectService({ table: this.#table, send: (answer) => node.session.send(answer) });
    this.#readers.set(node, service);
    service.receive(message);
  }

  /** The session with the node has ended. */
  over(node: ClusterNode): void {
    this.#readers.delete(node);
  }
}
