import type { Clock } from '@muster/base';
import type { Message } from '@muster/rexi';
import type { CallOptions, PassedPort, Resolver, StoreCodec } from '@muster/store';
import {
  blameAnotherCopy,
  ByteCache,
  channelPort,
  isObjectAsk,
  isServiceKey,
  ObjectClient,
  parseObjectKey,
  StoreError,
} from '@muster/store';
import type { ClusterNode } from './node.ts';
import type { ServiceObjects } from './service-objects.ts';

export interface ClusterObjectsOptions {
  readonly clock: Clock;
  readonly codec: () => StoreCodec;
  /** Other copies of the service have nodes of the same names. */
  readonly hasCopies?: boolean;
  readonly find: (node: string) => ClusterNode | undefined;
  /** Resolves when the node is up. */
  readonly reach: (node: string) => Promise<unknown>;
  /** Keeps the process alive during the work. */
  readonly keepAlive: <T>(work: () => Promise<T>) => Promise<T>;
  readonly isClosed: () => boolean;
  /** Called once, when this service first holds an object or is asked for one. */
  readonly own: () => ServiceObjects;
}

/** The owner of an object. */
type Holder = Pick<ObjectClient, 'get' | 'exists' | 'drop'>;

/** The access to one node's objects, through the session with it. */
interface Access {
  readonly client: ObjectClient;
  readonly port: PassedPort;
}

/**
 * Reads, checks and drops objects by key for a coordinator. It asks the node that holds the object, or this service for
 * the values of `cluster.put`.
 */
export class ClusterObjects implements Resolver {
  readonly #options: ClusterObjectsOptions;
  readonly #cache = new ByteCache();
  readonly #access: Map<ClusterNode, Access> = new Map();
  #own: ServiceObjects | undefined;

  constructor(options: ClusterObjectsOptions) {
    this.#options = options;
  }

  get own(): ServiceObjects {
    return (this.#own ??= this.#options.own());
  }

  /** Frees the objects of this service. */
  close(): void {
    this.#own = undefined;
  }

  async get(key: string, options: CallOptions): Promise<unknown> {
    const bytes = await this.#at(key, (client) => client.get(key, options));
    return this.#options.codec().decode(bytes, false);
  }

  prefetch(key: string, options: CallOptions): void {
    this.#at(key, (client) => client.get(key, options)).catch(() => {}); // The following `get` reports the error.
  }

  async exists(key: string, options: CallOptions): Promise<boolean> {
    return this.#at(key, (client) => client.exists(key, options));
  }

  async drop(key: string, options: CallOptions): Promise<void> {
    await this.#at(key, (client) => client.drop(key, options));
  }

  /** Handles a message about objects. Returns false for other messages. */
  pass(node: ClusterNode, message: Message): boolean {
    if (!isObjectAsk(message)) return this.#access.get(node)?.port.pass(message) ?? false;
    this.own.serve(node, message);
    return true;
  }

  /** The session with the node has ended: open calls fail, and the next call starts anew. */
  over(node: ClusterNode, reason: string): void {
    this.#access.get(node)?.port.over(reason);
    this.#access.delete(node);
    this.#own?.over(node);
  }

  /** Uses the client of the node that has the object. A node that is resting is dialled first. */
  #at<T>(key: string, use: (client: Holder) => Promise<T>): Promise<T> {
    const { find, reach, keepAlive, hasCopies = false } = this.#options;
    return keepAlive(async () => {
      const { node, incarnation } = parseObjectKey(key);
      // If that fails, the state of the node says why.
      if (find(node)?.state === 'resting') await reach(node).catch(() => undefined);
      const ask = async (): Promise<T> => use(this.#client(key, node));
      return hasCopies && find(node)?.incarnation !== incarnation ? ask().catch(blameAnotherCopy) : ask();
    });
  }

  #client(key: string, name: string): Holder {
    const { isClosed, find, clock } = this.#options;
    if (isClosed()) throw new StoreError('closed', { key, store: name, detail: 'the cluster handle was closed' });
    if (isServiceKey(key)) return this.own;
    const node = find(name);
    if (node?.takesMessages !== true) {
      throw new StoreError('lost', {
        key,
        store: name,
        detail: node === undefined ? `the cluster has no node ${name}` : `${name} is ${node.state}`,
      });
    }
    const known = this.#access.get(node);
    if (known !== undefined) return known.client;
    const port = channelPort(node.session, () => undefined);
    const client = new ObjectClient(port, { clock, cache: this.#cache });
    this.#access.set(node, { client, port });
    return client;
  }
}
