// Turns the target of a request (a shard, node, key, list of values or nothing) into its parts, each with the nodes
// that may run it, best first.
import { badOptions, type ClusterError } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { placeOf, rendezvous, storedPart, onlyBytes, withAttachments, withConversion } from '@muster/rexi';
import { handOver, takeBack } from '@muster/store';
import type { AllOptions, CallOptions, Preference, ScatterOptions } from '../contract/options.ts';
import type { Range } from '../cover/filling.ts';
import { overlap } from '../cover/filling.ts';
import type { ClusterNode } from '../session/node.ts';
import type { KnownNodes } from './candidates.ts';
import { Candidates, maxCandidates } from './candidates.ts';
import type { Ring } from './ring.ts';
import { overlaps, shardAt } from './ring.ts';
import type { Shard, ShardMap } from './shard-map.ts';
import { NodeRanking } from './node-ranking.ts';

/** One part of a request: its replicas, and how the job is told about it. */
export interface PartSpec {
  /** It is a message for which a running one may wait, so it may go to a draining node. */
  readonly joins?: true;
  readonly shard: number | string | undefined;
  /** Packed; empty: none. */
  readonly value: Uint8Array;
  /** Names of the nodes with a replica, best first. */
  readonly nodes: readonly string[];
  /**
   * The hashes that the part holds, if parts may overlap. Then each hash is answered for once, instead of each part. Absent: parts do
   * not overlap.
   */
  readonly range?: Range;
  /** The preferences by which load alone has placed it. Absent: it is bound to `nodes`. */
  readonly prefer?: readonly Preference[] | undefined;
  /** Any node can do the work, and an error of the job would be the same at all of them. */
  readonly anywhere?: boolean;
  /**
   * Finds the actor's node after the previous one has refused the message and released the actor. Undefined: the same node. Absent:
   * the target does not move.
   */
  readonly follow?: (error: ClusterError) => Promise<string | undefined>;
  /** Where to learn that the shard has moved. Absent: the part has no shard, or is meant for one replica. */
  readonly maps?: MapSource | undefined;
  /** The map that `nodes` are from. */
  readonly map?: ShardMap;
}

/** The shard maps that nodes have stored. */
export interface MapSource {
  /** Whether there is reason to ask nodes for one. */
  readonly isFollowing: boolean;
  /** The newest that is known. */
  readonly map: ShardMap | undefined;
  /** Asks the nodes for a newer one, and follows from now on. Never rejects. */
  refresh(): Promise<void>;
}

const none = new Uint8Array();

/** Maximum number of keys whose nodes are cached. */
const maxKeys = 4_096;

/** The target of a request, and its preferred nodes. */
type Target = Pick<CallOptions, 'shard' | 'node' | 'key' | 'prefer'>;

/** Decides which nodes a request goes to: by shard, by name, by key or by load. */
export class Placement {
  readonly map: ShardMap;
  /** The nodes of each shard, and the packed value that jobs get for it. */
  readonly #shards: ReadonlyMap<number | string, Pick<PartSpec, 'nodes' | 'value'>>;
  readonly #nodes: () => KnownNodes;
  readonly #candidates: Candidates = new Candidates();
  readonly #codec: ValueCodec;
  readonly #ring: Ring | undefined;
  /** Whether shards of the ring overlap. */
  readonly #overlap: boolean;
  readonly #maps: MapSource | undefined;
  #turn = 0;
  /** Cached nodes by key, for this version of the node list. */
  readonly #keys: Map<string, readonly string[]> = new Map();
  #keysVersion = 0;

  /** @throws ClusterError `not_serializable` for a range that cannot be sent. */
  constructor(map: ShardMap, codec: ValueCodec, nodes: () => KnownNodes, maps?: MapSource) {
    this.#maps = maps;
    this.map = map;
    this.#ring = map.hash === undefined ? undefined : (map as Ring);
    this.#overlap = this.#ring !== undefined && overlaps(this.#ring);
    const isStored = maps?.map === map;
    const pack = ({ id, range }: Shard): Uint8Array =>
      codec.pack(isStored ? storedPart(id, range) : { id, range }, `shard ${id}`);
    this.#shards = new Map(map.shards.map((shard) => [shard.id, { nodes: shard.nodes, value: pack(shard) }]));
    this.#nodes = nodes;
    this.#codec = codec;
  }

  /** Places a single call: at a replica of a shard, at a named node, or at the least loaded node. */
  single(target: Target): PartSpec {
    const { shard, node, key, prefer = [] } = target;
    const { all } = this.#nodes();
    const only = all.length === 1 && (shard ?? node ?? key) === undefined ? all[0] : undefined;
    if (only !== undefined) return { shard: undefined, value: none, prefer, nodes: [only.name] };
    return this.#one(target, () => this.#candidates.pick(this.#nodes(), prefer, this.#turn), this.#candidateTurn());
  }

  /** In a large cluster, the candidates already take turns. In a small one, all nodes are compared. */
  #candidateTurn(): 0 | undefined {
    return this.#nodes().all.length > maxCandidates ? 0 : undefined;
  }

  #one({ shard, node, key, prefer = [] }: Target, some: () => readonly ClusterNode[], turn?: number): PartSpec {
    if (node !== undefined) return { shard: undefined, value: none, nodes: [node] };
    const ranking = this.#ranking(prefer);
    if (shard !== undefined) return this.#ofShard(shard, ranking);
    if (key !== undefined) return this.#ofKey(key, ranking);
    return {
      shard: undefined,
      value: none,
      prefer,
      nodes: ranking.best(
        some().map(({ name }) => name),
        turn,
      ),
    };
  }

  /** In a large cluster, a part that may run anywhere has only a few candidates. This adds one of each release. */
  onAllReleases(parts: readonly PartSpec[]): PartSpec[] {
    const up = this.#nodes().all.filter(({ state }) => state === 'up');
    const more = [...new Map(up.map(({ release, name }) => [release, name])).values()];
    return parts.map((part) => (part.prefer ? { ...part, nodes: [...new Set([...part.nodes, ...more])] } : part));
  }

  /** Places a call once per replica, or at the `max` best replicas. */
  replicas(target: Target, max: number = Infinity): PartSpec[] {
    const part = max <= maxCandidates ? this.single(target) : this.#one(target, () => this.#nodes().all);
    return part.nodes.slice(0, max).map((node) => ({ ...part, nodes: [node], maps: undefined, prefer: undefined }));
  }

  /**
   * Places a scatter: one part per value, or per shard or node of `over`.
   * @throws ClusterError `bad_options`; `not_serializable` for a value that cannot be sent.
   */
  of({ over, parts, prefer }: Pick<AllOptions, 'over' | 'parts' | 'prefer'>): PartSpec[] {
    return parts === undefined ? this.over(over, prefer) : this.#perValue(parts, prefer);
  }

  /** Each part goes to the node that would finish it first, after the parts before it. */
  #perValue(parts: readonly unknown[], prefer: readonly Preference[] = []): PartSpec[] {
    const ranking = this.#ranking(prefer);
    return this.#packed(parts).map((value, i) => {
      const names = this.#candidates.pick(this.#nodes(), prefer, this.#turn + i).map(({ name }) => name);
      return { shard: i, value, nodes: ranking.planned(names, this.#candidateTurn()), anywhere: true, prefer };
    });
  }

  #packed(parts: readonly unknown[]): Uint8Array[] {
    const values: Uint8Array[] = [];
    try {
      for (const [i, part] of parts.entries())
        values.push(
          handOver(() =>
            withConversion(true, () => withAttachments(onlyBytes, () => this.#codec.pack({ part }, `parts[${i}]`))),
          ),
        );
      return values;
    } catch (error) {
      for (const value of values) takeBack(value);
      throw error;
    }
  }

  over(over: ScatterOptions<never>['over'], prefer?: readonly Preference[]): PartSpec[] {
    if (over === 'nodes' || (over === undefined && this.#shards.size === 0)) {
      // A node that was removed from the list may still run old jobs, but gets no new ones.
      const members = this.#nodes().all.filter(({ isRetired }) => !isRetired);
      return members.map(({ name }) => ({ shard: name, value: none, nodes: [name] }));
    }
    const ids = over === undefined || over === 'shards' ? [...this.#shards.keys()] : over;
    if (ids.length === 0 && over === 'shards') {
      throw badOptions(
        "There is no shard map to scatter over; pass `shards` to connect, or scatter with over: 'nodes'.",
      );
    }
    if (!ascends(ids) && new Set(ids).size < ids.length) {
      const twice = ids.find((id, i) => ids.indexOf(id) !== i);
      throw badOptions(`over names shard ${twice} twice.`);
    }
    if (this.#overlap && ids.length === this.#shards.size) return this.overlapping(prefer);
    this.#checkApart(ids);
    const ranking = this.#ranking(prefer);
    return ids.map((id) => this.#ofShard(id, ranking));
  }

  /** All shards with their ranges. Some of them will answer, so that each hash is covered once. */
  overlapping(prefer?: readonly Preference[]): PartSpec[] {
    if (this.#shards.size === 0) throw badOptions('There is no shard map to cover; pass `shards` to connect.');
    const ranking = this.#ranking(prefer);
    return [...this.#shards.keys()].map((id, i) => {
      const range = this.#ring?.shards[i]?.range ?? ([i, i] as const);
      return { range, ...this.#ofShard(id, ranking) };
    });
  }

  #checkApart(ids: readonly (number | string)[]): void {
    const some = this.#overlap ? (this.#ring?.shards ?? []).filter(({ id }) => ids.includes(id)) : [];
    const [one, other] = some.flatMap((shard, i) =>
      some.slice(i + 1).flatMap((next) => (overlap(shard.range, next.range) ? [shard.id, next.id] : [])),
    );
    if (one === undefined) return;
    const text = `over names the shards ${one} and ${other}, which hold the same keys; their rows would be returned twice.`;
    throw badOptions(text);
  }

  /** The replicas of the key's shard. Without shards: all nodes, ordered by rendezvous hashing. */
  #ofKey(key: string | Uint8Array, ranking: NodeRanking): PartSpec {
    if (this.#ring !== undefined) return this.#ofShard(shardAt(this.#ring, placeOf(key)).id, ranking);
    if (this.#shards.size > 0)
      throw badOptions(
        'The shard map is not a ring, so keys have no shard; name the shard, or pass connect a map that ring() made.',
      );
    return { shard: undefined, value: none, nodes: this.#nodesOfKey(key) };
  }

  /** The replicas of a shard, best first. The parts of this request count as load. */
  #ofShard(id: number | string, ranking: NodeRanking): PartSpec {
    const shard = this.#shards.get(id);
    if (shard === undefined) throw badOptions(`Unknown shard ${id} in the shard map.`, { shard: id });
    return { shard: id, value: shard.value, nodes: ranking.planned(shard.nodes), maps: this.#maps, map: this.map };
  }

  /** The nodes for a key by rendezvous hashing, which has to compare all nodes, so the result is cached. */
  #nodesOfKey(key: string | Uint8Array): readonly string[] {
    const { all, version } = this.#nodes();
    const isSmall = all.length <= maxCandidates;
    if (isSmall || typeof key !== 'string') return rendezvousOf(all, key);
    if (version !== this.#keysVersion || this.#keys.size >= maxKeys) this.#keys.clear();
    this.#keysVersion = version;
    const known = this.#keys.get(key) ?? rendezvousOf(all, key);
    this.#keys.set(key, known);
    return known;
  }

  #ranking(prefer: readonly Preference[] = []): NodeRanking {
    this.#turn += 1;
    return new NodeRanking(this.#nodes(), prefer, this.#turn);
  }
}

/** Ascending numbers are all different, which takes less time to see than with a Set. */
function ascends(ids: readonly (number | string)[]): boolean {
  return ids.every((id, i) => typeof id === 'number' && (i === 0 || id > (ids[i - 1] as number)));
}

function rendezvousOf(nodes: readonly ClusterNode[], key: string | Uint8Array): readonly string[] {
  const names = nodes.map(({ name }) => name);
  return rendezvous(names, key).slice(0, maxCandidates);
}
