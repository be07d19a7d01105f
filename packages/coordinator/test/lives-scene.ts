import type { Clock } from '@muster/base';
import type { MessageContext } from '../../../features/actor/src/node/define/actor.ts';
import { actor } from '../../../features/actor/src/node/define/actor.ts';
import type { MemoryNode } from '../../../tools/testkit/src/scripted/memory-node.ts';
import { FragileLogs } from '../../../tools/testkit/src/scripted/fragile-logs.ts';
import { onTestFinished } from 'vitest';
import type { Cluster } from '../../muster/src/cluster/cluster.ts';
import { told } from './durable-scene.ts';
import { InProcess } from './in-process.ts';

type LogStore = FragileLogs['store'];
export type Place = 'a shared store' | 'the nodes' | 'one directory';
export const places: readonly Place[] = ['a shared store', 'the nodes'];
export type CartContext = MessageContext<unknown>;

/** A list of what was added. `run` calls the function that a test has put into `steps`. */
export function cartOf(options: object = {}, steps: Record<string, (ctx: CartContext) => unknown> = {}): object {
  return actor({
    durable: true,
    throws: 'reply',
    init: (): unknown[] => [],
    apply: (items, item: unknown) => void items.push(item),
    handlers: {
      add: async (items: unknown[], item: unknown, ctx: CartContext) => (ctx.record(item), items),
      items: async (items: unknown[]) => items,
      run: async (_: unknown[], step: string, ctx: CartContext) => steps[step]?.(ctx),
      beside: async (_: unknown[], step: string, ctx: CartContext) => steps[step]?.(ctx),
      remind: async (_: unknown[], all: Parameters<CartContext['remind']>, ctx: CartContext) => ctx.remind(...all),
    },
    concurrent: ['beside'],
    ...options,
  });
}

/** Nodes on virtual time with real actors, whose stores outlive them. */
export class LivesScene {
  readonly world: InProcess = new InProcess({ latency: 1 });
  readonly shared: FragileLogs = new FragileLogs({ clock: this.world.clock });
  readonly #place: Place;
  readonly #stores: Map<string, LogStore> = new Map();

  constructor(place: Place) {
    this.#place = place;
  }

  async node(id: string, module: object): Promise<MemoryNode> {
    const logs = this.#stores.get(id) ?? this.#storeOfNewNode();
    this.#stores.set(id, logs);
    return this.world.node(id, {}, { module, logs });
  }

  #storeOfNewNode(): LogStore {
    if (this.#place === 'a shared store') return this.shared.store;
    if (this.#place === 'the nodes') return namedLogs(this.world.clock);
    const [directory] = this.#stores.values();
    return directory ?? Object.assign(namedLogs(this.world.clock), { reach: 'machine' });
  }

  /** Default: a service that knows all nodes. */
  async connect(...nodes: readonly MemoryNode[]): Promise<Cluster> {
    const some = nodes.length > 0 && { nodes: nodes.map(({ address }) => address), minNodes: nodes.length };
    const cluster = await this.world.connect({ ...some });
    onTestFinished(() => this.world.run(cluster.close()));
    return cluster;
  }

  /** Two nodes, and a service. */
  async start(module: object): Promise<Cluster> {
    for (const id of ['a', 'b']) await this.node(id, module);
    return this.connect();
  }

  outcome(call: Promise<unknown>): Promise<unknown> {
    return this.world.run(call.catch(told));
  }

  async pass(ms: number): Promise<void> {
    await this.world.clock.pass(ms);
  }

  /** The names and the text of the entries of all logs with this prefix, in all stores. */
  async stored(prefix = 'cart/'): Promise<Record<string, string[]>> {
    const all: Record<string, string[]> = {};
    for (const store of new Set(this.#stores.values()))
      for (const name of (await store.list?.(prefix)) ?? [])
        for await (const { value } of store.open(name).read()) (all[name] ??= []).push(String(Buffer.from(value)));
    return all;
  }
}

/** Like the default store of a node, it knows its names at once, so that its logs can move. */
function namedLogs(clock: Clock): LogStore {
  const store = new FragileLogs({ clock }).local;
  const names = new Set<string>();
  const [open, remove] = [store.open.bind(store), store.remove.bind(store)];
  return Object.assign(store, {
    names: () => [...names],
    remove: (name: string) => remove(name).then(() => void names.delete(name)),
    open(name: string) {
      const log = open(name);
      const [append, fence] = [log.append.bind(log), log.fence?.bind(log)];
      log.append = (...all) => append(...all).finally(() => names.add(name));
      log.fence = () => {
        const real = fence?.();
        return real && { ...real, removeAt: (at) => real.removeAt(at).then(() => void names.delete(name)) };
      };
      return log;
    },
  });
}
