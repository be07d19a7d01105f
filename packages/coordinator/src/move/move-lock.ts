// The lock that a shard move holds on its nodes, and the channel for its commands to them.
import { ClusterError } from '@muster/base';
import type { Holdings, ShardCommand } from '@muster/rexi';
import type { Coordinator } from '../hub/coordinator.ts';
import type { MapAnswer } from '../hub/map-follower.ts';
import type { MovePlan } from '../placement/rebalance.ts';

const what = 'moveShards';
/**
 * The timeout of a command, in ms. A node flushes each, while copies may keep its disk busy. A lost session ends it
 * sooner.
 */
const orderMs = 60_000;

/** Locks nodes for one shard mover with a term. The nodes then refuse commands of movers with a smaller term. */
export class MoveLock {
  readonly holdings: Map<string, Holdings> = new Map();
  /** Nodes of the plan, or with replicas, that do not take part. The new map has none of them. */
  readonly absent: Set<string> = new Set();
  term = 0;
  readonly #coordinator: Coordinator;
  readonly #needed: ReadonlySet<string>;
  readonly #named: ReadonlySet<string>;
  readonly #asked: string[] = [];

  constructor(coordinator: Coordinator, { from, map }: Pick<MovePlan, 'from' | 'map'>) {
    this.#coordinator = coordinator;
    this.#needed = new Set(map.shards.flatMap(({ nodes }) => nodes));
    this.#named = new Set([...this.#needed, ...from.shards.flatMap(({ nodes }) => nodes)]);
  }

  /** Locks all nodes. False: another mover has one. All movers lock in the same order, so one of them gets all. */
  async take(): Promise<boolean> {
    const terms = await this.#terms();
    this.term = Math.max(0, ...terms.values()) + 1;
    for (const node of [...terms.keys()].sort()) {
      this.#asked.push(node);
      const answer = await this.ifThere(node, () => this.#ask(node, 'shard-order', { do: 'claim', term: this.term }));
      if (answer !== undefined) this.holdings.set(node, answer as Holdings);
      else if (!this.absent.has(node)) return false;
    }
    return true;
  }

  /** Unlocks the nodes. A node that misses this has lost the session, which unlocks it too. */
  async release(): Promise<void> {
    await Promise.allSettled(this.#asked.map((node) => this.order(node, { do: 'release' })));
  }

  /** @throws ClusterError `cancelled` if another mover has the node now */
  async order(node: string, order: ShardCommand): Promise<unknown> {
    const answer = await this.#ask(node, 'shard-order', { ...order, term: this.term });
    if (answer !== undefined) return answer;
    throw new ClusterError('cancelled', 'Another call of moveShards has taken over.', { node, detail: 'mover' });
  }

  /** Runs work at a node. If the node is unreachable, the move goes on without it, unless the new map has it. */
  async ifThere<T>(node: string, work: () => Promise<T>): Promise<T | undefined> {
    if (this.absent.has(node)) return undefined;
    try {
      return await work();
    } catch (error) {
      const isAway = error instanceof ClusterError && (error.retryable || error.code === 'timeout');
      if (!isAway || this.#needed.has(node)) throw error;
      this.absent.add(node);
      return undefined;
    }
  }

  /** The last term of each node that takes part: those of the plan, and those that have taken part before. */
  async #terms(): Promise<Map<string, number>> {
    const nodes = await this.#coordinator.follower.nodes();
    const incarnation = this.#coordinator.current();
    const terms = new Map<string, number>();
    const names = new Set([
      ...this.#named,
      ...nodes.filter(({ takesMessages }) => takesMessages).map(({ name }) => name),
    ]);
    const asking = [...names].map(async (name) => {
      const node = incarnation.node(name);
      if (node === undefined && !this.#needed.has(name)) return void this.absent.add(name);
      const answer = await this.ifThere(name, () => this.#ask(name, 'shard-map', { after: Number.MAX_SAFE_INTEGER }));
      const { term } = (answer ?? {}) as Partial<MapAnswer>;
      if (term !== undefined && (term > 0 || this.#named.has(name))) terms.set(name, term);
    });
    await Promise.all(asking);
    return terms;
  }

  async #ask(node: string, name: string, value: unknown): Promise<unknown> {
    const reached = await this.#coordinator.current().reach(node, what);
    return this.#coordinator.nodeRequests.ask(reached, name, value, name === 'shard-order' ? orderMs : undefined);
  }
}
