// A node for tests that needs no processes or sockets: the real agent, with scripted executors or inline jobs.
import type { LogStore } from '@muster/log';
import type { Clock, Constants, Entropy, Identity, Link, Listener, Transport } from '@muster/rexi';
import { constants as tableOf, newIdentity } from '@muster/rexi';
import { ActorLogs } from '@muster/actor/node';
import { Lanes, noLog, Objects } from '@muster/worker';
import { Agent } from 'muster/internal';
import type { HandOver, HoldingsStore, Labels, LaneOptions, Log, Shell } from '@muster/worker';
import type { Snapshots, StoreMemory } from '@muster/actor/node';
import { liveJobs, scriptsOf } from './live-jobs.ts';
import type { Script } from './script.ts';
import type { ScriptedExecutorsOptions } from './scripted-executors.ts';
import { ScriptedExecutors } from './scripted-executors.ts';

export interface MemoryNodeOptions {
  readonly id: string;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly transport: Transport;
  readonly secret: Uint8Array;
  readonly scripts: Readonly<Record<string, Script>>;
  /** A module whose jobs run in this process instead of scripts. */
  readonly module?: object | undefined;
  /** Where to listen. Default: its own port. */
  readonly listen?: string;
  readonly constants?: Partial<Constants>;
  readonly lanes?: Readonly<Record<string, LaneOptions>>;
  readonly executors?: Pick<ScriptedExecutorsOptions, 'most' | 'starts' | 'dies'>;
  readonly labels?: Labels;
  readonly handOvers?: readonly HandOver[];
  readonly log?: Log;
  /** Where durable actors keep their logs. Default: in the memory of this node. */
  readonly logs?: LogStore;
  /** Where it remembers that store. Default: nowhere, and it takes no part in the roster. */
  readonly memory?: StoreMemory;
  /** Where other actors keep their snapshots. Default: in the memory of this node. */
  readonly snapshots?: Snapshots;
  /** Where it keeps what it knows of its shards. Default: in the memory of this node. */
  readonly holdings?: HoldingsStore;
  readonly showJobData?: boolean;
  readonly note?: (event: string, facts: Record<string, unknown>) => void;
}

/** A worker node without processes: the real agent with scripted executors. */
export class MemoryNode {
  readonly agent: Agent;
  readonly executors: ScriptedExecutors;
  readonly identity: Identity;
  readonly address: string;
  readonly objects: Objects;
  readonly #listener: Listener;
  readonly #links: Set<Link>;

  /** Use `memoryNode`. */
  constructor(
    agent: Agent,
    { executors, identity, objects }: Pick<MemoryNode, 'executors' | 'identity' | 'objects'>,
    listener: Listener,
    links: Set<Link>,
  ) {
    this.objects = objects;
    this.agent = agent;
    this.executors = executors;
    this.identity = identity;
    this.address = listener.address;
    this.#listener = listener;
    this.#links = links;
  }

  /** The jobs in the agent's table and in executors. */
  get jobs(): string[] {
    return [...this.agent.jobs.all.map(({ task }) => task.ref), ...this.executors.running];
  }

  /** The node fails at once: its links are reset, and its reaper kills the jobs. */
  async crash(): Promise<void> {
    const closing = this.#listener.close();
    for (const link of this.#links) link.abort('the node has crashed');
    await Promise.all([closing, this.executors.close()]);
  }

  /** Ends links, jobs and executors. */
  async close(): Promise<void> {
    await this.#listener.close();
    await this.agent.close('the node closes');
    await this.executors.close();
  }
}

/** Starts a worker node in memory. Resolves when it accepts links. */
export async function memoryNode(options: MemoryNodeOptions): Promise<MemoryNode> {
  const { id, clock, entropy, transport, secret, module, note, labels, handOvers } = options;
  const scripts = module === undefined ? options.scripts : scriptsOf(module);
  const constants = tableOf(options.constants);
  const identity = newIdentity('worker', id, entropy);
  const executors = new ScriptedExecutors({ clock, scripts, ...options.executors });
  const lanes = new Lanes(options.lanes);
  const links = new Set<Link>();
  const accept = (link: Link): void => (links.add(link), agent.accept(link));
  const listener = await transport.listen(options.listen ?? `ws://${id}.test:0`, {
    identity,
    secret,
    accept,
  });
  const objects = new Objects({ identity, address: listener.address, clock, entropy, constants, transport, secret });
  const { incarnation } = identity;
  const { log = { ...noLog, level: 'info' } } = options;
  const shell: Shell = {
    log,
    drain: (ms) => void agent.drain(ms).then(() => node.close()),
    reload: async () => agent.announceJobs(),
    config: () => ({ id, constants, lanes: lanes.settings([]), logLevel: log.level }),
  };
  const live = module === undefined ? executors : liveJobs(module, executors, id, clock);
  const around = {
    executors: live,
    wallClock: () => clock.now(),
    lanes,
    objects,
    shell,
    log,
    showJobData: options.showJobData,
    ...(options.logs && { logs: new ActorLogs(id, options.logs, { memory: options.memory, entropy }) }),
    ...(options.snapshots && { snapshots: options.snapshots }),
    ...(options.holdings && { holdings: options.holdings }),
    ...(labels && { labels }),
    ...(handOvers && { handOvers }),
  };
  const agent: Agent = new Agent({ id, incarnation, clock, constants, ...around, ...(note && { note }) });
  const node = new MemoryNode(agent, { executors, identity, objects }, listener, links);
  return node;
}
