// A sweep from top to bottom:
//
//   plan.ts          which fault comes at which step
//   trial-run.ts     one such trial: load, fault, verdict, check
//   ordinary-day.ts  the faults that operators cause on purpose
//   background.ts    the fault for the jobs of queues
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
import { queuedSince } from './background.ts';
import { Deployment } from './deployment.ts';
import { checkSweep, repetitionOf, type SweepOptions } from './options.ts';
import {
  faults,
  matches,
  nameOf,
  patternOf,
  plainTrials,
  planOf,
  steps,
  wholePlan,
  type PlainTrial,
  type Trial,
} from './plan.ts';
import { lastWordsOf } from './task.ts';
import { TrialRun } from './trial-run.ts';

/** The trials of a sweep that has passed, by name. */
export interface SweepResult {
  readonly passed: readonly string[];
  readonly skipped: readonly { readonly name: string; readonly why: string }[];
}

/** A suspicion must come up so many times in a row. */
const attempts = 3;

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
  const patternsOf = (names: readonly string[]): Partial<Trial>[] =>
    names.filter((name) => !Object.hasOwn(plainTrials, name)).map(patternOf);
  const [chosen, unwanted] = [patternsOf(only), patternsOf(skip)];
  if (!existsSync('/proc/self/stat')) throw new ChaosError('A sweep reads /proc. Run it on Linux, or in a container.');
  await using deployment = new Deployment(options);
  const sweep = new Sweep(deployment, options);
  try {
    await sweep.run('no-fault', '');
    const { jobs, queued } = sweep;
    const ifWanted = (name: PlainTrial): PlainTrial[] =>
      (only.length === 0 || only.includes(name)) && !skip.includes(name) ? [name] : [];
    const all = only.length > 0 ? chosen.flatMap((pattern) => planOf(pattern, jobs, queued)) : wholePlan(jobs, queued);
    const plan = [
      ...ifWanted('leaks'),
      ...all.filter((trial) => !unwanted.some((pattern) => matches(trial, pattern))),
      ...(deployment.isLocal ? ifWanted('local-nodes') : []),
    ];
    // What fails without a fault would fail with each one.
    if (sweep.failures.length === 0)
      for (const [at, trial] of plan.entries()) await sweep.run(trial, `${at + 1}/${plan.length}`);
    if (sweep.reports.length === 1 && sweep.failures.length === 0 && only.join() !== 'no-fault')
      throw new ChaosError('Nothing was tested: all of the chosen trials were skipped.');
  } catch (error) {
    sweep.reports.push({
      scenario: 'sweep',
      says: 'The sweep could not go on.',
      verdict: 'failed',
      violations: [messageOf(error)],
      took: 0,
    });
  }
  if (report !== undefined) write(report, reportPage(sweep.reports, sweep.skipped));
  if (junit !== undefined) write(junit, junitReport(sweep.reports, sweep.skipped));
  options.signal?.throwIfAborted();
  return sweep.conclude();
}

class Sweep {
  readonly reports: Reported[] = [];
  readonly skipped: { name: string; why: string }[] = [];
  /** The jobs of the load, the longest first. */
  jobs: readonly string[] = [];
  /** The jobs that only queues have started. */
  queued: readonly string[] = [];
  readonly #deployment: Deployment;
  readonly #options: SweepOptions;
  readonly #unseen: Set<string> = new Set();
  #mustReset = false;

  constructor(deployment: Deployment, options: SweepOptions) {
    this.#deployment = deployment;
    this.#options = options;
  }

  get failures(): Reported[] {
    return this.reports.filter(({ verdict }) => verdict === 'failed');
  }

  /** `place` is for the progress. */
  async run(trial: Trial | PlainTrial, place: string): Promise<void> {
    const name = typeof trial === 'string' ? trial : nameOf(trial);
    await this.#prepare(trial === 'local-nodes');
    const obstacle = typeof trial === 'string' ? undefined : this.#obstacleOf(trial);
    const outcome = obstacle === undefined ? await this.#decide(name, trial) : this.#skip(name, obstacle);
    this.#options.onProgress?.(`${place.padStart(5)}  ${name.padEnd(36)} ${outcome}`);
  }

  /** @throws ChaosError unless the sweep has passed */
  conclude(): SweepResult {
    const { failures, reports, skipped } = this;
    for (const line of this.#unseen) this.#options.onProgress?.(line);
    if (failures.length === 0) return { passed: reports.map(({ scenario }) => scenario), skipped };
    const each = failures.map(({ scenario, says, violations }) =>
      [`${scenario}: ${says}`, ...violations].join('\n').replaceAll('\n', '\n  '),
    );
    throw new ChaosError([`${failures.length} of ${many(reports.length, 'trial')} failed.`, ...each].join('\n\n'));
  }

  /** What one trial has left must not fail the next. */
  async #prepare(hasOwnNodes: boolean): Promise<void> {
    if (this.#mustReset || hasOwnNodes) await this.#deployment.stop();
    await this.#deployment.open(hasOwnNodes);
    if (!this.#mustReset || hasOwnNodes) return;
    this.#mustReset = false;
    await new TrialRun(this.#deployment, this.#options).calm().catch((error: unknown) => {
      throw new ChaosError(
        `Since the last trial, it fails without a fault. Reset your data. ${messageOf(error)}`,
        error,
      );
    });
  }

  #skip(name: string, why: string): string {
    this.skipped.push({ name, why });
    return `skipped: ${why}`;
  }

  /** Records the result of a trial, and returns it in a few words. */
  async #decide(name: string, trial: Trial | PlainTrial): Promise<string> {
    const { lab, service } = this.#deployment;
    const began = now();
    const isPlain = typeof trial === 'string';
    const isMissed = ({ met }: TrialRun): boolean =>
      !isPlain && met === undefined && this.#options.only?.includes(name) === true;
    let run = await this.#attempt(trial, 1);
    for (
      let nth = 2;
      nth <= attempts && run.findings.length === 0 && (run.suspicions.length > 0 || isMissed(run));
      nth += 1
    )
      run = await this.#attempt(trial, nth);
    const findings = [...run.findings, ...run.suspicions];
    if (findings.length === 0 && isMissed(run))
      findings.push(`The load does not reach this step. Its jobs are: ${this.jobs.join(', ')}.`);
    if (findings.length === 0 && run.skipped !== undefined) return this.#skip(name, run.skipped);
    if (trial === 'no-fault') {
      this.jobs = run.jobs;
      const queued = new Set(queuedSince(this.#deployment, 0).map(({ job }) => job));
      this.queued = [...queued].filter((job) => !run.jobs.includes(job));
    }
    this.#mustReset = findings.length > 0;
    const [verdict, took] = [this.#mustReset ? 'failed' : 'passed', now() - began] as const;
    const met = run.met ? ` The job was ${run.met.job} on ${run.met.node}.` : '';
    const printed = lastWordsOf(this.#deployment.service)
      .filter((text) => !findings.some((finding) => finding.includes(text)))
      .map((text) => `The service has printed: ${text}`);
    this.reports.push({
      scenario: name,
      says: isPlain ? plainTrials[trial] : `${steps[trial.step]}, ${faults[trial.fault]}.${met}`,
      verdict,
      violations:
        verdict === 'passed'
          ? []
          : [...findings, ...this.#errorsSince(began), ...printed, repetitionOf(name, this.#options)],
      took,
      story: storySince(lab, service, began, run.blow),
    });
    return `${verdict} (${duration(took)})${run.wasLate ? '; the job had already ended' : ''}`;
  }

  async #attempt(trial: Trial | PlainTrial, nth: number): Promise<TrialRun> {
    const run = new TrialRun(this.#deployment, this.#options);
    await this.#perform(run, trial, nth === attempts).catch((error: unknown) => run.findings.push(messageOf(error)));
    this.#options.signal?.throwIfAborted();
    for (const line of run.unseen) this.#unseen.add(line);
    return run;
  }

  async #perform(run: TrialRun, trial: Trial | PlainTrial, isLast: boolean): Promise<void> {
    if (trial === 'no-fault') return run.calm();
    if (trial === 'leaks') return run.watchGrowth(undefined, isLast);
    if (trial === 'local-nodes') return run.killWithLocalNodes();
    const queued = this.queued.find((job) => matches(trial, { step: 'before-last-ack', fault: 'kill-node', job }));
    if (queued !== undefined) return run.repeatQueued(queued);
    const growsAnyway =
      this.#options.skip?.includes('leaks') || this.failures.some(({ scenario }) => scenario === 'leaks');
    const mayLeak = !growsAnyway && ['client-leaves', 'kill-node'].includes(trial.fault);
    const needsLongJob = trial.job === undefined && ['after-start', 'during-kill'].includes(trial.step);
    for (const job of needsLongJob ? this.jobs : [trial.job]) {
      await (mayLeak ? run.watchGrowth({ ...trial, job }, isLast) : run.run({ ...trial, job }));
      if (run.met !== undefined) return;
    }
  }

  /** The last errors of jobs, which often explain a failed load. */
  #errorsSince(began: number): string[] {
    const exits = this.#deployment.lab.agents.flatMap((node) => node.lines('exit'));
    const failed = exits.filter(({ at, code }) => at >= began && code === 'job_failed');
    return [...new Set(failed.map(({ job, why }) => `The job ${String(job)} has failed: ${String(why)}`))].slice(-3);
  }

  #obstacleOf({ fault }: Trial): string | undefined {
    const { isLocal, listed } = this.#deployment;
    if (isLocal && (fault === 'add-node' || fault === 'remove-node'))
      return 'Cluster.local has a fixed number of nodes';
    return fault === 'remove-node' && listed.length === 1 ? 'there is only one node' : undefined;
  }
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}
