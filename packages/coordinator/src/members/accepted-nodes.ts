// Listens for nodes that dial the service (the option `accept`), and offers them as a source of node lists.
import { ClusterError } from '@muster/base';
import type { AcceptOptions, NodeListener, OpenWaiting, Refusal } from '@muster/rexi';
import { acceptNodes } from '@muster/rexi';
import type { ListedNodes, NodeSource } from './node-source.ts';
import { isNodeSource } from './node-source.ts';

export interface AcceptedNodesOptions extends Omit<AcceptOptions, 'changed' | 'refused'> {
  /** The nodes that the service dials itself. */
  readonly nodes: ListedNodes | NodeSource;
}

const reportInterval = 60_000;

/** A source of node lists that adds the nodes which have dialled this service, as they come and go. */
export class AcceptedNodes implements NodeSource {
  readonly #options: AcceptedNodesOptions;
  #entrance!: NodeListener;
  /** The latest list of the nodes that the service dials. */
  #listed: ListedNodes;
  #refusal: ClusterError | undefined;
  #reportedAt = -Infinity;
  /** Called when a node was refused, at most once a minute, since a node tries again and again. */
  reportTrouble: (trouble: ClusterError) => void = () => undefined;
  #change: () => void = () => undefined;
  #changed: Promise<undefined> = this.#nextChange();

  /** @throws ClusterError `bad_options` if the service cannot listen there */
  static async open(options: AcceptedNodesOptions): Promise<AcceptedNodes> {
    const nodes = new AcceptedNodes(options);
    const refused = (refusal: Refusal): void => nodes.#refused(refusal);
    nodes.#entrance = await acceptNodes({ ...options, refused, changed: () => nodes.#change() });
    return nodes;
  }

  private constructor(options: AcceptedNodesOptions) {
    this.#options = options;
    this.#listed = isNodeSource(options.nodes) ? [] : options.nodes;
  }

  /** The `host:port` at which the service listens. */
  get address(): string {
    return this.#entrance.address;
  }

  get open(): OpenWaiting {
    return this.#entrance.open;
  }

  /** Why there is no node at all. Undefined: there is one, or should be. */
  get trouble(): ClusterError | undefined {
    const { address, nodes } = this.#entrance;
    if (nodes.length > 0 || this.#listed.length > 0 || isNodeSource(this.#options.nodes)) return undefined;
    const text = `No node has dialled ${address} yet; start one with muster-worker --dial HOST:PORT.`;
    return this.#refusal ?? new ClusterError('unreachable', text);
  }

  #refused({ from, text, reason }: Refusal): void {
    const { clock } = this.#options;
    const message = `A node from ${from} was refused at ${this.address}: ${text}`;
    this.#refusal = new ClusterError('unauthorized', message, { detail: reason });
    if (clock.now() - this.#reportedAt < reportInterval) return;
    this.#reportedAt = clock.now();
    this.reportTrouble(this.#refusal);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<ListedNodes, void, undefined> {
    const { nodes } = this.#options;
    const lists = isNodeSource(nodes) ? nodes[Symbol.asyncIterator]() : undefined;
    let next = lists && quietly(lists.next());
    for (;;) {
      const promise = this.#changed;
      const all = [...this.#listed, ...this.#entrance.nodes];
      if (all.length > 0) yield all;
      const list = await (next === undefined ? promise : Promise.race([promise, next]));
      if (list === undefined) continue;
      if (list.done !== true) this.#listed = list.value;
      next = list.done === true ? undefined : lists && quietly(lists.next());
    }
  }

  close(): void {
    this.#entrance.close();
  }

  #nextChange(): Promise<undefined> {
    return new Promise((resolve) => {
      this.#change = () => ((this.#changed = this.#nextChange()), resolve(undefined));
    });
  }
}

/**
 * Marks a promise as handled, since nobody awaits the next list while the latest is read. A later await still throws.
 */
function quietly<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined);
  return promise;
}
