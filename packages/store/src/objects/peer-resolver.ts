import type { Clock, Timer } from '@muster/base';
import { ByteCache } from '../byte-cache.ts';
import type { CallOptions } from '../connector.ts';
import { StoreError, type StoreErrorContext } from '../errors.ts';
import { ObjectClient, type TransferOptions } from './object-client.ts';
import { parseObjectKey, type ObjectKey } from './object-key.ts';
import type { ObjectPort } from './object-port.ts';
import type { ObjectTable } from './object-table.ts';
import { bounded, SingleFlight } from '../single-flight.ts';

export interface PeerResolverOptions extends TransferOptions {
  readonly clock: Clock;
  /** The ID and objects of this node. Absent if it holds none, like a coordinator. */
  readonly local?: { readonly node: string; readonly table: ObjectTable };
  /** Opens a link to `node` for object messages. The node must prove its name. Has its own timeout. */
  dial(address: string, node: string): Promise<ObjectPort>;
  /** Size of the node's cache for objects of other nodes in bytes. Default: 64 MiB; 0: none. */
  readonly cacheBytes?: number;
  /** Time after which an unused link is closed, in ms. Default: 30 s. */
  readonly idle?: number;
  /** Maximum number of links. If all are in use, a call that needs another one fails with `full`. Default: 256. */
  readonly links?: number;
}

/** An open or opening link to a node, with its users. */
interface PeerLink {
  readonly client: Promise<ObjectClient>;
  users: number;
  idle: Timer | undefined;
}

/**
 * Finds the bytes of any key in the cluster: in its own table, in the cache, or at the node in the key. Links are kept
 * while they are used. Errors are not remembered, so the next call dials again.
 */
export class PeerResolver {
  readonly #options: PeerResolverOptions;
  readonly #clock: Clock;
  readonly #cache: ByteCache;
  readonly #gets: SingleFlight<Uint8Array>;
  /**
   * By node, incarnation and address, the least recently used first. During a restart, two nodes can have the same
   * name, and keys can be forged, so a link is only used for keys with exactly its address.
   */
  readonly #links = new Map<string, PeerLink>();
  #closed = false;

  constructor(options: PeerResolverOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.#cache = new ByteCache(options.cacheBytes);
    this.#gets = new SingleFlight(options.clock);
  }

  /** Number of open or opening links. */
  get links(): number {
    return this.#links.size;
  }

  /**
   * Returns the bytes of the object, which are shared with the table or the cache and must not be changed.
   * @throws StoreError `missing`, `evicted`, `lost`, `full`, `timeout`, `cancelled`, `bad_key`, `corrupt` or `closed`.
   */
  async get(key: string, options: CallOptions = {}): Promise<Uint8Array> {
    const { parsed, about } = this.#parseKey(key);
    if (this.#isLocal(parsed)) return this.#read(parsed, about);
    const cached = this.#cache.get(key);
    if (cached) return cached;
    return this.#gets.run(key, options, about, (leaving) =>
      this.#use(parsed, about, (client) => client.get(key, leaving)),
    );
  }

  /** Asks the holding node, never the cache. */
  async exists(key: string, options: CallOptions = {}): Promise<boolean> {
    const { parsed, about } = this.#parseKey(key);
    if (this.#isLocal(parsed)) return this.#options.local?.table.find(parsed).is === 'here';
    return bounded(options, { clock: this.#clock, about }, (leaving) =>
      this.#use(parsed, about, (client) => client.exists(key, leaving)),
    );
  }

  /**
   * Drops an object. Returns false if it did not exist. `session` is the owner for objects of this node. For other
   * nodes, the link determines the session, and links between nodes have none.
   * @throws StoreError `foreign`, `lost`, `timeout`, `cancelled`, `bad_key` or `closed`.
   */
  async drop(key: string, session: string | undefined, options: CallOptions = {}): Promise<boolean> {
    const { parsed, about } = this.#parseKey(key);
    if (this.#isLocal(parsed)) return this.#dropHere(parsed, session, about);
    return bounded(options, { clock: this.#clock, about }, (leaving) =>
      this.#use(parsed, about, (client) => client.drop(key, leaving)),
    );
  }

  /** Closes all links. Running calls fail with `closed`. May be called twice. */
  close(): void {
    this.#closed = true;
    this.#cache.clear();
    for (const [name, link] of this.#links) this.#hangUp(name, link);
  }

  #parseKey(key: string): { parsed: ObjectKey; about: StoreErrorContext } {
    const parsed = parseObjectKey(key);
    const about = { key, store: parsed.node };
    if (this.#closed) throw new StoreError('closed', { ...about, detail: 'it was closed' });
    return { parsed, about };
  }

  /** Keys of an earlier incarnation of this node are local too, and the table reports their objects as lost. */
  #isLocal({ node }: ObjectKey): boolean {
    return node === this.#options.local?.node;
  }

  #read(parsed: ObjectKey, about: StoreErrorContext): Uint8Array {
    const found = this.#options.local?.table.read(parsed) ?? { is: 'lost' };
    if (found.is !== 'here') throw new StoreError(found.is, about);
    return found.bytes;
  }

  #dropHere(parsed: ObjectKey, session: string | undefined, about: StoreErrorContext): boolean {
    const end = this.#options.local?.table.drop(parsed, session);
    if (end === 'foreign') throw new StoreError('foreign', about);
    return end === 'dropped';
  }

  async #use<T>(key: ObjectKey, about: StoreErrorContext, work: (client: ObjectClient) => Promise<T>): Promise<T> {
    const name = `${key.node}@${key.incarnation} ${key.address}`;
    const link = this.#links.get(name) ?? this.#dial(name, key, about);
    this.#claim(name, link);
    try {
      return await work(await reached(link, about));
    } finally {
      link.users -= 1;
      if (link.users === 0) this.#closeWhenIdle(name, link);
    }
  }

  #claim(name: string, link: PeerLink): void {
    link.idle?.cancel();
    link.users += 1;
    this.#links.delete(name);
    this.#links.set(name, link);
  }

  #dial(name: string, { address, node }: ObjectKey, about: StoreErrorContext): PeerLink {
    this.#evictIdleLink(about);
    const forget = (): void => this.#forget(name, link);
    const link: PeerLink = { client: this.#connect(address, node, forget), users: 0, idle: undefined };
    this.#links.set(name, link);
    link.client.catch(forget);
    return link;
  }

  async #connect(address: string, node: string, ended: () => void): Promise<ObjectClient> {
    const port = await this.#options.dial(address, node);
    return new ObjectClient(port, { ...this.#options, cache: this.#cache, ended });
  }

  #closeWhenIdle(name: string, link: PeerLink): void {
    if (this.#links.get(name) !== link) return;
    link.idle = this.#clock.after(this.#options.idle ?? 30_000, () => this.#hangUp(name, link));
  }

  #hangUp(name: string, link: PeerLink): void {
    link.idle?.cancel();
    this.#forget(name, link);
    // If dialling failed, the callers have the error.
    link.client.then(
      (client) => client.close(),
      () => {},
    );
  }

  #forget(name: string, link: PeerLink): void {
    link.idle?.cancel();
    if (this.#links.get(name) === link) this.#links.delete(name);
  }

  #evictIdleLink(about: StoreErrorContext): void {
    const { links = 256 } = this.#options;
    if (this.#links.size < links) return;
    const unused = [...this.#links].find(([, link]) => link.users === 0);
    if (unused === undefined)
      throw new StoreError('full', { ...about, detail: `all ${links} links to nodes are in use` });
    this.#hangUp(...unused);
  }
}

/** Each waiting caller gets an error with its own key. */
async function reached(link: PeerLink, about: StoreErrorContext): Promise<ObjectClient> {
  try {
    return await link.client;
  } catch (cause) {
    throw new StoreError('lost', { ...about, detail: 'the node cannot be reached at the address of the key', cause });
  }
}
