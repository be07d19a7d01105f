// Builds the simulated cluster of one seed, and lets its virtual time pass.
import type { OperatingRole } from '@muster/coordinator';
import type { Constants, Entropy, Failpoint, Keys } from '@muster/rexi';
import { constants as tableOf } from '@muster/rexi';
import type { Script } from '../scripted/script.ts';
import { createHash } from 'node:crypto';
import { Failpoints } from '../faults/failpoints.ts';
import { History } from '../history/history.ts';
import { SharedLogs } from '../machines/shared-logs.ts';
import { SharedStore } from '../machines/shared-store.ts';
import { SimCoordinator } from '../machines/sim-coordinator.ts';
import type { SimCoordinatorOptions } from '../machines/sim-coordinator.ts';
import { unreliableLists } from '../machines/sim-lists.ts';
import type { Surroundings } from '../machines/sim-node.ts';
import { SimNode } from '../machines/sim-node.ts';
import { killAsOperator } from '../machines/sim-operator.ts';
import { Network } from '../network/network.ts';
import { bankJobs } from '../scenario/bank.ts';
import { simJobs } from '../scenario/jobs.ts';
import type { CoordinatorRun, Scenario } from '../scenario/workload.ts';
import { drift } from './drift.ts';
import { EventLoop } from './event-loop.ts';
import { Machine } from './machine.ts';
import { Random } from './random.ts';

const nsPerMs = 1e6;

export interface WorldOptions {
  readonly seed: number | string;
  readonly nodes: number;
  readonly scenario: Scenario;
  readonly constants?: Partial<Constants>;
  readonly jobs?: Readonly<Record<string, Script>>;
  /** The enabled failpoints. Default: depends on the seed. */
  readonly failpoints?: readonly Failpoint[];
  /** The scenario of a second coordinator on its own machine. Absent: there is none. */
  readonly rival?: Scenario;
  /** Whether coordinators get lists of nodes that are late, partial, empty or stale. */
  readonly lists?: boolean;
  /** Whether coordinators end sessions that nobody has used for some seconds. */
  readonly rests?: boolean;
  /** Whether the nodes dial their coordinators. See `Surroundings`. */
  readonly dials?: boolean;
  /**
   * Where the logs of a bank are. Nodes then also have its jobs, unless they restart with an older module, and later
   * coordinators may start while a node is unlisted. Absent: there is no bank.
   */
  readonly bank?: 'shared' | 'on the nodes';
}

/** A whole simulated cluster: machines, network, processes and callers. Only the code under test is real. */
export class World {
  readonly loop: EventLoop;
  readonly random: Random;
  readonly history: History;
  readonly network: Network;
  readonly nodes: readonly SimNode[];
  readonly home: Machine;
  /** The operator and the observer of the cluster. */
  readonly desk: Machine;
  readonly constants: Constants;
  readonly failpoints: Failpoints;
  readonly store: SharedStore;
  readonly hasBank: boolean;
  coordinator: SimCoordinator | undefined;
  /** A second coordinator with the same nodes. */
  rival: SimCoordinator | undefined;
  /** Uncaught errors. Each would have ended a real process. */
  readonly uncaught: unknown[] = [];
  readonly #in: Surroundings;
  readonly #scenario: Scenario;
  readonly #callers: Random;
  readonly #note: (event: string, facts?: Record<string, unknown>) => void;
  readonly #rivals: { readonly home: Machine; readonly scenario: Scenario } | undefined;
  readonly #remembered: unknown[] = [];
  readonly #keys: string[] = [];
  readonly #lists: Random | undefined;
  readonly #rest: number | false;
  #lives = 0;
  #requests = 0;
  #open = true;

  constructor({
    seed,
    nodes,
    scenario,
    constants = {},
    jobs = simJobs,
    rival,
    lists = false,
    rests = false,
    dials = false,
    failpoints,
    bank,
  }: WorldOptions) {
    const random = (this.random = new Random(seed));
    const loop = (this.loop = new EventLoop((error) => this.thrown(error)));
    this.history = new History(() => loop.now);
    this.#note = this.history.observer('caller');
    this.constants = tableOf({ ...drawConstants(random.fork('constants')), ...constants });
    const entropy = entropyOf(random.fork('entropy'));
    this.store = new SharedStore(entropyOf(random.fork('store')));
    this.network = new Network(loop, random.fork('network'), entropy);
    this.hasBank = bank !== undefined;
    const logs = new SharedLogs(new Random(`${seed}/logs`), this.history);
    const rollbacks = new Random(`${seed}/rollbacks`);
    this.#lists = lists ? new Random(`${seed}/lists`) : undefined;
    this.#rest = rests && new Random(`${seed}/rest`).pick([1_000, 3_000]);
    this.failpoints = new Failpoints(random.fork('failpoints'), failpoints);
    this.#in = {
      loop,
      random: random.fork('machines'),
      network: this.network,
      history: this.history,
      entropy,
      logsOf: (node) => (bank === 'on the nodes' ? new SharedLogs(new Random(`${seed}/logs of ${node}`)) : logs),
      remembers: this.hasBank,
      nextJobs: (node, life) => {
        // One node always has the accounts, so that they can be audited.
        if (!this.hasBank || life === 1 || node === 'w1' || !rollbacks.chance(0.4)) return undefined;
        this.history.observer(node)('rolled-back');
        return jobs;
      },
      constants: this.constants,
      secret: Buffer.from('a secret of some length'),
      nodesDial: dials,
    };
    const machine = (name: string): Machine => {
      const drawn = random.fork(`machine ${name}`);
      const rate = 1 + drawn.between(-drift / 2, drift / 2);
      const one = new Machine(name, rate, Math.floor(drawn.between(1e3, 1e8)), this.failpoints.chance);
      this.network.add(one);
      return one;
    };
    this.home = machine('c1');
    this.desk = machine('o1');
    if (rival !== undefined) this.#rivals = { home: machine('c2'), scenario: rival };
    const ids = Array.from({ length: nodes }, (_, i) => `w${i + 1}`);
    const all = this.hasBank ? { ...jobs, ...bankJobs } : jobs;
    this.nodes = ids.map((id) => new SimNode(machine(id), all, this.#in));
    this.#scenario = scenario;
    this.#callers = random.fork('callers');
  }

  /** Starts the nodes and the first coordinator. */
  begin(): void {
    for (const node of this.nodes) void node.start();
    this.startCoordinator();
    this.startRival();
  }

  /** Starts a coordinator's process with its callers. */
  startCoordinator(): void {
    this.coordinator = this.#startAt(this.home, this.#scenario);
  }

  /** Starts the process of the second coordinator, if there is one. */
  startRival(): void {
    if (this.#rivals !== undefined) this.rival = this.#startAt(this.#rivals.home, this.#rivals.scenario);
  }

  #startAt(home: Machine, scenario: Scenario): SimCoordinator {
    const life = (this.#lives += 1);
    const ids = this.nodes.map(({ id }) => id);
    const shards = ids.map((id, i) => ({ id: i, nodes: [...new Set([id, ids[(i + 1) % ids.length] ?? id])] }));
    const coordinator = new SimCoordinator(
      life,
      home,
      { nodes: this.#nodesFor(life, home), shards, rest: this.#rest },
      this.#in,
    );
    scenario({
      coordinator,
      nodes: ids,
      random: this.#callers.fork(life),
      note: (event, facts) => this.#note(event, { life, ...facts }),
      next: () => (this.#requests += 1),
      remembered: this.#remembered,
      store: this.store.open(coordinator.process.clock),
      keys: this.#keys,
      open: () => this.#open,
    } satisfies CoordinatorRun);
    return coordinator;
  }

  #nodesFor(life: number, home: Machine): SimCoordinatorOptions['nodes'] {
    const random = this.#lists?.fork(life);
    if (random === undefined) return this.nodes.map(({ address }) => address);
    const note = this.history.observer(home.name);
    const faults = this.history.observer('faults');
    return ({ clock }) =>
      unreliableLists({
        clock,
        random,
        nodes: this.nodes,
        beginsPartial: this.hasBank && life > 1 && random.chance(0.6),
        isHealed: () => this.hasBank && !this.#open,
        listed: (nodes) => note('listed', { life, nodes }),
        absent: (node, ms) => faults('fault', { kind: 'unlisted', hits: [node], ms }),
      });
  }

  /** An operator asks a node to kill one of its jobs, unless the run is about to end. */
  operate(id: string, role: OperatingRole, which: number, over: () => boolean): void {
    const { address } = this.node(id);
    void killAsOperator(this.#in, { machine: this.desk, role, address, which, over });
  }

  /** Callers start no more requests. */
  quieten(): void {
    this.#open = false;
  }

  thrown(error: unknown): void {
    this.uncaught.push(error);
    this.history.observer('process')('uncaught', {
      what: error instanceof Error ? (error.stack ?? error.message) : String(error),
    });
  }

  node(id: string): SimNode {
    const node = this.nodes.find((one) => one.id === id);
    if (node === undefined) throw new Error(`The simulation has no node "${id}".`);
    return node;
  }

  /** Finds a machine by its name: `c1`, `w2`. */
  machine(name: string): Machine {
    return name === this.home.name ? this.home : this.node(name).machine;
  }

  get now(): number {
    return this.loop.now / nsPerMs;
  }

  /** Calls `run` after this number of virtual ms, independently of any process. */
  after(ms: number, run: () => void): void {
    this.loop.after(ms * nsPerMs, run);
  }

  /** Lets this number of virtual ms pass. */
  pass(ms: number): Promise<void> {
    return this.loop.run(this.loop.now + ms * nsPerMs);
  }

  /** Lets time pass until the promise settles, but at most `max` ms. Returns whether it has settled. */
  async settled(promise: Promise<unknown>, max: number): Promise<boolean> {
    const state = { settled: false };
    const settle = (): void => void (state.settled = true);
    promise.then(settle, settle);
    const until = this.now + max;
    while (!state.settled && this.now < until) await this.pass(Math.min(50, until - this.now));
    return state.settled;
  }
}

/** Some constants are random, so that runs also reach the limits of small windows and blocks. */
function drawConstants(random: Random): Partial<Constants> {
  return {
    // A scripted job sends each batch as a whole, so the largest one must fit.
    windowRows: random.pick([5, 7, 16, 4_096]),
    windowBytes: random.pick([250, 1_200, 1_048_576]),
    block: random.pick([2, 16, 4_096]),
    inFlight: random.pick([512, 262_144]),
  };
}

/** Fast signatures, because nobody forges them here. Real ones would take a millisecond each. */
const cheapKeys: Keys = {
  publicKey: (seed) => createHash('sha256').update(seed).digest(),
  sign: (seed, bytes) => tag(createHash('sha256').update(seed).digest(), bytes),
  verify: (key, bytes, signature) => Buffer.compare(tag(key, bytes), signature) === 0,
};

function tag(key: Uint8Array, bytes: Uint8Array): Uint8Array {
  return Buffer.concat([createHash('sha256').update(key).update(bytes).digest(), new Uint8Array(32)]);
}

function entropyOf(random: Random): Entropy {
  return { bytes: (count) => random.bytes(count), keys: cheapKeys };
}
