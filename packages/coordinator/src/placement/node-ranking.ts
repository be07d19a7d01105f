// Orders the nodes for a request by reachability, circuit state, preference, load and speed.
import type { Preference } from '../contract/options.ts';
import type { ClusterNode } from '../session/node.ts';
import type { KnownNodes } from './candidates.ts';
import { rankOf } from './candidates.ts';

/** The state of a node while a request is placed. */
interface NodeScore {
  readonly isUp: boolean;
  /** The node's circuit is open, so others are asked first. */
  readonly isCircuitOpen: boolean;
  /** Index of the first preference that the node meets. The number of preferences: none. */
  readonly rank: number;
  /** How much longer than other nodes it takes. */
  readonly slowness: number;
  /** Running casts, and those that this request will send. */
  load: number;
}

/** Compares nodes for one request. Only the nodes that the request may use are read. */
export class NodeRanking {
  readonly #nodes: KnownNodes;
  readonly #prefer: readonly Preference[];
  readonly #turn: number;
  #known: Map<string, NodeScore | undefined> | undefined;
  /** The nodes of parts that had no choice. Their load is counted only once another part has a choice. */
  #fixed: string[] | undefined;

  /** `turn` decides between equal nodes. It changes with each request. */
  constructor(nodes: KnownNodes, prefer: readonly Preference[], turn: number) {
    this.#nodes = nodes;
    this.#prefer = prefer;
    this.#turn = turn;
  }

  /**
   * Orders nodes: reachable first, then those with a closed circuit, then preferred ones, then those that would finish
   * one more job first. Equal nodes take turns. `turn` is 0 if the names already do.
   */
  best(names: readonly string[], turn: number = this.#turn): readonly string[] {
    const { length } = names;
    if (length < 2) return names;
    const some = names.map((name, i) => ({
      name,
      turn: (i + length - (turn % length)) % length,
      node: this.#of(name),
    }));
    const fastest = Math.min(...some.map(({ node }) => (node?.isUp === true ? node.slowness : Infinity)));
    const time = ({ load, slowness }: NodeScore): number => (load + 1) * roundedRatio(slowness / fastest);
    some.sort(({ node: x, ...a }, { node: y, ...b }) => {
      if (x === undefined || y === undefined) return Number(x === undefined) - Number(y === undefined);
      const order =
        Number(y.isUp) - Number(x.isUp) || Number(x.isCircuitOpen) - Number(y.isCircuitOpen) || x.rank - y.rank;
      return order || time(x) - time(y) || a.turn - b.turn;
    });
    return some.map(({ name }) => name);
  }

  /** Orders the nodes for a part that will be cast to the first one. */
  planned(names: readonly string[], turn?: number): readonly string[] {
    const nodes = this.best(names, turn);
    if (this.#known === undefined) (this.#fixed ??= []).push(nodes[0] ?? '');
    else this.#count(nodes[0] ?? '');
    return nodes;
  }

  #count(name: string): void {
    const node = this.#of(name);
    if (node !== undefined) node.load += 1;
  }

  #of(name: string): NodeScore | undefined {
    if (this.#known === undefined) {
      this.#known = new Map();
      for (const fixed of this.#fixed ?? []) this.#count(fixed);
    }
    if (!this.#known.has(name)) this.#known.set(name, this.#read(this.#nodes.find(name)));
    return this.#known.get(name);
  }

  #read(node: ClusterNode | undefined): NodeScore | undefined {
    if (node === undefined) return undefined;
    const { state, circuitState, load, slowness } = node;
    const isCircuitOpen = circuitState === 'open' || (circuitState === 'half-open' && load > 0);
    return { isUp: state === 'up', isCircuitOpen, rank: rankOf(node, this.#prefer), slowness, load };
  }
}

/** Rounds to a power of two, to ignore small differences. */
function roundedRatio(ratio: number): number {
  return 2 ** Math.max(0, Math.round(Math.log2(ratio)));
}
