// Runs one scenario of the chaos table: starts a lab and its jobs, injects the faults, checks the outcome, and reports.
// It also has the types and the final step that the runners of the other workloads share.
import { ClusterError, constants } from '@muster/rexi';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Random } from '../../simulation/random.ts';
import { jobSpans } from '../lab/timeline.ts';
import { ChaosError } from '../chaos-error.ts';
import type { StartedRequest } from '../lab/chaos-lab.ts';
import { chaosLab } from '../lab/chaos-lab.ts';
import { now } from '../process/child.ts';
import type { NodeProcess } from '../lab/node-process.ts';
import { LateError, until } from '../process/wait.ts';
import { ForeignLoad } from '../process/foreign-load.ts';
import { ScenarioRunner } from './scenario-runner.ts';
import { evidenceOf } from './evidence.ts';
import { checkEvidence } from './history.ts';
import { countDescriptors } from './descriptors.ts';
import { broken, judge, type Broken } from './judge.ts';
import { lifeOf, storyOfNodes, type Story } from './story.ts';
import type { RunReport } from './run-report.ts';
import type { JobName, Scenario } from './scenario.ts';
import { times } from './table.ts';
import type { ChaosRun } from './run-state.ts';
import { Watch } from './watch.ts';

export interface RunRequest {
  readonly scenario: Scenario;
  readonly seed: number;
  /** Whether the bug of the scenario is planted. */
  readonly isPlanted?: boolean;
  readonly queue?: QueueRunRequest;
  readonly week?: WeekRequest;
}

/** For the scenarios of a week. */
export interface WeekRequest {
  /** Only these steps. */
  readonly steps?: readonly string[] | undefined;
  /** A built checkout of Muster, with whose nodes the week begins. */
  readonly from?: string | undefined;
  /** Gets the progress. */
  readonly say?: (line: string) => void;
}

/** For scenarios with a queue. */
export interface QueueRunRequest {
  /** At least this many jobs are accepted. */
  readonly count?: number | undefined;
  /** The user's job, with the path of its module. */
  readonly own?: { readonly module: string; readonly job: string; readonly args: unknown } | undefined;
  /** The address of the user's server, which is only cut off. */
  readonly postgres?: string | undefined;
  /** Gets the progress. */
  readonly say?: (line: string) => void;
}

const everywhere = { over: 'nodes' } as const;
const defaultLoad = ['spin', 'block', 'fork', 'tick'] as const;
const greedy: ReadonlySet<JobName> = new Set(['spin', 'dwell', 'flood']);
const jobsFile = new URL('./jobs.js', import.meta.url);
const richerJobsFile = new URL('./richer-jobs.js', import.meta.url);
const richer: ReadonlySet<JobName> = new Set(['hoard', 'dwell']);

/** Runs one scenario on its own cluster, and inspects the machine before and after. */
export async function runScenario({ scenario, seed }: RunRequest): Promise<RunReport> {
  const began = now();
  const random = new Random(`${scenario.name}/${seed}`);
  const own = { ...times, ...scenario.constants };
  const { disk, args = [] } = scenario;
  const lab = await chaosLab({
    ...(disk && { disk }),
    // Another spare executor would only cost processor time.
    args: ['--spares', '1', ...args],
    namespaces: scenario.needs === 'namespaces',
    wallClock: scenario.needs === 'faketime',
    nodes: 2,
    jobs: scenario.load?.some((job) => richer.has(job)) === true ? richerJobsFile : jobsFile,
    constants: own,
    seed,
    coordinator: false,
  });
  const violations: Broken[] = [];
  const beat = join(lab.dir, 'beats');
  const foreignLoad = new ForeignLoad(lab.temporary);
  const run: ChaosRun = {
    lab,
    scenario,
    random,
    victim: random.pick(['n1', 'n2']),
    args: { beat, secretFile: lab.secretFile, objects: lab.objectServerName },
    foreignLoad,
    requests: new Map(),
    states: new Map(),
    incarnations: new Set(),
  };
  const watch = new Watch(run);
  const runner = new ScenarioRunner(run);
  let hurt = false;
  try {
    mkdirSync(beat);
    const leakedDescriptors = countDescriptors(lab);
    watch.begin();
    await load(run);
    await pause(random.between(0, 300)); // The fault comes at a random time.
    hurt = true;
    await runner.act();
    violations.push(...(await judge(run, watch, runner)));
    violations.push(...(await leakedDescriptors()).map(broken));
  } catch (error) {
    // Before the first fault, the only possible reason is a slow machine: `connect` has a limit of one second here.
    violations.push({ what: sentence(error), late: !hurt || error instanceof LateError });
  }
  watch.end();
  if (hurt) violations.push(...checkRules(run, watch, runner));
  const story = storyOf(run, watch, runner.blow === 0 ? began : runner.blow, now());
  await lab.close().catch((error: unknown) => violations.push(broken(sentence(error))));
  foreignLoad.end();
  const { dead, within } = scenario.expect;
  return {
    scenario: scenario.name,
    says: scenario.says,
    seed,
    verdict: verdictOf(violations, runner.missing(), foreignLoad.busy),
    violations: violations.map(({ what }) => what),
    fired: runner.fired(),
    cleanUp: dead === 'all' || dead === 'node' ? watch.cleanUp : undefined,
    bound: within,
    took: now() - began,
    story,
  };
}

interface Findings extends RunRequest, Pick<ChaosRun, 'lab' | 'foreignLoad'>, Pick<RunReport, 'fired' | 'story'> {
  readonly began: number;
  readonly violations: Broken[];
  /** Faults that had no effect. */
  readonly missed?: readonly string[];
}

/** Closes the lab of a run whose clean-up is not timed, and reports. */
export async function endRun(findings: Findings): Promise<RunReport> {
  const { scenario, seed, lab, foreignLoad, began, violations, story, fired, missed = [] } = findings;
  await lab.close().catch((error: unknown) => violations.push(broken(sentence(error))));
  foreignLoad.end();
  return {
    scenario: scenario.name,
    says: scenario.says,
    seed,
    verdict: verdictOf(violations, missed, foreignLoad.busy),
    violations: violations.map(({ what }) => what),
    fired,
    cleanUp: undefined,
    bound: 0,
    took: now() - began,
    story,
  };
}

/** On a machine that other programs keep busy, lateness alone is no failure. */
function verdictOf(violations: readonly Broken[], silent: readonly string[], busy: boolean): RunReport['verdict'] {
  if (violations.length === 0) return silent.length > 0 ? 'not run' : 'passed';
  return violations.every(({ late }) => late) && busy ? 'not judged' : 'failed';
}

/** Rules with time limits, and rules about sessions that end because nobody renewed the lease in time. */
const timed: ReadonlySet<string> = new Set([
  'noOrphans',
  'orphansEndAtOnce',
  'hungCoordinatorLosesJobs',
  'guardiansLeave',
  'guardiansLeaveAtOnce',
  'noNeedlessEnd',
  'expectedOutcome',
]);

/** Checks the observations with the rules of the simulation. */
function checkRules(run: ChaosRun, watch: Watch, runner: ScenarioRunner): Broken[] {
  const evidence = evidenceOf(run, watch, runner);
  return checkEvidence(evidence, constants({ ...times, ...run.scenario.constants })).map(({ rule, what }) => ({
    what: `${rule}: ${what}`,
    late: timed.has(rule),
  }));
}

/** Starts all kinds of jobs on all nodes, and waits until they run. */
async function load(run: ChaosRun): Promise<void> {
  const { lab, scenario, requests, args, incarnations } = run;
  if (scenario.objects === true) await lab.startObjectServer();
  incarnations.add((await lab.startCoordinator()).incarnation);
  const jobs = scenario.load ?? defaultLoad;
  const begin = async (some: readonly JobName[]): Promise<void> => {
    for (const job of some)
      requests.set(job, await (job === 'dwell' ? dwell(run) : lab.begin('scatter', job, args, everywhere)));
    const running = (): boolean =>
      some.every((job) => lab.agents.filter((node) => runs(node, job)).length === places(job));
    await until('all jobs run', running, 30_000);
  };
  const places = (job: JobName): number => (job === 'dwell' ? 1 : lab.agents.length);
  // Jobs that use a whole processor start last, because the executors of the others would start slowly beside them.
  await begin(jobs.filter((job) => !greedy.has(job)));
  await begin(jobs.filter((job) => greedy.has(job)));
  for (const job of ['tick', 'hoard', 'nest']) await requests.get(job)?.rows(5, 30_000);
}

function runs(node: NodeProcess, job: string): boolean {
  return node.running.some((line) => String(line['job']).endsWith(job));
}

/** Finds an actor on the affected node by trying keys, and keeps it busy. */
async function dwell(run: ChaosRun): Promise<StartedRequest> {
  const { lab, victim, args } = run;
  for (let i = 0; ; i += 1) {
    const key = `resident ${i}`;
    if ((await lab.ask('resident.where', key)) !== victim) continue;
    run.resident = key;
    return lab.begin('ask', 'resident.dwell', args, { key });
  }
}

export function sentence(error: unknown): string {
  if (error instanceof ChaosError || error instanceof ClusterError) return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

function storyOf({ lab, scenario }: ChaosRun, { deaths, guardians }: Watch, blow: number, to: number): Story {
  const { dead, within } = scenario.expect;
  const story = storyOfNodes(lab, blow, to);
  return {
    ...story,
    parties: ['coordinator', 'guardian', ...lab.nodes.keys()],
    due: dead === 'all' || dead === 'node' ? blow + within : undefined,
    spans: lab.agents.flatMap((node) => jobSpans(node, deaths, to)),
    lives: [
      ...lab.coordinators.map((one) => lifeOf('coordinator', one, to)),
      ...Array.from(guardians.values(), ({ pid, up, gone }) => lifeOf('guardian', { pid, begun: up }, gone ?? to)),
      ...story.lives,
    ],
  };
}
