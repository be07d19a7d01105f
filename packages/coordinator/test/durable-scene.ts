import type { MemoryNode } from '../../../tools/testkit/src/scripted/memory-node.ts';
import { FragileLogs } from '../../../tools/testkit/src/scripted/fragile-logs.ts';
import { memorySnapshots } from '../../../features/actor/src/node/agent/snapshots/snapshots.ts';
import { onTestFinished } from 'vitest';
import type { PlainActor } from '../../../features/actor/src/client/typed-actor.ts';
import type { Cluster } from '../../muster/src/cluster/cluster.ts';
import { InProcess } from './in-process.ts';

/** Nodes on virtual time that run real actors, and share their logs and snapshots. */
export class DurableScene {
  readonly world: InProcess = new InProcess({ latency: 1 });
  readonly logs: FragileLogs = new FragileLogs();
  snapshots: ReturnType<typeof memorySnapshots> = memorySnapshots();
  #nodes = 0;

  /** Starts a node, and a service that knows no other node. */
  async start(module: object): Promise<{ cluster: Cluster; ada: PlainActor; node: MemoryNode }> {
    const { world, snapshots } = this;
    const node = await world.node(`w${(this.#nodes += 1)}`, {}, { module, logs: this.logs.store, snapshots });
    const cluster = await this.connect(node);
    return { cluster, ada: cluster.actor('account', 'ada'), node };
  }

  async connect(...nodes: MemoryNode[]): Promise<Cluster> {
    const cluster = await this.world.connect({ nodes: nodes.map(({ address }) => address), minNodes: nodes.length });
    onTestFinished(() => this.world.run(cluster.close()));
    return cluster;
  }

  /** The value of a call, or the code and message of its error. */
  outcome(call: Promise<unknown>): Promise<unknown> {
    return this.world.run(call.catch(told));
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.world.clock.after(ms, resolve));
  }
}

export function told({ code, message }: { readonly code?: string; readonly message?: string }): string {
  return `${code}: ${message}`;
}
