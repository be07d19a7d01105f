// Balances the replicas of shards over nodes with the fewest moves, for `rebalance`.
//
// It is a minimum-cost flow, solved by shortest paths. Each shard begins at the best nodes for itself. Then one replica
// at a time is shifted from a fuller node to an emptier one, along the chain of exchanges that needs the fewest moves.
// So after each step, no other placement with these numbers of replicas needs fewer moves. Nodes are numbers here.

export interface Wanted {
  readonly replicas: number;
  /** The nodes that have a replica now, and may keep it. */
  readonly at: readonly number[];
}

/**
 * Assigns the replicas of each shard to nodes: spread over zones first, then as evenly as possible, then with the
 * fewest moves. `zones` has the zone of each node.
 */
export function evenOut(shards: readonly Wanted[], zones: readonly unknown[]): number[][] {
  const layout = new Layout(shards, zones);
  for (let chain = layout.nextChain(); chain !== undefined; chain = layout.nextChain()) layout.shift(chain);
  return layout.shards.map(({ nodes }) => nodes);
}

interface Placed extends Wanted {
  readonly index: number;
  nodes: number[];
}

/** The number of moves that an exchange adds. */
const costs = [-1, 0, 1] as const;

class Layout {
  readonly shards: readonly Placed[];
  readonly #zones: readonly unknown[];
  readonly #nodes: readonly number[];
  readonly #load: number[];
  /** For each pair of nodes and each cost: how many shards could go from the one to the other. */
  readonly #exchanges: Int32Array;
  /**
   * For each such exchange: the first shard index that might allow it, so that a search resumes where the last ended.
   */
  readonly #firsts: Int32Array;

  constructor(shards: readonly Wanted[], zones: readonly unknown[]) {
    this.#zones = zones;
    this.#nodes = zones.map((_, node) => node);
    this.#load = zones.map(() => 0);
    this.#exchanges = new Int32Array(costs.length * zones.length ** 2);
    this.#firsts = new Int32Array(this.#exchanges.length).fill(shards.length);
    this.shards = shards.map(({ replicas, at }, index) => ({ replicas, at, index, nodes: [...at] }));
    for (const shard of this.shards) this.#count(shard, 1);
    for (const shard of this.shards) this.#place(shard, this.#bestFor(shard));
  }

  /** Nodes along which a shift evens out the load, or saves moves and leaves it as even. Undefined: there are none. */
  nextChain(): number[] | undefined {
    for (const level of [...new Set(this.#load)].sort((a, b) => b - a)) {
      const { lengths, before } = this.#pathsFrom(level);
      const lengthOf = (node: number): number => lengths[node] as number;
      const gains = (node: number): boolean => lengthOf(node) < (this.#loadOf(node) === level - 1 ? 0 : Infinity);
      const [end] = this.#nodes
        .filter((node) => this.#loadOf(node) < level && gains(node))
        .sort((a, b) => this.#loadOf(a) - this.#loadOf(b) || lengthOf(a) - lengthOf(b));
      const chain: number[] = [];
      for (let node = end; node !== undefined; node = before[node]) chain.unshift(node);
      if (chain.length > 0) return chain;
    }
    return undefined;
  }

  /** The shards are chosen first, since each exchange changes which others are possible. */
  shift(chain: readonly number[]): void {
    const steps = chain.slice(1).map((to, i) => {
      const from = chain[i] as number;
      return { from, to, shard: this.#cheapestShard(from, to) };
    });
    for (const { from, to, shard } of steps)
      this.#place(
        shard,
        shard.nodes.map((node) => (node === from ? to : node)),
      );
  }

  #cheapestShard(from: number, to: number): Placed {
    const cost = this.#cheapest(from, to);
    for (const exchange = this.#indexOf(from, to, cost); ; (this.#firsts[exchange] as number) += 1) {
      const shard = this.shards[this.#firsts[exchange] as number] as Placed;
      if (shard.nodes.includes(from) && this.#costOf(shard, from, to) === cost) return shard;
    }
  }

  /** Bellman-Ford. Of equally cheap chains the shortest wins: only then are its exchanges possible together. */
  #pathsFrom(level: number): { readonly lengths: number[]; readonly before: (number | undefined)[] } {
    const lengths = this.#load.map((load) => (load === level ? 0 : Infinity));
    const before: (number | undefined)[] = [];
    const open = new Set(this.#nodes.filter((node) => lengths[node] === 0));
    for (const from of open) {
      open.delete(from);
      for (const to of this.#nodes) {
        const length = (lengths[from] as number) + this.#cheapest(from, to) * this.#nodes.length + 1;
        if (length >= (lengths[to] as number)) continue;
        lengths[to] = length;
        before[to] = from;
        open.add(to);
      }
    }
    return { lengths, before };
  }

  #bestFor({ replicas, at }: Placed): number[] {
    const chosen: number[] = [];
    const order = (a: number, b: number): number =>
      this.#inZone(chosen, a) - this.#inZone(chosen, b) ||
      Number(at.includes(b)) - Number(at.includes(a)) ||
      this.#loadOf(a) - this.#loadOf(b);
    while (chosen.length < replicas)
      chosen.push(this.#nodes.filter((node) => !chosen.includes(node)).reduce((a, b) => (order(a, b) <= 0 ? a : b)));
    return chosen;
  }

  #place(shard: Placed, nodes: number[]): void {
    this.#count(shard, -1);
    shard.nodes = nodes;
    this.#count(shard, 1);
  }

  #count(shard: Placed, sign: 1 | -1): void {
    for (const from of shard.nodes) {
      this.#load[from] = this.#loadOf(from) + sign;
      for (const to of this.#nodes) {
        const cost = this.#costOf(shard, from, to);
        if (cost === undefined) continue;
        const exchange = this.#indexOf(from, to, cost);
        (this.#exchanges[exchange] as number) += sign;
        this.#firsts[exchange] = Math.min(this.#firsts[exchange] as number, shard.index);
      }
    }
  }

  /** Undefined: the shard is there already, or would be spread less. */
  #costOf({ nodes, at }: Placed, from: number, to: number): number | undefined {
    const keepsSpread = this.#zones[from] === this.#zones[to] || this.#inZone(nodes, to) < this.#inZone(nodes, from);
    return nodes.includes(to) || !keepsSpread ? undefined : Number(at.includes(from)) - Number(at.includes(to));
  }

  #cheapest(from: number, to: number): number {
    for (const cost of costs) if (this.#exchanges[this.#indexOf(from, to, cost)] !== 0) return cost;
    return Infinity;
  }

  #indexOf(from: number, to: number, cost: number): number {
    return (from * this.#nodes.length + to) * costs.length + cost + 1;
  }

  #inZone(nodes: readonly number[], node: number): number {
    return nodes.reduce((sum, other) => sum + Number(this.#zones[other] === this.#zones[node]), 0);
  }

  #loadOf(node: number): number {
    return this.#load[node] as number;
  }
}
