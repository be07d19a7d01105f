import type { Clock, Entropy } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { Entrance, OpenWaiting, Refusal } from '@muster/rexi';
import { acceptNodes } from '@muster/rexi';
import type { ListedNodes, NodeSource } from './node-source.ts';
import { isNodeSource } from './node-source.ts';

export interface AcceptedNodesOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly secret: Uint8Array;
  /** Whether the service has certificates. */
  readonly secure: boolean;
  readonly listen: string;
  /** The nodes that the service dials itself. */
  readonly nodes: ListedNodes | NodeSource;
}

const reportInterval = 60_000;

/** A list of nodes with those that have dialled this service. It is a source, since they come and go. */
export class AcceptedNodes implements NodeSource {
  readonly #options: AcceptedNodesOptions;
  readonly #entrance: Entrance;
  /** The latest list of the nodes that the service dials. */
  #listed: ListedNodes;
  #refusal: ClusterError | undefined;
  #reportedAt = -Infinity;
  /** Called when a node was refused, at most once a minute, since a node tries again and again. */
  reportTrouble: (trouble: ClusterError) => void = () => undefined;
  #changed: PromiseWithResolvers;

  /** @throws ClusterError `bad_options` if the service cannot listen there */
  static async open(options: AcceptedNodesOptions): Promise<AcceptedNodes> {
    const events = { changed: (): void => undefined, refused: (_refusal: Refusal): void => undefined };
    const entrance = await acceptNodes({
      ...options,
      changed: () => events.changed(),
      refused: (refusal) => events.refused(refusal),
    });
    const nodes = new AcceptedNodes(options, entrance);
    events.changed = () => nodes.#change();
    events.refused = (refusal) => nodes.#refused(refusal);
    return nodes;
  }

  private constructor(options: AcceptedNodesOptions, entrance: Entrance) {
    this.#options = options;
    this.#entrance = entrance;
    this.#listed = isNodeSource(options.nodes) ? [] : options.nodes;
    this.#changed = withResolvers();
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
      const { promise } = this.#changed;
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

  #change(): void {
    const { resolve } = this.#changed;
    this.#changed = withResolvers();
    resolve();
  }
}

interface PromiseWithResolvers {
  readonly promise: Promise<undefined>;
  readonly resolve: () => void;
}

function withResolvers(): PromiseWithResolvers {
  let resolve = (): void => undefined;
  const promise = new Promise<undefined>((settle) => (resolve = () => settle(undefined)));
  return { promise, resolve };
}

/** Nobody waits for the next list while the latest one is read. An error is thrown when somebody does. */
function quietly<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined);
  return promise;
}
