import type { Clock, Message } from '@muster/rexi';
import type { CallOptions, PassedPort, Resolver, StoreCodec } from '@muster/store';
import { ByteCache, channelPort, ObjectClient, parseObjectKey, StoreError } from '@muster/store';
import type { ClusterNode } from './node.ts';

/** Keeps the process alive during the work. */
export type KeepAlive = <T>(work: () => Promise<T>) => Promise<T>;

/** The access to one node's objects, through the session with it. */
interface Access {
  readonly client: ObjectClient;
  readonly port: PassedPort;
}

/** Resolves keys to values. It asks the node that holds the object. */
export class ClusterObjects implements Resolver {
  readonly #clock: Clock;
  readonly #cache = new ByteCache();
  readonly #access: Map<ClusterNode, Access> = new Map();
  readonly #find: (node: string) => ClusterNode | undefined;
  readonly #reach: (node: string) => Promise<unknown>;
  readonly #codec: () => StoreCodec;
  readonly #keepAlive: KeepAlive;
  readonly #isClosed: () => boolean;

  constructor(options: {
    clock: Clock;
    codec: () => StoreCodec;
    find: (node: string) => ClusterNode | undefined;
    /** Resolves when the node is up. */
    reach: (node: string) => Promise<unknown>;
    keepAlive: KeepAlive;
    isClosed: () => boolean;
  }) {
    this.#isClosed = options.isClosed;
    this.#keepAlive = options.keepAlive;
    this.#clock = options.clock;
    this.#codec = options.codec;
    this.#find = options.find;
    this.#reach = options.reach;
  }

  async get(key: string, options: CallOptions): Promise<unknown> {
    return this.#codec().decode(
      await this.#keepAlive(() => this.#at(key, (client) => client.get(key, options))),
      false,
    );
  }

  prefetch(key: string, options: CallOptions): void {
    this.#keepAlive(() => this.#at(key, (client) => client.get(key, options))).catch(() => {}); // The following `get` reports the error.
  }

  async exists(key: string, options: CallOptions): Promise<boolean> {
    return this.#keepAlive(() => this.#at(key, (client) => client.exists(key, options)));
  }

  async drop(key: string, options: CallOptions): Promise<void> {
    await this.#keepAlive(() => this.#at(key, (client) => client.drop(key, options)));
  }

  /** Handles a message about objects. Returns false for other messages. */
  pass(node: ClusterNode, message: Message): boolean {
    return this.#access.get(node)?.port.pass(message) ?? false;
  }

  /** The session with the node has ended: open calls fail, and the next call starts anew. */
  over(node: ClusterNode, reason: string): void {
    this.#access.get(node)?.port.over(reason);
    this.#access.delete(node);
  }

  /** Uses the client of the node that has the object. A node that is resting is dialled first. */
  async #at<T>(key: string, use: (client: ObjectClient) => Promise<T>): Promise<T> {
    const { node } = parseObjectKey(key);
    // If that fails, the state of the node says why.
    if (this.#find(node)?.state === 'resting') await this.#reach(node).catch(() => undefined);
    return use(this.#client(key));
  }

  #client(key: string): ObjectClient {
    const { node: name } = parseObjectKey(key);
    if (this.#isClosed()) throw new StoreError('closed', { key, store: name, detail: 'the cluster handle was closed' });
    const node = this.#find(name);
    if (node?.state !== 'up' && node?.state !== 'draining') {
      throw new StoreError('lost', {
        key,
        store: name,
        detail: node === undefined ? `the cluster has no node ${name}` : `${name} is ${node.state}`,
      });
    }
    const known = this.#access.get(node);
    if (known !== undefined) return known.client;
    const port = channelPort(node.session, () => undefined);
    const client = new ObjectClient(port, { clock: this.#clock, cache: this.#cache });
    this.#access.set(node, { client, port });
    return client;
  }
}
