/* oxlint-disable no-restricted-globals -- a rejection that nobody handles is told to the process */
// `simulate`, the entry point of the deterministic simulation. It builds a `World` from a seed, runs a scenario while
// faults are injected, heals everything, ends the coordinator, and checks the history.
import { badOptions, shown, refuseUnknown } from '@muster/base';
import type { Constants, Failpoint } from '@muster/rexi';
import type { Script } from './scripted/script.ts';
import type { Violation } from './checker/violation.ts';
import { check } from './checker/check.ts';
import type { Fault, FaultKind } from './faults/fault.ts';
import { Injector } from './faults/injector.ts';
import { checkLiveness } from './faults/liveness.ts';
import { planFaults } from './faults/plan.ts';
import type { History } from './history/history.ts';
import { Random } from './simulation/random.ts';
import { objects } from './scenario/objects.ts';
import { actors } from './scenario/actors.ts';
import { audit, bank } from './scenario/bank.ts';
import { bursts } from './scenario/bursts.ts';
import { crowded } from './scenario/crowded.ts';
import { durable } from './scenario/durable.ts';
import { nested } from './scenario/nested.ts';
import { supervised } from './scenario/supervised.ts';
import { sharded } from './scenario/sharded.ts';
import { simJobs } from './scenario/jobs.ts';
import { brief, brittle, fickle, mixed, patient, quiet, sparse, streams } from './scenario/workload.ts';
import type { SimCoordinator } from './machines/sim-coordinator.ts';
import type { Scenario } from './scenario/workload.ts';
import { simulateWallClock } from './simulation/wall-clock.ts';
import { World } from './simulation/world.ts';

export type ScenarioName =
  | 'mixed'
  | 'quiet'
  | 'sparse'
  | 'streams'
  | 'objects'
  | 'fickle'
  | 'patient'
  | 'actors'
  | 'brittle'
  | 'supervised'
  | 'sharded'
  | 'nested'
  | 'durable'
  | 'bank'
  | 'crowded'
  | 'bursts';

export const scenarios: Readonly<Record<ScenarioName, Scenario>> = {
  mixed,
  quiet,
  sparse,
  streams,
  objects,
  fickle,
  patient,
  actors,
  brittle,
  supervised,
  sharded,
  nested,
  durable,
  bank,
  crowded,
  bursts,
};

export type Mode = 'safety' | 'liveness';

/** How a coordinator ends: properly, without waiting for its end, by SIGKILL, or with its machine. */
export type Ending = (typeof endings)[number];
const endings = ['close', 'exit', 'kill', 'lose'] as const;

export interface SimulateOptions {
  /** All randomness comes from it. */
  readonly seed: number | string;
  /** Number of worker nodes. Default: 2 to 4, depending on the seed. */
  readonly nodes?: number;
  /** The callers' workload. Default: depends on the seed, mostly `mixed`. */
  readonly scenario?: ScenarioName | Scenario;
  /** The jobs of the nodes. Default: `simJobs`. */
  readonly jobs?: Readonly<Record<string, Script>>;
  /** A schedule, the kinds of faults for a random one, or none. Default: random faults of all kinds. */
  readonly faults?: readonly Fault[] | { readonly kinds: readonly FaultKind[]; readonly every?: number };
  /**
   * `safety` (default): after the faults, everything heals, and the coordinator ends in some way. `liveness`: after the faults,
   * a core of the cluster heals and the rest stays broken. Requests to the core must succeed two leases later.
   */
  readonly mode?: Mode;
  /** How the coordinator ends. Default: random. */
  readonly ending?: Ending;
  /** Duration of requests and faults in virtual ms, without the end of the run. Default: 60,000. */
  readonly duration?: number;
  /** Whether a second coordinator uses the same nodes. Default: depends on the seed, and never with your own scenario. */
  readonly rival?: boolean;
  /**
   * Whether coordinators get lists of nodes that are late, partial, empty, stale or reordered. Default: depends on the seed,
   * and never with your own scenario.
   */
  readonly lists?: boolean;
  /**
   * Whether coordinators end sessions that nobody has used for some seconds. The nodes then have no actors, which would keep sessions.
   * Default: depends on the seed, and never with a given scenario.
   */
  readonly rests?: boolean;
  /** Whether the nodes dial the coordinators, so that a guardian can connect only while its coordinator lives. Default: no. */
  readonly dials?: boolean;
  /** The enabled failpoints of the code. Default: a quarter of them, depending on the seed. */
  readonly failpoints?: readonly Failpoint[];
  /** Protocol constants. Default: some are random, the others have their defaults. */
  readonly constants?: Partial<Constants>;
}

export interface SimulationResult {
  readonly seed: number | string;
  readonly history: History;
  readonly violations: readonly Violation[];
  /** The schedule, and how often faults of each kind had an effect. */
  readonly faults: readonly Fault[];
  readonly fired: ReadonlyMap<FaultKind, number>;
  /** How often each failpoint has fired. Absent: never. */
  readonly failpoints: ReadonlyMap<Failpoint, number>;
  /** Number of simulated events, and the duration in virtual ms. */
  readonly events: number;
  readonly simulated: number;
}

/** Longer than all time limits: a lease, its margins, and a guardian that must wait for it. */
const aftermath = 16_000;

/** Time in ms for all accounts of a bank to answer after the faults. */
const auditMs = 90_000;

/** Runs a whole cluster under virtual time, ends it, and checks its history. */
export async function simulate(options: SimulateOptions): Promise<SimulationResult> {
  refuseUnknown(
    options,
    [
      ...(['seed', 'nodes', 'scenario', 'jobs', 'faults', 'mode', 'ending', 'duration'] as const),
      ...(['rival', 'lists', 'rests', 'dials', 'failpoints', 'constants'] as const),
    ],
    'simulate',
  );
  const { seed, duration = 60_000, mode = 'safety' } = options;
  const world = newWorld(options);
  const faults = scheduleOf(options, world, duration);
  const injector = new Injector(world);
  const unhandled = (error: unknown): void => world.thrown(error);
  // The garbage collector finds leaks at any time, also those of code that ran before. No seed could repeat that.
  const warned = (warning: Error): void => void (warning.name === 'MusterLeak' || world.thrown(warning));
  process.on('unhandledRejection', unhandled);
  process.on('warning', warned);
  const realWallClock = simulateWallClock();
  try {
    world.begin();
    injector.schedule(faults);
    await world.pass(duration);
    if (mode === 'liveness') await checkLiveness(world, injector);
    world.quieten();
    injector.heal();
    if (world.hasBank) await auditBank(world);
    await end(world, options.ending);
  } catch (error) {
    world.thrown(error); // The run did not finish. Its history is checked anyway.
  } finally {
    realWallClock();
    process.off('unhandledRejection', unhandled);
    process.off('warning', warned);
  }
  const { history, loop, constants } = world;
  return {
    seed,
    history,
    violations: check(history.events, constants),
    faults,
    fired: injector.fired,
    failpoints: world.failpoints.fired,
    events: loop.events,
    simulated: world.now,
  };
}

function newWorld(options: SimulateOptions): World {
  const { seed, nodes, scenario, constants, rival, lists, failpoints, dials = false } = options;
  const own = typeof scenario === 'function';
  if (typeof scenario === 'string' && !Object.hasOwn(scenarios, scenario))
    throw badOptions(`scenario is a function, or one of ${Object.keys(scenarios).join(', ')}; got ${shown(scenario)}.`);
  const rests = options.rests ?? (scenario === undefined && new Random(`${seed}/sessions rest`).chance(0.1));
  const jobs = rests ? withoutActors(options.jobs ?? simJobs) : options.jobs;
  const second = rival ?? (!own && new Random(`${seed}/rival`).chance(0.3));
  const special = (['sharded', 'nested', 'durable', 'crowded'] as const).find((name) =>
    new Random(`${seed}/${name}`).chance(0.1),
  );
  const mayBank = scenario === undefined && special === undefined && jobs === undefined;
  if (scenario === 'bank' || (mayBank && new Random(`${seed}/bank`).chance(0.12))) return bankWorld(options);
  const world = new World({
    seed,
    nodes: nodes ?? 2 + (typeof seed === 'number' ? seed % 3 : 1),
    scenario: (life) => chosen(life),
    ...(constants && { constants }),
    ...(jobs && { jobs }),
    ...(failpoints && { failpoints }),
    ...(second && { rival: brief }),
    // The core that must answer may not be missing in a list meanwhile.
    lists: lists ?? (!own && options.mode !== 'liveness' && new Random(`${seed}/is listed`).chance(0.15)),
    rests,
    dials,
  });
  const others = world.random.fork('scenario').weighed({
    mixed: 6,
    streams: 3,
    quiet: 1,
    objects: 2,
    fickle: 2,
    patient: 2,
    actors: 2,
    brittle: 1,
    supervised: 1,
  });
  const drawn = special ?? others;
  const chosen = typeof scenario === 'function' ? scenario : scenarios[scenario ?? (rests ? 'sparse' : drawn)];
  return world;
}

function bankWorld(options: SimulateOptions): World {
  const { seed, nodes, constants, jobs, rival, lists, failpoints, dials = false } = options;
  const random = new Random(`${seed}/kind of bank`);
  const [isShared, hasRival, hasLists] = [random.chance(0.35), random.chance(0.6), random.chance(0.6)];
  return new World({
    seed,
    // Two lists that each lack a node must have one in common, which tells of the others.
    nodes: nodes ?? 3 + random.int(2),
    scenario: bank,
    bank: isShared ? 'shared' : 'on the nodes',
    ...(constants && { constants }),
    ...(jobs && { jobs }),
    ...(failpoints && { failpoints }),
    ...((rival ?? hasRival) && { rival: bank }),
    lists: lists ?? (hasLists && options.mode !== 'liveness'),
    dials,
  });
}

async function auditBank(world: World): Promise<void> {
  const { coordinator, history } = world;
  if (coordinator === undefined) return;
  const note = history.observer('auditor');
  // Transfers that are under way end first.
  await world.pass(aftermath);
  await world.settled(audit(coordinator, note), auditMs);
}

function withoutActors(jobs: Readonly<Record<string, Script>>): Readonly<Record<string, Script>> {
  return Object.fromEntries(Object.entries(jobs).filter(([name]) => !name.includes('.')));
}

function scheduleOf({ faults }: SimulateOptions, world: World, duration: number): readonly Fault[] {
  if (Array.isArray(faults)) return faults as readonly Fault[];
  const nodes = world.nodes.map(({ id }) => id);
  return planFaults({
    random: world.random.fork('faults'),
    nodes,
    duration,
    ...(faults as { kinds: readonly FaultKind[] } | undefined),
  });
}

async function close(world: World, coordinator: SimCoordinator): Promise<void> {
  coordinator.closed = true;
  const done = await world.settled(coordinator.cluster.close(), aftermath);
  world.history.observer('world')('closed', { life: coordinator.life, done });
}

/** Closes without waiting for the end. Its queue is lost, completely or after one or two frames. */
function exitWithoutWaiting(coordinator: SimCoordinator, frames: number): void {
  void coordinator.cluster.close();
  if (frames === 0) coordinator.process.kill();
  else coordinator.process.killAfter(frames);
  coordinator.process.clock.after(50, () => coordinator.process.kill());
}

/** Ends the coordinator in one of several ways. Nothing of it may remain some time later. */
async function end(world: World, given?: Ending): Promise<void> {
  const note = world.history.observer('world');
  const random = world.random.fork('end');
  await world.pass(random.between(0, 3_000));
  const drawn = random.pick(endings);
  const how = given ?? drawn;
  note('ending', { how });
  const { coordinator, rival } = world;
  if (rival !== undefined) await close(world, rival);
  if (coordinator !== undefined && !coordinator.process.isDead) {
    if (how !== 'close') {
      const hits = how === 'lose' ? ['c', 'g'] : ['c'];
      const kind = how === 'lose' ? 'lose-coordinator' : 'kill-coordinator';
      world.history.observer('faults')('fault', { kind, hits, ms: aftermath });
    }
    if (how === 'kill') coordinator.process.kill();
    else if (how === 'exit') exitWithoutWaiting(coordinator, random.int(3));
    else if (how === 'lose') world.home.lose();
    else await close(world, coordinator);
  }
  await world.pass(aftermath);
  for (const { id, agent, objects, alive } of world.nodes) {
    const jobs = agent?.jobs.all.map(({ task, state }) => `${task.ref} ${state}`) ?? [];
    const { objects: kept = 0, bytes = 0, jobs: owners = 0, sessions = 0 } = objects?.table.stats() ?? {};
    note('left', {
      node: id,
      alive: [...alive],
      jobs,
      tombstones: agent?.jobs.table.tombstones ?? 0,
      kept,
      bytes,
      owners,
      sessions,
    });
  }
  note('over', {
    guardians: [coordinator, rival].flatMap((one) => one?.guardians.filter(({ process: { isDead } }) => !isDead) ?? [])
      .length,
    peak: world.network.peak,
  });
}
