import assert from 'node:assert/strict';
import type { MessageContext } from '../../../features/actor/src/node/define/actor.ts';
import { actor } from '../../../features/actor/src/node/define/actor.ts';
import type { MemoryNode } from '../../../tools/testkit/src/scripted/memory-node.ts';
import { NodeDisk } from '../../../tools/testkit/src/scripted/node-disk.ts';
import { onTestFinished } from 'vitest';
import { RosterAdmin } from '../../../features/actor/src/client/placement/roster-admin.ts';
import type { Cluster } from '../../muster/src/cluster/cluster.ts';
import type { ConnectOptions } from '../src/hub/connect-options.ts';
import { told } from './durable-scene.ts';
import { InProcess } from './in-process.ts';

export const kindWith = (options: object) =>
  actor({
    ...options,
    durable: true,
    init: () => ({ balance: 0 }),
    apply: (state, amount: number) => void (state.balance += amount),
    handlers: {
      deposit: async (state: { balance: number }, amount: number, ctx: MessageContext<number>) => (
        ctx.record(amount),
        state.balance
      ),
      saves: (_state: unknown, _args: unknown, ctx: MessageContext<number>) => ctx.saved(),
    },
  });
export const account = kindWith({});
export const keys = Array.from({ length: 12 }, (_, n) => `k${n}`);
export const all = (balance: number): number[] => keys.map(() => balance);
const addressOf = (id: string): string => `ws://${id}.test:7101`;

/** Nodes whose logs and data directories outlive them. */
export class DiskScene {
  readonly world = new InProcess({ latency: 1 });
  readonly #disks = new Map<string, NodeDisk>();

  disk(id: string): NodeDisk {
    const disk = this.#disks.get(id) ?? new NodeDisk();
    this.#disks.set(id, disk);
    return disk;
  }

  async start(ids: string, module: object = { account }): Promise<void> {
    for (const id of ids) {
      const { logs, memory } = this.disk(id);
      await this.world.node(id, {}, { module, logs, memory, listen: addressOf(id) });
    }
  }

  async stop(ids: string): Promise<void> {
    for (const id of ids) await this.world.run((this.world.nodes.get(id) as MemoryNode).close());
  }

  async drain(id: string, ms = 30_000): Promise<void> {
    await this.world.run((this.world.nodes.get(id) as MemoryNode).agent.drain(ms));
    await this.stop(id);
  }

  /** The node comes back on another machine. */
  async replace(id: string): Promise<void> {
    await this.stop(id);
    this.loseDisk(id);
    await this.start(id);
  }

  loseDisk(id: string): void {
    this.#disks.delete(id);
  }

  /** A new service, whose source lists these nodes. */
  listing(ids: string, options: Partial<ConnectOptions> = {}): Promise<Cluster> {
    const nodes = (async function* () {
      yield Array.from(ids, addressOf);
    })();
    return this.array(ids, { nodes, ...options });
  }

  async array(ids: string, options: Partial<ConnectOptions> = {}): Promise<Cluster> {
    const cluster = await this.world.connect({ nodes: Array.from(ids, addressOf), minNodes: ids.length, ...options });
    onTestFinished(() => this.world.run(cluster.close()));
    return cluster;
  }

  /** Deposits 1 in each account. Returns the balances, or the errors. */
  deposit(cluster: Cluster, kind = 'account'): Promise<unknown[]> {
    return this.world.run(Promise.all(keys.map((key) => cluster.actor(kind, key).call('deposit', 1).catch(told))));
  }

  /** Starts nodes, and a service that leaves 1 in each account and ends. */
  static async with(ids: string): Promise<DiskScene> {
    const scene = new DiskScene();
    await scene.start(ids);
    await scene.expectBalances(ids, 1);
    return scene;
  }

  /** A new service deposits 1 in each account, and ends. */
  async expectBalances(ids: string, balance: number): Promise<void> {
    const cluster = await this.listing(ids);
    assert.deepEqual(await this.deposit(cluster), all(balance));
    await this.world.run(cluster.close());
  }

  async operate<T>(ids: string, work: (admin: RosterAdmin) => Promise<T>): Promise<T> {
    const cluster = await this.array(ids);
    return this.world.run(work(new RosterAdmin(cluster)).finally(() => cluster.close()));
  }
}
