// Keeps a service's shard map up to date by polling the nodes, which store the newest map after a move. Also packs and
// unpacks the stored form of a map.
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { Clock, Timer } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { StoredMap, ValueCodec } from '@muster/rexi';
import type { MapSource } from '../placement/placement.ts';
import { checkedMapOf } from '../placement/ring.ts';
import type { Shard, ShardMap } from '../placement/shard-map.ts';
import type { ClusterNode } from '../session/node.ts';
import type { Incarnation } from './incarnation.ts';

export interface MapFollowerOptions {
  readonly clock: Clock;
  readonly codec: ValueCodec;
  /** Undefined: there is none now. */
  readonly incarnation: () => Incarnation | undefined;
  readonly ask: (node: ClusterNode, name: string, value: unknown) => Promise<unknown>;
  /** The map that the service uses now, stored or not. */
  readonly used: () => ShardMap;
  /** Switches the service to this map. */
  readonly adopt: (map: ShardMap) => void;
}

/** The answer to the request `shard-map`. */
export interface MapAnswer {
  readonly term: number;
  readonly map: StoredMap | undefined;
}

/** Milliseconds between two polls for a newer map. Each asks one node of the present map, and one of the others. */
export const followInterval = 1_000;
const maxUnpacked = 2 ** 24;

/** The shards that moves have taken out of a plain list. Undefined: it is a ring, or an earlier release has moved it. */
type Former = readonly Shard['id'][] | undefined;

export function packMap(map: ShardMap, codec: ValueCodec, former?: Former): Uint8Array {
  return deflateRawSync(codec.pack({ ...map, ...(former && { former }) }, 'the shard map'));
}

export function unpackMap({ bytes }: StoredMap, codec: ValueCodec): { map: ShardMap; former: Former } {
  const { former, ...map } = codec.unpack(inflateRawSync(bytes, { maxOutputLength: maxUnpacked })) as ShardMap & {
    former: Former;
  };
  return { map: checkedMapOf(map), former };
}

/** The data that is stored with `next`, so that a service can tell a removed shard from a new one. */
export function formerShards(next: ShardMap, before: ReturnType<typeof unpackMap>): Former {
  if (next.hash !== undefined || before.former === undefined) return undefined;
  const kept = new Set(next.shards.map(({ id }) => id));
  return [...before.former, ...before.map.shards.map(({ id }) => id)].filter((id) => !kept.has(id));
}

/**
 * Whether the service's own map is newer than the stored one. Every plain list has version 1, so an extra shard
 * decides, unless a move has taken it out. A ring has all keys whatever its shards.
 */
function isNewer(own: ShardMap, stored: ShardMap, former: Former): boolean {
  if (own.version > stored.version || stored.hash !== undefined) return own.version > stored.version;
  const known = new Set(stored.shards.map(({ id }) => id));
  const further = own.shards.filter(({ id }) => !known.delete(id));
  if (former !== undefined) return further.some(({ id }) => !former.includes(id));
  // Without that record, further shards count as split if a later map has as many others.
  return further.length > (own.version === stored.version ? 0 : known.size);
}

/**
 * Keeps a service's shard map up to date with the newest one that nodes have stored. Only speed depends on it, since
 * nodes refuse requests that an old map sends to the wrong replica.
 */
export class MapFollower implements MapSource {
  /** The stored map that the service has. Undefined: none yet. */
  map: ShardMap | undefined;
  /**
   * Set if the handle stands in for a service, and so cannot know whether the data has shards. It is called before a job makes a request that
   * depends on a map, while there is none. It may throw.
   */
  withoutMap: ((job: string) => void) | undefined;
  readonly #options: MapFollowerOptions;
  #term = 0;
  #timer: Timer | undefined;
  #turn = 0;
  #isClosed = false;
  /** The running poll, and the one that waits for it. */
  #refreshing: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;

  constructor(options: MapFollowerOptions) {
    this.#options = options;
  }

  get isFollowing(): boolean {
    return this.#timer !== undefined;
  }

  /** Looks for a stored map, if the handle stands in for a service and has none yet. Never rejects. */
  first(): Promise<void> | undefined {
    return this.#lacksMap ? this.refresh() : undefined;
  }

  checkFor(job: string): void {
    if (this.#lacksMap) this.withoutMap?.(job);
  }

  get #lacksMap(): boolean {
    return this.withoutMap !== undefined && this.#options.used().shards.length === 0;
  }

  follow(): void {
    if (this.#timer === undefined && !this.#isClosed) this.#poll();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Resolves when a node has a newer map, or none has. A running poll may have begun too early, so callers share the next. */
  refresh(): Promise<void> {
    this.follow();
    return (this.#next ??= this.#refreshing.then(() => {
      this.#next = undefined;
      return (this.#refreshing = this.#firstNews());
    }));
  }

  /** Asks all nodes, and waits for each. @throws ClusterError if none answers */
  async read(): Promise<void> {
    const nodes = await this.nodes();
    const answers = await Promise.allSettled(
      nodes.filter(({ takesMessages }) => takesMessages).map((node) => this.#ask(node)),
    );
    if (answers.some(({ status }) => status === 'fulfilled')) return;
    if (answers[0]?.status === 'rejected') throw answers[0].reason;
    throw new ClusterError('unreachable', 'No node is up that could say which shard map is stored.');
  }

  /** Returns all nodes, after waking those that rest and waiting for first connections. */
  async nodes(): Promise<readonly ClusterNode[]> {
    const incarnation = this.#options.incarnation();
    if (incarnation === undefined) return [];
    for (const node of incarnation.nodes) node.wake();
    const isSettled = ({ state, trouble }: ClusterNode): boolean =>
      (state !== 'dialling' && state !== 'opening') || trouble !== undefined;
    await incarnation.until(() => incarnation.nodes.every(isSettled), incarnation.constants.connect);
    return incarnation.nodes;
  }

  /** Adopts a stored map if it is newer, and returns whether it was. */
  offer(stored: StoredMap | undefined): boolean {
    if (stored === undefined || stored.term <= this.#term) return false;
    const [{ map, former }, used] = [unpackMap(stored, this.#options.codec), this.#options.used()];
    this.#term = stored.term;
    // Nodes refuse the shards that they do not know, so requests fail instead of leaving them out.
    if (used !== this.map && isNewer(used, map, former)) return false;
    this.map = map;
    this.#options.adopt(this.map);
    return true;
  }

  async #firstNews(): Promise<void> {
    const term = this.#term;
    const news = async (node: ClusterNode): Promise<void> => {
      await this.#ask(node);
      if (this.#term === term) throw new Error('no news');
    };
    const among = (nodes: readonly ClusterNode[]): Promise<void> =>
      Promise.any(nodes.filter(({ takesMessages }) => takesMessages).map(news));
    const nodes = this.#options.incarnation()?.nodes ?? [];
    const others = nodes.filter((node) => !node.takesMessages);
    await among(nodes)
      .catch(async () => (await this.nodes(), among(others)))
      .catch(() => undefined);
  }

  async #ask(node: ClusterNode): Promise<void> {
    this.offer(((await this.#options.ask(node, 'shard-map', { after: this.#term })) as MapAnswer).map);
  }

  #poll(): void {
    this.#timer = this.#options.clock.after(followInterval, () => {
      const nodes = this.#options.incarnation()?.nodes.filter(({ takesMessages }) => takesMessages) ?? [];
      // Only the nodes of a move store its map, and they may be few among many.
      const named = new Set(this.#options.used().shards.flatMap((shard) => shard.nodes));
      this.#turn += 1;
      for (const isNamed of [true, false]) {
        const some = nodes.filter(({ name }) => named.has(name) === isNamed);
        const node = some[this.#turn % some.length];
        if (node !== undefined) this.#ask(node).catch(() => undefined); // The next node is asked soon.
      }
      this.#poll();
    });
  }
}
