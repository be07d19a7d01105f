// A sweep from top to bottom:
//
//   plan.ts          which fault comes at which step
//   trial-run.ts     one such trial: load, fault, verdict, check
//   ordinary-day.ts  the faults that operators cause on purpose
//   deployment.ts    the lab, with the user's service in it
//   traffic.ts       reads the messages at the proxies, and halts them at a step
import { messageOf } from '@muster/base';
import { duration, many } from '@muster/base/text';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ChaosError } from '../chaos-error.ts';
import { now } from '../process/child.ts';
import { junitReport } from '../report/junit.ts';
import { reportPage, type Reported } from '../report/page.ts';
import { storySince } from '../runs/story.ts';
import { Deployment } from './deployment.ts';
import { checkSweep, repetitionOf, type SweepOptions } from './options.ts';
import { faults, matches, nameOf, patternOf, planOf, steps, wholePlan, type Trial } from './plan.ts';
import { TrialRun } from './trial-run.ts';

/** The trials of a sweep that has passed, by name. */
export interface SweepResult {
  readonly passed: readonly string[];
  readonly skipped: readonly { readonly name: string; readonly why: string }[];
}

/** The name of the trial without a fault. */
const calm = 'no-fault';

/**
 * Starts nodes and your service, and runs your load again and again, with a fault at each step of the protocol. After each fault, no process,
 * object or temporary file may be left, and your check must pass. This is `muster chaos` as a function. It needs Linux.
 * @example
 * await chaosSweep({ jobs: 'jobs.ts', service: ['node', 'server.js'], load: 'node load.mjs', check: 'node check.mjs' });
 * @throws ChaosError with all failed trials, or if nothing was tested; ClusterError `bad_options`
 */
export async function chaosSweep(options: SweepOptions): Promise<SweepResult> {
  checkSweep(options);
  const { only = [], skip = [], report, junit } = options;
  const chosen = only.filter((name) => name !== calm).flatMap((name) => planOf(patternOf(name)));
  const unwanted = skip.map(patternOf);
  if (!existsSync('/proc/self/stat')) throw new ChaosError('A sweep reads /proc. Run it on Linux, or in a container.');
  await using deployment = new Deployment(options);
  const sweep = new Sweep(deployment, options);
  try {
    if (only.length === 0 || only.includes(calm)) await sweep.run(undefined, '');
    // What fails without a fault would fail with each one.
    const all = sweep.failures.length > 0 ? [] : only.length > 0 ? chosen : wholePlan(sweep.jobs.slice(1));
    const plan = all.filter((trial) => !unwanted.some((pattern) => matches(trial, pattern)));
    for (const [at, trial] of plan.entries()) await sweep.run(trial, `${at + 1}/${plan.length}`);
    return sweep.conclude();
  } finally {
    if (report !== undefined) write(report, reportPage(sweep.reports, sweep.skipped));
    if (junit !== undefined) write(junit, junitReport(sweep.reports, sweep.skipped));
  }
}

class Sweep {
  readonly reports: Reported[] = [];
  readonly skipped: { name: string; why: string }[] = [];
  /** The jobs of the load, in the order of their first casts. */
  jobs: readonly string[] = [];
  readonly #deployment: Deployment;
  readonly #options: SweepOptions;
  readonly #unreached: Trial[] = [];
  readonly #unseen: Set<string> = new Set();

  constructor(deployment: Deployment, options: SweepOptions) {
    this.#deployment = deployment;
    this.#options = options;
  }

  get failures(): Reported[] {
    return this.reports.filter(({ verdict }) => verdict === 'failed');
  }

  /** Runs a trial, or else the load alone. `place` is for the progress. */
  async run(trial: Trial | undefined, place: string): Promise<void> {
    const name = trial ? nameOf(trial) : calm;
    await this.#deployment.open();
    const report = trial && this.#obstacleOf(trial) ? undefined : await this.#attempt(name, trial);
    const why = (trial && this.#obstacleOf(trial)) ?? '';
    if (report === undefined) this.skipped.push({ name, why });
    else this.reports.push(report);
    const outcome = report ? `${report.verdict} (${duration(report.took)})` : `skipped: ${why}`;
    this.#options.onProgress?.(`${place.padStart(5)}  ${name.padEnd(36)} ${outcome}`);
    // What one trial has left must not fail the next.
    if (report?.verdict === 'failed') await this.#deployment.stop();
  }

  /** @throws ChaosError unless the sweep has passed */
  conclude(): SweepResult {
    const { failures, reports, skipped } = this;
    for (const line of this.#unseen) this.#options.onProgress?.(line);
    if (reports.length === 0) throw new ChaosError('Nothing was tested: all of the chosen trials were skipped.');
    if (failures.length === 0) return { passed: reports.map(({ scenario }) => scenario), skipped };
    const each = failures.map(({ scenario, says, violations }) =>
      [`${scenario}: ${says}`, ...violations].join('\n').replaceAll('\n', '\n  '),
    );
    throw new ChaosError([`${failures.length} of ${many(reports.length, 'trial')} failed.`, ...each].join('\n\n'));
  }

  /** Undefined: the load does not reach the step. */
  async #attempt(name: string, trial: Trial | undefined): Promise<Reported | undefined> {
    const { lab, traffic, service } = this.#deployment;
    const began = now();
    const run = new TrialRun(this.#deployment, this.#options);
    const { findings } = run;
    await (trial ? run.run(trial) : run.calm()).catch((error: unknown) => findings.push(messageOf(error)));
    this.#options.signal?.throwIfAborted();
    for (const line of run.unseen) this.#unseen.add(line);
    if (trial === undefined) this.jobs = run.jobs;
    const hasStarted = lab.agents.some(({ history }) =>
      history.some(({ event }) => ['start', 'actor-up'].includes(event)),
    );
    if (trial ? traffic.jobs.size === 0 : run.jobs.length === 0 || !hasStarted)
      findings.push(
        'No job has started. The load must make the service run one, through connect() without nodes, or Cluster.local.',
      );
    if (trial && run.met === undefined && findings.length === 0) return void this.#unreached.push(trial);
    const met = run.met ? ` The job was ${run.met.job} on ${run.met.node}.` : '';
    return {
      scenario: name,
      says: trial ? `${steps[trial.step]}, ${faults[trial.fault]}.${met}` : 'The load runs without a fault.',
      verdict: findings.length === 0 ? 'passed' : 'failed',
      violations:
        findings.length === 0 ? [] : [...findings, ...this.#errorsSince(began), repetitionOf(name, this.#options)],
      took: now() - began,
      story: storySince(lab, service, began, run.blow),
    };
  }

  /** The last errors of jobs, which often explain a failed load. */
  #errorsSince(began: number): string[] {
    const exits = this.#deployment.lab.agents.flatMap((node) => node.lines('exit'));
    const failed = exits.filter(({ at, code }) => at >= began && code === 'job_failed');
    return [...new Set(failed.map(({ job, why }) => `The job ${String(job)} has failed: ${String(why)}`))].slice(-3);
  }

  #obstacleOf({ step, fault, job }: Trial): string | undefined {
    const { isLocal, listed } = this.#deployment;
    if (this.#unreached.some((other) => other.step === step && other.job === job))
      return 'the load does not reach this step';
    if (isLocal && (fault === 'add-node' || fault === 'remove-node'))
      return 'Cluster.local has a fixed number of nodes';
    return fault === 'remove-node' && listed.length === 1 ? 'there is only one node' : undefined;
  }
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}
