// Runs the real coordinator in a simulated process, and spawns its simulated guardians.
import type { Cluster } from 'muster';
import type { ConnectOptions, NodeSource } from '@muster/coordinator';
import { newCluster } from 'muster/internal';
import type { Machine } from '../simulation/machine.ts';
import { SimProcess } from '../simulation/sim-process.ts';
import { SimGuardian } from './sim-guardian.ts';
import type { Surroundings } from './sim-node.ts';

/** Time in ms until a new process reads its pipe. */
const spawning = 90;

export interface SimCoordinatorOptions extends Pick<ConnectOptions, 'shards' | 'rest'> {
  /** A fixed list of nodes, or a function that creates a source of lists in the coordinator's process. */
  readonly nodes: readonly string[] | ((process: SimProcess) => NodeSource);
}

/** One incarnation of a coordinator's process, with its guardians. */
export class SimCoordinator {
  /** The number of the life, from 1. */
  readonly life: number;
  readonly process: SimProcess;
  readonly machine: Machine;
  readonly cluster: Cluster;
  readonly guardians: SimGuardian[] = [];
  /** Whether it was closed properly. */
  closed = false;
  readonly #in: Surroundings;
  readonly #onceDown: Set<{ readonly node: string | undefined; readonly run: () => void }> = new Set();
  readonly #note: (event: string, facts?: Record<string, unknown>) => void;

  constructor(
    life: number,
    machine: Machine,
    { nodes, ...options }: SimCoordinatorOptions,
    surroundings: Surroundings,
  ) {
    const { loop, history, entropy, network, secret, constants } = surroundings;
    this.#in = surroundings;
    this.life = life;
    this.machine = machine;
    this.#note = history.observer(machine.name);
    const process = (this.process = new SimProcess(loop, machine, `${machine.name}/coordinator ${life}`));
    this.#note('coordinator-up', { life });
    process.whenDead(() => this.#note('coordinator-gone', { life }));
    this.cluster = newCluster(
      { ...options, nodes: typeof nodes === 'function' ? nodes(process) : nodes, secret, constants },
      {
        clock: process.clock,
        entropy,
        transport: network.transport(process),
        spawn: (events) => this.#spawn(events),
        note: (event, facts) => {
          if (process.isDead) return;
          const links = event === 'session-resumed' && { links: network.linksOf(process, String(facts?.['node'])) };
          this.#note(event, { life, ...facts, ...links });
          if (event === 'session-down') this.#down(String(facts?.['node']));
        },
      },
      () => () => undefined,
    );
    this.cluster.on('fenced', (why) => this.#note('fenced', { life, why }));
  }

  /** The current guardian, if there is one. */
  get guardian(): SimGuardian | undefined {
    return this.guardians.findLast(({ process }) => !process.isDead);
  }

  /** Calls `run` once, in the tick in which it gives up a session. Default: with any node. The returned function cancels this. */
  onceDown(node: string | undefined, run: () => void): () => void {
    const one = { node, run };
    this.#onceDown.add(one);
    return () => void this.#onceDown.delete(one);
  }

  #down(id: string): void {
    for (const one of this.#onceDown) {
      if (one.node !== undefined && one.node !== id) continue;
      this.#onceDown.delete(one);
      one.run();
    }
  }

  #spawn(events: ConstructorParameters<typeof SimGuardian>[0]['events']): SimGuardian {
    const { loop, random } = this.#in;
    const process = new SimProcess(loop, this.machine, `${this.machine.name}/guardian ${this.guardians.length + 1}`);
    process.stop(); // Stopped until it has started.
    loop.after(random.between(0.7, 1.5) * spawning * 1e6, () => process.continue('sockets'));
    const guardian = new SimGuardian({
      in: this.#in,
      process,
      coordinator: this.process,
      events,
      note: this.#note,
    });
    this.guardians.push(guardian);
    return guardian;
  }
}
