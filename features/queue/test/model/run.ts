// One seed: a random queue with its nodes and services, a time of faults, and a calm in which everything has to finish.
import { settingsOf, type QueueOptions } from '../../src/actor/declaration.ts';
import { Ledger } from './ledger.ts';
import { jobNames, Activations } from './activations.ts';
import { SimulatedNode } from './node.ts';
import type { Bug } from './planted.ts';
import { Calls, Service } from './service.ts';
import { World } from './world.ts';

const stormMs = 40_000;
/** Enough for the last fault, the longest job and lease, and a backlog at the lowest rate. */
const calmMs = 600_000;

export interface Report {
  /** The first broken promise. */
  readonly broken: string | undefined;
  readonly story: readonly string[];
  readonly jobs: number;
  readonly attempts: number;
  readonly faults: number;
}

export async function simulate(seed: number, bug?: Bug): Promise<Report> {
  return new Run(new World(seed, bug)).report();
}

function optionsOf(world: World): QueueOptions {
  const missed = world.pick(['all', 'all', 'once', 'skip']);
  return {
    lease: world.pick([1_000, 2_000, 5_000]),
    perNode: world.pick([1, 3, 8]),
    concurrency: world.pick([Infinity, Infinity, 2, 5]),
    rate: world.pick([undefined, undefined, { max: 4, ms: 1_000 }]),
    perKey: { concurrency: world.pick([1, 1, 2, Infinity]), rate: world.pick([undefined, { max: 2, ms: 1_500 }]) },
    attempts: world.pick([1, 3]),
    crashes: world.pick([2, 10]),
    backoff: { first: 200 },
    onFailed: world.extra(0.5) ? 'a' : undefined,
    maxJobs: world.pick([10, 1_000, 1_000]),
    keep: world.pick([undefined, { completed: { count: 3 }, failed: { count: 3 } }]),
    schedules: world.chance(0.6) ? { often: { job: 'a', every: 2_000, missed } } : undefined,
  };
}

class Run {
  readonly #world: World;
  readonly #activations: Activations;
  readonly #hasSchedule: boolean;
  readonly #calls: Calls = new Calls();
  readonly #services: readonly Service[];
  /** The runners that each node has had. */
  readonly #nodes: SimulatedNode[][];
  #faults = 0;

  constructor(world: World) {
    const options = optionsOf(world);
    const settings = settingsOf(options);
    world.tell(JSON.stringify(options));
    this.#world = world;
    this.#hasSchedule = settings.schedules.size > 0;
    this.#activations = new Activations(world, new Ledger(world, settings), settings);
    this.#services = ['service 1', 'service 2'].map((name) => new Service(this.#activations, this.#calls, name));
    this.#nodes = Array.from({ length: 1 + world.int(3) }, () => []);
    for (const index of this.#nodes.keys()) this.#startRunner(index);
  }

  async report(): Promise<Report> {
    const [world, { ledger }] = [this.#world, this.#activations];
    this.#repeat(world.pick([500, 2_000]), () => world.pick(this.#services).act());
    this.#repeat(world.pick([1_500, 5_000]), () => this.#fault());
    await this.#until(() => false, stormMs);
    world.isCalm = true;
    world.tell('Faults stop.');
    await this.#finish();
    const { broken, story } = world;
    return { broken, story, jobs: ledger.jobs.size, attempts: ledger.begun, faults: this.#faults };
  }

  async #finish(): Promise<void> {
    const [world, { ledger }, calls] = [this.#world, this.#activations, this.#calls];
    const [service, { occurred }] = [this.#services[0]!, ledger];
    const open = (): string[] =>
      [...ledger.jobs].flatMap(([id, job]) => (job.state === 'open' && !job.isRemoved ? [id] : []));
    let resuming = 0;
    const isOver = (): boolean => {
      // A pause may still be on its way, and its resume may have failed.
      if ((resuming += 1) % 5 === 1) void service.queue.resume().catch(() => undefined);
      if (this.#nodes.flat().some(({ isDraining }) => isDraining)) return false;
      return calls.open === 0 && open().length === 0 && (!this.#hasSchedule || ledger.occurred !== occurred);
    };
    const hasFinished = await this.#until(isOver, calmMs);
    world.check(
      hasFinished,
      `Without faults, something does not finish: ${calls.open} calls, jobs [${open().join(' ')}]`,
    );
    for (const { state, isRemoved, number } of ledger.jobs.values())
      world.check(state !== 'open' || !isRemoved, `The job of the add ${number} was removed before it had finished.`);
    world.check(ledger.unhandled.size === 0, `No job of onFailed follows [${[...ledger.unhandled].join(' ')}].`);
    world.check(ledger.handledEarly.size === 0, `onFailed was early for [${[...ledger.handledEarly].join(' ')}].`);
    for (const check of calls.atEnd) check();
  }

  async #until(holds: () => boolean, ms: number): Promise<boolean> {
    const { clock } = this.#world;
    for (const end = clock.now() + ms; clock.now() < end && this.#world.broken === undefined;) {
      if (holds()) return true;
      // No multiple of the schedule's time, at which a job might always run.
      await clock.pass(730);
    }
    return false;
  }

  #repeat(ms: number, act: () => void): void {
    const world = this.#world;
    world.clock.after(world.int(ms), () => world.isCalm || (act(), this.#repeat(ms, act)));
  }

  #startRunner(index: number): void {
    const runners = this.#nodes[index]!;
    const before = runners.map(({ machine }) => machine.name);
    const jobs = index > 0 && this.#world.chance(0.2) ? ['a'] : jobNames;
    runners.push(new SimulatedNode(this.#activations, `node ${index + 1}`, jobs, before));
  }

  #fault(): void {
    const [world, activations] = [this.#world, this.#activations];
    const index = world.int(this.#nodes.length);
    const [node, activation] = [this.#nodes[index]!.at(-1)!, world.pick(activations.living) ?? activations.begin()];
    const [service, ms] = [world.pick(this.#services), world.int(world.pick([1_000, 5_000, 15_000]))];
    const until = world.clock.now() + ms;
    const replace = (): void => {
      if (node.machine.isDead) return;
      node.kill();
      world.clock.after(world.int(2_000), () => this.#startRunner(index));
    };
    const faults: Record<string, () => unknown> = {
      [`${node.machine.name} is killed`]: replace,
      [`${node.machine.name} is stopped`]: () => node.stop(ms),
      [`${node.machine.name} is drained`]: () => node.drain(ms, replace),
      [`${node.machine.name} is cut off`]: () => (node.machine.cutUntil = until),
      [`${service.machine.name} is cut off`]: () => (service.machine.cutUntil = until),
      [`${activation.machine.name} is killed`]: () => activation.kill(),
      [`${activation.machine.name} is stopped`]: () => (activation.machine.stoppedUntil = until),
      [`${activation.machine.name} is cut off`]: () => (activation.machine.cutUntil = until),
      [`${activation.machine.name} takes a snapshot`]: () => activation.machine.run(() => activation.takeSnapshot()),
      'another activation begins': () => activations.begin(),
      'the log is away': () => (activations.awayUntil = until),
    };
    if (!world.isSteady)
      faults[`the time of ${activation.machine.name} jumps`] = () =>
        (activation.machine.offset += world.pick([-ms, 2 * ms]));
    const [what, happen] = world.pick(Object.entries(faults));
    world.tell(`FAULT: ${what} (${ms} ms)`);
    this.#faults += 1;
    happen();
  }
}
