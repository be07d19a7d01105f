import type { Clock, Entropy } from '@muster/base';
import { ClusterError, pause } from '@muster/base';
import type { Identity, Peer, Transport } from '@muster/rexi';
import { checkCertificates } from '../hub/connect-options.ts';
import { Dials } from '../limits/dials.ts';
import { Discovery } from '../members/discovery.ts';
import type { NodeSource } from '../members/node-source.ts';
import { isNodeSource } from '../members/node-source.ts';
import { duplicateNode } from '../session/trouble.ts';
import { OperatedNode } from './operated-node.ts';
import type { ResolvedOptions } from './options.ts';
import { firstAddresses } from './options.ts';

export interface OperatedNodesOptions {
  readonly about: ResolvedOptions;
  readonly identity: Identity;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly transport: Transport;
}

/**
 * The nodes for requests of operators: those of a fixed list, or of the latest list of a source, plus others that are
 * still linked.
 */
export class OperatedNodes {
  readonly #options: OperatedNodesOptions;
  readonly #dials: Dials;
  readonly #nodes: Map<string, OperatedNode> = new Map();
  readonly #byId: Map<string, OperatedNode> = new Map();
  readonly #byIncarnation: Map<string, OperatedNode> = new Map();
  /** Created at the first request. */
  #discovery: Discovery | undefined;
  /** Aborted, and replaced, when the source has answered. */
  #news = new AbortController();

  constructor(options: OperatedNodesOptions) {
    this.#options = options;
    this.#dials = new Dials(options.transport);
    const { nodes } = options.about;
    if (!isNodeSource(nodes)) this.#take(nodes);
  }

  get all(): readonly OperatedNode[] {
    return [...this.#nodes.values()];
  }

  /** The nodes, after a source has returned a list. @throws ClusterError `unreachable` if that takes too long. */
  async listed(): Promise<readonly OperatedNode[]> {
    const { about } = this.#options;
    if (!isNodeSource(about.nodes)) return this.all;
    this.#discovery ??= this.#discover(about.nodes);
    if (this.#nodes.size === 0) await this.#firstList(about.timeout);
    return this.all;
  }

  close(): void {
    this.#discovery?.stop();
    this.#wake();
    for (const node of this.#nodes.values()) node.close();
  }

  async #firstList(ms: number): Promise<void> {
    await pause(ms, { clock: this.#options.clock, signal: this.#news.signal });
    const trouble = this.#discovery?.trouble;
    if (this.#nodes.size === 0)
      throw trouble ?? new ClusterError('unreachable', `No list of nodes arrived within ${ms} ms.`);
  }

  #discover(source: NodeSource): Discovery {
    const { about, clock, entropy } = this.#options;
    return new Discovery({
      source,
      clock,
      entropy,
      check: (list) => {
        if (about.tls === undefined) checkCertificates(list);
        return firstAddresses(list).map((address) => [address]);
      },
      listed: (list) => this.#take(list.map(([address = '']) => address)),
      failed: () => this.#wake(),
      reportTrouble: () => undefined,
    });
  }

  #wake(): void {
    this.#news.abort();
    this.#news = new AbortController();
  }

  #take(addresses: readonly string[]): void {
    const listed = new Set(addresses);
    for (const [address, node] of this.#nodes) if (!listed.has(address) && !node.isLinked) this.#forget(node);
    for (const address of addresses) if (!this.#nodes.has(address)) this.#nodes.set(address, this.#newNode(address));
    this.#wake();
  }

  #newNode(address: string): OperatedNode {
    const { about, identity, clock, entropy } = this.#options;
    const checkPeer = (node: OperatedNode, peer: Peer): ClusterError | undefined => this.#checkPeer(node, peer);
    return new OperatedNode({ address, about, identity, clock, entropy, dials: this.#dials, checkPeer });
  }

  #forget(node: OperatedNode): void {
    const { address, id = '', incarnation = '' } = node;
    node.close();
    this.#nodes.delete(address);
    if (this.#byId.get(id) === node) this.#byId.delete(id);
    if (this.#byIncarnation.get(incarnation) === node) this.#byIncarnation.delete(incarnation);
  }

  /** Returns an error if another node has the same identity. */
  #checkPeer(node: OperatedNode, peer: Peer): ClusterError | undefined {
    const other = this.#byIncarnation.get(peer.incarnation) ?? this.#byId.get(peer.id);
    if (other !== undefined && other !== node) return duplicateNode(node.address, peer, [other]);
    this.#byIncarnation.delete(node.incarnation ?? '');
    this.#byId.set(peer.id, node);
    this.#byIncarnation.set(peer.incarnation, node);
    return undefined;
  }
}
