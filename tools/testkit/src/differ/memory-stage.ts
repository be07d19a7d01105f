import type { Cluster } from 'muster';
import type { Operator } from '@muster/coordinator';
import { newCluster } from 'muster/internal';
import { operate } from '@muster/coordinator';
import { SimulatedGuardians } from '@muster/coordinator/testing';
import { memoryNetwork, systemClock } from '@muster/rexi';
import { seededEntropy } from '@muster/rexi/testing';
import type { MemoryNode } from '../scripted/memory-node.ts';
import { memoryNode } from '../scripted/memory-node.ts';
import * as jobs from './jobs.ts';
import { ModelStores } from './stores.ts';
import type { Stage } from './stage.ts';
import { constants, nodes as names, shards } from './stage.ts';
import type { ProgramStores, World } from './world.ts';

/**
 * A cluster for `muster-differ --memory`: the real coordinator and agents in this process, with links in memory. Jobs
 * run inside their agents. It is much faster than processes, but has no executors and no actors.
 */
export class MemoryStage implements Stage {
  readonly world: World;
  readonly stores: ProgramStores = new ModelStores();
  readonly nodes: readonly MemoryNode[];
  readonly observer: Operator;
  readonly #cluster: Cluster;

  private constructor(cluster: Cluster, nodes: readonly MemoryNode[], observer: Operator) {
    this.#cluster = cluster;
    this.nodes = nodes;
    this.observer = observer;
    this.world = cluster;
  }

  /** `module`: the jobs, perhaps wrapped. */
  static async open(module: object = jobs): Promise<MemoryStage> {
    const [clock, entropy, secret] = [systemClock, seededEntropy('differ'), 'a secret of some length'];
    const common = { clock, entropy, transport: memoryNetwork({ clock, entropy, latency: 0 }) };
    const own = { ...common, secret: Buffer.from(secret), scripts: {}, module, constants };
    const nodes = await Promise.all(names.map((id) => memoryNode({ ...own, id })));
    const guardians = new SimulatedGuardians(common);
    const seams = { ...common, spawn: guardians.spawn.bind(guardians) };
    const addresses = nodes.map(({ address }) => address);
    const cluster = newCluster({ nodes: addresses, secret, shards, constants }, seams, () => () => undefined);
    await cluster.whenUp(nodes.length);
    return new MemoryStage(cluster, nodes, operate({ nodes: addresses, secret, seams: common }));
  }

  async leftOver(): Promise<string> {
    return this.nodes.flatMap((node) => node.jobs).join(', ');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.observer.close();
    await this.#cluster.close();
    await Promise.all(this.nodes.map((node) => node.close()));
  }
}
