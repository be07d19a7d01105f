// A cluster of real processes, on which `muster-differ` runs its programs.
import type { Cluster } from 'muster';
import { connect } from 'muster';
import type { ChaosLab } from '../chaos/lab/chaos-lab.ts';
import { chaosLab } from '../chaos/lab/chaos-lab.ts';
import { Stores } from './stores.ts';
import type { Stage } from './stage.ts';
import { constants, nodes, shards } from './stage.ts';
import type { World } from './world.ts';

/** The required fields of a node's statistics. */
interface Stats {
  readonly jobs: number;
  readonly objects: { readonly objects: number };
}

/** Worker nodes in their own processes. Disposing it throws if a process, a socket or a file is left. */
export class ProcessStage implements Stage {
  readonly world: World;
  readonly stores: Stores;
  readonly #lab: ChaosLab;
  readonly #cluster: Cluster;

  private constructor(lab: ChaosLab, cluster: Cluster) {
    const { dir, secret, objectServerName: server } = lab;
    this.#lab = lab;
    this.#cluster = cluster;
    this.world = cluster;
    this.stores = new Stores(dir, { server, secret });
  }

  static async open(): Promise<ProcessStage> {
    const jobs = new URL('./jobs.js', import.meta.url);
    const lab = await chaosLab({ nodes, jobs, constants, coordinator: false, args: ['--inline'] });
    const addresses = Array.from(lab.nodes.values(), ({ address }) => address);
    const cluster = await connect({ nodes: addresses, secret: lab.secret, minNodes: nodes.length, shards, constants });
    return new ProcessStage(lab, cluster);
  }

  async leftOver(): Promise<string> {
    const all = await Promise.all(nodes.map((node) => this.#cluster.request(node, 'stats') as Promise<Stats>));
    const some = all.map(({ jobs, objects }, at) => ({ node: nodes[at], jobs, objects: objects.objects }));
    return some
      .filter(({ jobs, objects }) => jobs + objects > 0)
      .map(({ node, jobs, objects }) => `${node} has ${jobs} jobs and ${objects} objects`)
      .join('; ');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stores[Symbol.asyncDispose]();
    await this.#cluster.close();
    await this.#lab.close();
  }
}
