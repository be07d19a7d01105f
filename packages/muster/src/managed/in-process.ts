// Starts, reloads and stops a group of nodes inside the current process.
import type { NodeOptions } from '../node/extensions.ts';
import type { WorkerNode } from '../node/start.ts';
import { startNode } from '../start-node.ts';
import type { ManagedNodes } from './lifecycle.ts';
import { markEndIn } from './marks.ts';
import type { Settings } from './settings.ts';
import { toNodeOptions } from './settings.ts';

/** The settings that no user chooses: a node's name, address, directory and logger. */
export type NodeSettings = Omit<NodeOptions, 'jobs' | 'pool' | 'lanes' | 'constants'>;

/** Nodes in this process, for `Cluster.start`, `muster dev` and `muster run`. Their jobs run in other processes. */
export class InProcessNodes implements ManagedNodes {
  #all: readonly WorkerNode[] = [];
  #places: readonly NodeSettings[] = [];
  /** The start of the nodes after the first. */
  #joining: Promise<void> | undefined;
  #mayStart = true;
  #unmarkEnd: (() => void) | undefined;

  get all(): readonly WorkerNode[] {
    return this.#all;
  }

  /**
   * Starts a node for each entry, or none at all. Resolves with the first, which starts alone, so that an error in the
   * module is reported once.
   */
  async start(settings: Settings, ...places: NodeSettings[]): Promise<WorkerNode> {
    const startAt = (place: NodeSettings): Promise<WorkerNode> => startNode({ ...toNodeOptions(settings), ...place });
    this.#places = places;
    const first = await startAt(places[0] as NodeSettings);
    this.#all = [first];
    if (!this.#mayStart) return first;
    const others = places.slice(1).map(startAt);
    this.#joining = this.#join(others);
    await this.#joining;
    if (this.#all.length < places.length) {
      await this.stop();
      this.#all = [];
    }
    await Promise.all(others);
    return first;
  }

  async #join(others: readonly Promise<WorkerNode>[]): Promise<void> {
    const settled = await Promise.allSettled(others);
    this.#all = [...this.#all, ...settled.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))];
  }

  /** @throws ClusterError `unavailable` if the module cannot be loaded. The first node tries it alone. */
  async reload(): Promise<void> {
    const [first, ...others] = this.#all;
    await first?.reload();
    await Promise.all(others.map((node) => node.reload()));
  }

  stopStarting(): void {
    this.#mayStart = false;
  }

  announceEnd(): void {
    this.#unmarkEnd = markEndIn(...this.#places.map(({ dataDir }) => dataDir));
  }

  windDown(): void {
    for (const node of this.#all) node.windDown();
  }

  async leaveQueues(ms: number): Promise<void> {
    // A node that came up later would start actors from their old snapshots, and overwrite the last ones.
    // If all are up, they leave in this very tick, before a fatal signal cuts the service's link.
    if (this.#unmarkEnd && this.#all.length < this.#places.length) await this.#joining;
    await Promise.all(this.#all.map((node) => node.leaveQueues(ms)));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#all.map((node) => node.close())).finally(this.#unmarkEnd);
  }
}
