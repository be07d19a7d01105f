import type { Clock } from '@muster/base';
import { ClusterError } from '@muster/base';
import { ReachedNodes } from '@muster/rexi';
import type { ListedNodes, NodeSource } from '../members/node-source.ts';
import { defaultInterval, pollingSource } from '../members/node-source.ts';
import type { ResolvedOptions } from './options.ts';

/**
 * Lists an operator's nodes together with those that dial services themselves. The operator reaches the latter through
 * one of these services.
 */
export class ProxiedNodeSource implements NodeSource {
  readonly #service: string;
  readonly #about: ResolvedOptions;
  readonly #clock: Clock;
  readonly #nodes: ReachedNodes;

  constructor(service: string, about: ResolvedOptions, clock: Clock) {
    const { role, credential, keyring, tls } = about;
    this.#service = service;
    this.#about = about;
    this.#clock = clock;
    this.#nodes = new ReachedNodes({ clock, service, role, credential, keyring, secure: tls !== undefined });
  }

  get open(): ReachedNodes['open'] {
    return this.#nodes.open;
  }

  [Symbol.asyncIterator](): AsyncIterator<ListedNodes> {
    return pollingSource(() => this.#list(), defaultInterval, this.#clock)[Symbol.asyncIterator]();
  }

  async #list(): Promise<ListedNodes> {
    const { nodes, timeout } = this.#about;
    const dialled = nodes as readonly string[];
    const lost = new AbortController();
    const text = `${this.#service} did not answer within ${timeout} ms.`;
    const timer = this.#clock.after(timeout, () => lost.abort(new ClusterError('unreachable', text)));
    try {
      const found = await this.#nodes.list(lost.signal);
      if (found.length + dialled.length > 0) return [...dialled, ...found];
      throw new ClusterError('unreachable', `No node has dialled ${this.#service}.`);
    } catch (error) {
      // The service is unreachable, but the other nodes may be fine. Its address is listed in place of its nodes, and
      // fails too, so that the user sees what is missing.
      if ((error as ClusterError).code !== 'unreachable' || dialled.length === 0) throw error;
      return [...dialled, `${this.#about.tls === undefined ? 'ws' : 'wss'}://${this.#service}`];
    } finally {
      timer.cancel();
    }
  }
}
