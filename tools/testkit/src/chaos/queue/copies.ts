import type { ChaosLab } from '../lab/chaos-lab.ts';
import type { Child } from '../process/child.ts';
import type { Proxy } from '../proxy/proxy.ts';
import type { QueueWorkload } from './queue-workload.ts';

/**
 * Runs copies of a service that share only a database. Each has one node without peers, a service that knows only that node, and
 * its own proxy.
 */
export class Copies {
  /** By node. */
  readonly proxies: ReadonlyMap<string, Proxy>;
  readonly #services: Map<string, Child> = new Map();
  readonly #useProxy: (proxy: Proxy) => void;

  /** `useProxy` says how the next node that starts reaches the database. */
  constructor(proxies: readonly Proxy[], useProxy: (proxy: Proxy) => void) {
    this.proxies = new Map(proxies.map((proxy, at) => [`n${at + 1}`, proxy]));
    this.#useProxy = useProxy;
  }

  async start(
    id: string,
    { lab, workload }: { readonly lab: ChaosLab; readonly workload: QueueWorkload },
  ): Promise<void> {
    this.#useProxy(this.proxies.get(id) as Proxy);
    await (lab.nodes.has(id) ? lab.restartAgent(id) : lab.addNode(id));
    this.#services.set(id, workload.startService([lab.proxy(id).address]));
  }

  killService(id: string): void {
    this.#services.get(id)?.signal('SIGKILL');
  }
}
