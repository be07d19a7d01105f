import { inflateRawSync } from 'node:zlib';
import { ClusterError } from '@muster/base';
import type { Holdings, ShardCommand, ShardPart, StoredMap } from '@muster/rexi';
import { mayBeStoredPart, replicasKey, shardKey, shardPartOf, ValueCodec } from '@muster/rexi';
import type { HoldingsStore } from './holdings-file.ts';
import { holdingsAfter, noHoldings } from './holdings.ts';

/** The sender of a command. */
export interface Mover {
  readonly incarnation: string;
  readonly term: number;
  /** Whether the session in which it gave the command still lasts. */
  readonly isThere: () => boolean;
}

interface RunningJob {
  readonly part: Uint8Array;
  readonly writes?: boolean | 'commutative' | undefined;
}

const inMemory: HoldingsStore = { found: undefined, write: async () => undefined };

/**
 * Tracks which replicas of shards a node holds, and applies the commands of shard movers. The node itself refuses jobs
 * for a replica that is not whole, so no answer depends on how old the map of a service is. It follows one mover at a
 * time, and never an earlier one again.
 */
export class Replicas {
  readonly #store: HoldingsStore;
  readonly #running: () => RunningJob[];
  /** Whether the jobs module declares a job that writes. */
  readonly #hasWriters: () => boolean;
  #holdings: Holdings;
  #held: ReadonlySet<string> | undefined;
  /** Undefined: the last mover has finished, or the node has started since. */
  #mover: Mover | undefined;
  #replicated: ReadonlyMap<string, string> | undefined;
  #lastCommand: Promise<unknown> = Promise.resolve();

  constructor(running: () => RunningJob[], store: HoldingsStore = inMemory, hasWriters: () => boolean = () => false) {
    this.#hasWriters = hasWriters;
    this.#store = store;
    this.#running = running;
    this.#holdings = store.found ?? noHoldings;
    this.#held = this.#holdings.held && new Set(this.#holdings.held);
  }

  get holdings(): Holdings {
    return this.#holdings;
  }

  /** Why no job may begin for this packed part. Undefined: one may. */
  refusal(packed: Uint8Array, writes: RunningJob['writes'] = false): string | undefined {
    if (writes && this.isFrozen(packed))
      return 'The job writes, and its shard is moving; it has not begun. Try again after the move. If that was interrupted, call moveShards again.';
    const part = this.#held !== undefined || mayBeStoredPart(packed) ? shardPartOf(packed) : undefined;
    if (writes && part !== undefined && this.#missesReplica(part))
      return `The job writes, and would not reach the replicas that shard ${part.key} has in the stored shard map; it has not begun.`;
    if (part === undefined || this.#allows(part)) return undefined;
    if (part.term) return 'Another call of moveShards has taken over.';
    return `The node has no whole replica of shard ${part.key}: it has moved, was lost, or is not in the stored shard map.`;
  }

  /**
   * Carries out commands one after the other. Answers `readers` with a number, and the others with the holdings once
   * they are durable.
   * Undefined: it is another mover's turn.
   * @throws ClusterError `unavailable` if the holdings cannot be written
   */
  obey(order: ShardCommand, mover: Mover): Promise<Holdings | number | undefined> {
    const answer = this.#lastCommand.then(() => this.#obey(order, mover));
    this.#lastCommand = answer.catch(() => undefined);
    return answer;
  }

  async #obey(order: ShardCommand, mover: Mover): Promise<Holdings | number | undefined> {
    const isOther = this.#mover !== undefined && this.#mover.incarnation !== mover.incarnation && this.#mover.isThere();
    const { term } = this.#holdings;
    if (isOther || (order.do === 'claim' ? mover.term <= term : mover.term !== term)) return undefined;
    if (order.do === 'readers') return this.#readers();
    if (order.do !== 'release') await this.#write(holdingsAfter(this.#holdings, order, mover.term));
    this.#mover = order.do === 'release' ? undefined : mover;
    const guardsWrites = order.do === 'claim' && (this.#hasWriters() || Boolean(this.#holdings.frozen?.length));
    return guardsWrites ? { ...this.#holdings, guardsWrites } : this.#holdings;
  }

  /**
   * Whether a writing job must wait for a move. A job without a shard may write to any shard; the mover's jobs are
   * exempt.
   */
  isFrozen(packed: Uint8Array): boolean {
    const { frozen } = this.#holdings;
    if (frozen === undefined || frozen.length === 0) return false;
    const part = shardPartOf(packed);
    return part === undefined || (!part.term && frozen.includes(part.key));
  }

  async #write(next: Holdings): Promise<void> {
    await this.#store.write(next).catch((cause: unknown) => {
      throw new ClusterError('unavailable', `The node cannot record its shards: ${String(cause)}`, { cause });
    });
    if (next.map !== this.#holdings.map) this.#replicated = undefined;
    this.#holdings = next;
    this.#held = next.held && new Set(next.held);
  }

  /**
   * Counts the running jobs that would be refused now: readers of retired replicas, writers of frozen ones, and jobs of
   * earlier movers.
   */
  #readers(): number {
    return this.#running().filter(({ part, writes }) => this.refusal(part, writes) !== undefined).length;
  }

  #missesReplica({ key, term, replicas }: ShardPart): boolean {
    const { map } = this.#holdings;
    return !term && map !== undefined && (this.#replicated ??= replicatedIn(map)).get(key) !== replicas;
  }

  /** Ordinary jobs may use only whole replicas. Only jobs of the current mover may use the others. */
  #allows({ key, term }: ShardPart): boolean {
    const isHeld = this.#held?.has(key) === true;
    return !term ? isHeld : term === this.#holdings.term && !isHeld;
  }
}

/** The `replicasKey` of each shard that has several replicas. */
function replicatedIn({ bytes }: StoredMap): Map<string, string> {
  try {
    const packed = inflateRawSync(bytes, { maxOutputLength: 2 ** 24 });
    const { shards } = new ValueCodec().unpack(packed) as { shards: { id: number | string; nodes: string[] }[] };
    return new Map(shards.flatMap(({ id, nodes }) => (nodes.length > 1 ? [[shardKey(id), replicasKey(nodes)]] : [])));
  } catch {
    return new Map(); // No service can follow such a map either.
  }
}
