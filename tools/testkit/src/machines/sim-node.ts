// A node of the simulation, which faults can kill, restart and reload.
import type { Constants, Entropy } from '@muster/rexi';
import { newIdentity } from '@muster/rexi';
import { Agent } from 'muster/internal';
import type { Script } from '../scripted/script.ts';
import { ActorLogs } from '@muster/actor/node';
import { NodeDisk } from '../scripted/node-disk.ts';
import type { History } from '../history/history.ts';
import type { Network } from '../network/network.ts';
import type { EventLoop } from '../simulation/event-loop.ts';
import type { Machine } from '../simulation/machine.ts';
import type { Random } from '../simulation/random.ts';
import { SimProcess } from '../simulation/sim-process.ts';
import type { JobWitness } from './sim-executors.ts';
import { isActor, SimExecutors } from './sim-executors.ts';
import { simLanes } from './sim-lanes.ts';
import { SimObjects } from './sim-objects.ts';
import { SimReaper } from './sim-reaper.ts';
import { witnessOf } from './witness.ts';
import type { SharedLogs } from './shared-logs.ts';
import { StoreHealth } from './store-health.ts';

/** The environment that all simulated components share. */
export interface Surroundings {
  readonly loop: EventLoop;
  readonly random: Random;
  readonly network: Network;
  readonly history: History;
  readonly entropy: Entropy;
  /** The logs of durable actors that a node uses. */
  readonly logsOf: (node: string) => SharedLogs;
  /** Whether nodes remember their log store, and keep a roster. */
  readonly remembers: boolean;
  /** The jobs of a node's next process. Undefined: its usual ones. */
  readonly nextJobs: (node: string, life: number) => Readonly<Record<string, Script>> | undefined;
  readonly constants: Constants;
  readonly secret: Uint8Array;
  /** Whether the nodes dial the coordinators. A guardian then gets new connections only while its coordinator lives. */
  readonly nodesDial: boolean;
}

/** The choices for a node's object budget in bytes. Runs reach the first at once, and the second sometimes. */
const budgets = [3_000, 100_000, 2 ** 30];

/** A worker node: the real agent in a simulated process, with its executors and reaper on the same machine. */
export class SimNode {
  readonly id: string;
  readonly machine: Machine;
  readonly address: string;
  /** The current or last life. */
  incarnation = '';
  agent: Agent | undefined;
  objects: SimObjects | undefined;
  /** The objects in the current life. */
  health: StoreHealth = new StoreHealth();
  process: SimProcess | undefined;
  reaper: SimReaper | undefined;
  readonly #in: Surroundings;
  readonly #scripts: Readonly<Record<string, Script>>;
  readonly #note: (event: string, facts?: Record<string, unknown>) => void;
  readonly #logs: SharedLogs;
  readonly #memory: NodeDisk['memory'] | undefined;
  #executors: SimExecutors | undefined;
  #lives = 0;
  /** References of jobs and actors that run on this machine, even if no agent knows them. */
  readonly alive: Set<string> = new Set();

  constructor(machine: Machine, scripts: Readonly<Record<string, Script>>, surroundings: Surroundings) {
    this.id = machine.name;
    this.machine = machine;
    this.address = `ws://${machine.name}:7101`;
    this.#in = surroundings;
    this.#scripts = scripts;
    this.#logs = surroundings.logsOf(this.id);
    this.#memory = surroundings.remembers ? new NodeDisk().memory : undefined;
    this.#note = surroundings.history.observer(machine.name);
  }

  get isUp(): boolean {
    return this.process !== undefined && !this.process.isDead;
  }

  /** Starts an agent with executors and a reaper. Resolves when it accepts connections. */
  async start(): Promise<void> {
    const { loop, entropy, network, constants, secret, random } = this.#in;
    const life = (this.#lives += 1);
    const spawn = (what: string): SimProcess => new SimProcess(loop, this.machine, `${this.id}/${what} ${life}`);
    const process = (this.process = spawn('agent'));
    const identity = newIdentity('worker', this.id, entropy);
    this.incarnation = identity.incarnation;
    const host = spawn('executors');
    const executors = new SimExecutors({
      clock: host.clock,
      agent: process,
      scripts: this.#in.nextJobs(this.id, life) ?? this.#scripts,
      starts: random.between(0, 3),
      dies: random.between(1, 20),
      most: 24,
      witness: this.#witness(),
    });
    this.#executors = executors;
    const { clock } = process;
    const transport = network.transport(process);
    const budget = random.pick(budgets);
    const address = this.address;
    this.health = new StoreHealth();
    const objects = (this.objects = new SimObjects(
      { identity, address, clock, entropy, constants, transport, secret, budget },
      this.health,
    ));
    const note = (event: string, facts?: Record<string, unknown>): void =>
      void (process.isDead || this.#note(event, { life: identity.incarnation, ...facts }));
    const agent: Agent = new Agent({
      id: this.id,
      incarnation: identity.incarnation,
      clock,
      constants,
      executors,
      lanes: simLanes({ clock, entropy, scripts: this.#scripts, agent: () => agent, note }),
      objects,
      logs: new ActorLogs(this.id, this.#logs.open(this.id, clock, entropy), { memory: this.#memory, entropy }),
      note,
      renewed: ({ incarnation, number }, leaseEnd) =>
        note('renewed', { incarnation, session: number, left: leaseEnd - clock.now() }),
    });
    this.agent = agent;
    this.reaper = new SimReaper({
      agent: process,
      spawn: () => spawn('reaper'),
      lease: constants.lease,
      act: (why) => {
        this.#note('reap', { why });
        executors.reap();
      },
    });
    this.#note('node-up', { life: identity.incarnation });
    process.whenDead(() => this.#note('node-down', { life: identity.incarnation }));
    await transport.listen(this.address, {
      identity,
      secret,
      accept: (link) => agent.accept(link),
    });
  }

  /** Whether its jobs module contains the job now. */
  runs(job: string): boolean {
    return this.#executors?.jobs.has(job) ?? false;
  }

  /** Reloads its jobs module, which adds or removes `seasonal`. */
  reload(): void {
    const has = this.#executors?.reloadWithout('seasonal');
    this.#note('reloaded', { life: this.incarnation, has });
    this.agent?.announceJobs();
  }

  /** Sends SIGKILL to the agent. The reaper ends its executors. */
  killAgent(): void {
    this.process?.kill();
  }

  /** Cuts the power. */
  lose(): void {
    this.machine.lose();
    for (const ref of this.alive) if (!isActor(ref)) this.#note('job-over', { ref, how: 'power cut' });
    this.alive.clear();
  }

  /** Sends SIGKILL to one executor. Returns false if there is none. */
  killExecutor(which: number): boolean {
    return this.#executors?.crash(which) ?? false;
  }

  #witness(): JobWitness {
    const { alive } = this;
    const waiting = (): number => Math.max(0, ...(this.agent?.jobs.actors.all ?? []).map((one) => one.waiting));
    return witnessOf({ alive, waiting, note: this.#note, life: this.incarnation, scripts: this.#scripts });
  }
}
