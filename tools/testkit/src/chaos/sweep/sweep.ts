// A sweep tests a user's service by injecting each fault at each protocol step of a load. Its files:
//
//   plan.ts          which fault comes at which step
//   coverage.ts      the summary: what has landed, and what was not tried
//   trial-run.ts     one such trial: load, fault, verdict, check
//   ordinary-day.ts  the faults that operators cause on purpose
//   background.ts    the jobs of queues: their fault, and the wait for their end
//   job-runs.ts      when each job ran
//   probe.ts         the requests that the service has failed
//   deployment.ts    the lab, with the user's service in it
//   inside-nodes.ts  the real node of `Cluster.start`, as a node of that lab
//   balancer.ts      one port for two copies; scratch-database.ts has their schemas
//   traffic.ts       reads the messages at the proxies, and halts them at a step
import { messageOf } from '@muster/base';
import { duration, many } from '@muster/base/text';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ChaosError } from '../chaos-error.ts';
import { now } from '../process/child.ts';
import { junitReport } from '../report/junit.ts';
import { sweepPage, type TrialReport } from '../report/page.ts';
import { storySince } from '../runs/story.ts';
import { coverageOf, totalsOf } from './coverage.ts';
import { Deployment } from './deployment.ts';
import { unusedJobs } from './job-runs.ts';
import { checkSweep, repetitionOf, type ScriptOptions } from './options.ts';
import {
  crashes,
  kills,
  matches,
  nameOf,
  patternOf,
  plainTrials,
  planOf,
  sentenceOf,
  type PlainTrial,
  type Trial,
} from './plan.ts';
import { lastWordsOf } from './task.ts';
import { isMessage } from './traffic.ts';
import { needsRunningJob, tooLate, TrialRun, type Baseline } from './trial-run.ts';

/** The trials of a sweep that has passed, by name. */
export interface SweepResult {
  readonly passed: readonly string[];
  readonly skipped: readonly { readonly name: string; readonly why: string }[];
}

/** The most attempts of a trial. It is repeated if it only raised suspicions, or if its fault missed its moment. */
const attempts = 3;

const repaired = 'warning: the check failed until the next load';

/** Above this duration of a job in ms, a whole load after each of its kills would take most of the sweep's time. */
const longJob = 2_000;

/**
 * Starts nodes and your service, and runs your load again and again, with a fault at each step of the protocol. After each fault, no process,
 * object or temporary file may be left, and your check must pass. This is `muster chaos` as a function. It needs Linux.
 * A script that ends by itself needs no `load`.
 * @example
 * await chaosSweep({ jobs: 'jobs.ts', service: ['node', 'server.js'], load: 'node load.mjs', check: 'node check.mjs' });
 * @throws ChaosError with all failed trials, or if nothing was tested; ClusterError `bad_options`
 */
export async function chaosSweep(options: ScriptOptions): Promise<SweepResult> {
  checkSweep(options);
  if (!existsSync('/proc/self/stat')) throw new ChaosError('A sweep reads /proc. Run it on Linux, or in a container.');
  await using deployment = new Deployment(options);
  const sweep = new Sweep(deployment, options);
  await sweep.runAll().catch((error: unknown) => {
    const says = 'The sweep is incomplete.';
    sweep.reports.push({
      scenario: 'sweep',
      says,
      verdict: 'failed',
      violations: [messageOf(error)],
      took: 0,
      note: '',
    });
  });
  sweep.summarize();
  options.signal?.throwIfAborted();
  return sweep.conclude();
}

/**
 * Runs the trials in order. It measures the load without a fault, plans the trials from that, runs each as one or more
 * `TrialRun`s, resets the deployment after a failure, and sums up the reports.
 */
class Sweep {
  readonly reports: TrialReport[] = [];
  readonly #deployment: Deployment;
  readonly #options: ScriptOptions;
  readonly #own: readonly string[];
  readonly #chosen: readonly Partial<Trial>[];
  readonly #unwanted: readonly Partial<Trial>[];
  readonly #warnings: Set<string> = new Set();
  /**
   * Whether any trial was really run for each job (`@job`), for each fault of the user, and for the kills of the
   * service.
   */
  readonly #wasTested: Map<string, boolean> = new Map();
  #baseline: Baseline = { jobs: [], queued: [], lengths: new Map(), span: 0, endless: [], failing: [] };
  /** The jobs that the load does not run. */
  #unused: readonly string[] = [];
  /** By trial: why its check has failed before the next load, and not after it. */
  readonly #repaired: Map<string, string> = new Map();
  #isComplete = false;
  #mustReset = false;
  /** The trials that rely on the next trial to show that the service recovers. */
  #unproven: string[] = [];

  constructor(deployment: Deployment, options: ScriptOptions) {
    const { only = [], skip = [], faults = {} } = options;
    const patternsOf = (names: readonly string[]): Partial<Trial>[] =>
      names.flatMap((name) => (Object.hasOwn(plainTrials, name) ? [] : patternOf(name, this.#own)));
    this.#deployment = deployment;
    this.#options = options;
    this.#own = Object.keys(faults);
    this.#chosen = only.length > 0 ? patternsOf(only) : [{}];
    // A job that is excused from being repeated at its end must not be repeated at other moments.
    const once = patternsOf(skip).filter(
      ({ step, fault = 'kill-node' }) => step === 'before-last-ack' && fault === 'kill-node',
    );
    this.#unwanted = [
      ...patternsOf(skip),
      ...once.flatMap(({ job }) => crashes.map((fault) => ({ step: 'mid-job' as const, fault, job }))),
    ];
  }

  async runAll(): Promise<void> {
    const { only = [], skip = [], for: ms = 0 } = this.#options;
    const end = now() + ms;
    await this.#run('no-fault', '');
    // A load that fails without a fault would fail with each one.
    if (this.#mustReset) return;
    this.#unused = unusedJobs(this.#deployment);
    if (this.#plan(0).some(({ step }) => step === 'mid-job')) {
      const run = new TrialRun(this.#deployment, this.#options, this.#baseline);
      await run.measureWarm();
      this.#baseline = run.baseline;
    }
    const ifWanted = (name: PlainTrial): PlainTrial[] =>
      (only.length === 0 || only.includes(name)) && !skip.includes(name) ? [name] : [];
    const plan = [...ifWanted('leaks'), ...this.#plan(0)];
    const last = this.#deployment.isLocal ? ifWanted('local-nodes') : [];
    const count = plan.length + last.length;
    for (const [at, trial] of plan.entries()) await this.#run(trial, `${at + 1}/${count}`, plan[at + 1]);
    for (const trial of this.#replacements(plan)) await this.#run(trial, '+');
    for (let round = 2; now() < end; round += 1) {
      const more = this.#plan(round).filter((trial) => trial.step === 'mid-job' && !this.#obstacleOf(trial));
      if (more.length === 0) break;
      for (const trial of more) if (now() < end) await this.#run(trial, '+');
    }
    for (const trial of last) await this.#run(trial, `${count}/${count}`);
    this.#isComplete = true;
    // A fault just after the end of a short job has still met its request.
    const missed = this.#with('skipped').filter(
      ({ scenario, note }) => note !== tooLate || scenario.startsWith('mid-job'),
    );
    if (missed.length === this.reports.length - 1 && only.join() !== 'no-fault')
      throw new ChaosError('Nothing was tested: all of the chosen trials were skipped.');
    for (const { job } of this.#deployment.unfinished.values()) {
      if (this.#wasTested.get(`@${job}`)) continue;
      this.#wasTested.delete(`@${job}`);
      this.#warnings.add(`Warning: no fault has hit the job ${job}, which is delayed or scheduled.`);
    }
    const untested = [...this.#wasTested].flatMap(([name, was]) => (was ? [] : name)).join();
    if (untested !== '')
      throw new ChaosError(
        `All trials of ${untested} were skipped. Change the load or the name, or use --skip ${untested}.`,
      );
  }

  /** Tells what was covered, and writes the reports. */
  summarize(): void {
    const { report, junit } = this.#options;
    const trials = this.reports.filter(({ cannotApply }) => !cannotApply);
    const warnings = [...this.#deployment.warnings, ...this.#warnings];
    const [damage] = this.#repaired.values();
    if (damage !== undefined)
      warnings.push(`Warning: ${[...this.#repaired.keys()].join(', ')} would fail with --strict-check. ${damage}`);
    const coverage = coverageOf(trials, this.#untried());
    const totals = totalsOf(trials);
    if (report !== undefined) write(report, sweepPage(trials, totals, [...coverage, ...warnings]));
    if (junit !== undefined) write(junit, junitReport(this.reports));
    for (const line of [...warnings, ...coverage]) this.#tell(line);
    this.#tell(report === undefined ? totals : `${totals} The report is ${report}.`);
  }

  #untried(): string[] {
    const { check, only = [], skip = [] } = this.#options;
    if (!this.#isComplete) return ['all further trials, since the sweep has stopped early'];
    const untried = [...this.#deployment.untried];
    if (this.#unused.length > 0) untried.push(`${this.#unused.join(', ')}, which the load does not run`);
    if (check === undefined) untried.push('a check of your data (--check)');
    if (only.length > 0) untried.push(`all trials but ${only.join(', ')} (--only)`);
    if (skip.length > 0) untried.push(`${skip.join(', ')} (--skip)`);
    return untried;
  }

  /** @throws ChaosError unless the sweep has passed */
  conclude(): SweepResult {
    const [failed, passed] = [this.#with('failed'), this.#with('passed').map(({ scenario }) => scenario)];
    if (failed.length === 0)
      return { passed, skipped: this.#with('skipped').map(({ scenario, note }) => ({ name: scenario, why: note })) };
    const count = `${failed.length} of ${many(failed.length + passed.length, 'trial')} failed.`;
    throw new ChaosError([count, ...failed.map(explanationOf)].join('\n\n'));
  }

  #with(wanted: TrialReport['verdict']): TrialReport[] {
    return this.reports.filter(({ verdict }) => verdict === wanted);
  }

  #tell(text: string): void {
    for (const line of text.split('\n')) this.#options.onProgress?.(line);
  }

  #plan(round: number): Trial[] {
    const crash = this.#deployment.isEmbedded ? 'kill-job' : 'kill-node';
    const scope = { ...this.#baseline, own: this.#own, crash, seed: `${this.#options.seed ?? 1}/${round}` } as const;
    // With one copy, these only repeat `kill` and `sigterm`.
    const repeats = this.#deployment.isInside && !this.#deployment.balancer ? ['kill-both', 'rolling-restart'] : [];
    const trialsOf = (pattern: Partial<Trial>): Trial[] =>
      planOf(pattern, scope).filter(({ fault }) => fault === pattern.fault || !repeats.includes(fault));
    return this.#chosen
      .flatMap((pattern) => [...new Map(trialsOf(pattern).map((trial) => [nameOf(trial), trial])).values()])
      .filter((trial) => !this.#unwanted.some((pattern) => matches(trial, pattern)));
  }

  /** Plans more `mid-job` trials, from the latest durations, for each series in which over a quarter have missed. */
  #replacements(plan: readonly (Trial | PlainTrial)[]): Trial[] {
    const timed = plan.flatMap((trial) => (typeof trial === 'object' && trial.step === 'mid-job' ? trial : []));
    const skipped = new Set(this.#with('skipped').map(({ scenario }) => scenario));
    return this.#plan(1).filter((trial) => {
      const series = timed.filter(({ fault, job }) => fault === trial.fault && job === trial.job).map(nameOf);
      const isNew = trial.step === 'mid-job' && !series.includes(nameOf(trial));
      return isNew && series.filter((name) => skipped.has(name)).length > series.length / 4;
    });
  }

  /** Runs one trial and reports it. `place` is its number in the progress line. */
  async #run(trial: Trial | PlainTrial, place: string, next?: Trial | PlainTrial): Promise<void> {
    const isPlain = typeof trial === 'string';
    const [scenario, says] = isPlain
      ? [trial, plainTrials[trial]]
      : [nameOf(trial), sentenceOf(trial, this.#deployment.isInside)];
    const obstacle = isPlain ? undefined : this.#obstacleOf(trial);
    const report: TrialReport = obstacle
      ? { scenario, says, verdict: 'skipped', violations: [], took: 0, note: obstacle, cannotApply: true }
      : await this.#decide(trial, scenario, says, !isPlain && this.#isFollowed(trial, next));
    this.reports.push(report);
    const { verdict, took, note } = report;
    const { job = '', fault = '' } = isPlain || obstacle ? {} : trial;
    const isKill = kills.includes(fault) || (fault === 'kill-node' && this.#deployment.isInside);
    const kind = isKill ? kills.join() : this.#own.includes(fault) && fault;
    for (const name of [job && !isMessage({ job }) && `@${job}`, kind])
      if (name) this.#wasTested.set(name, verdict !== 'skipped' || this.#wasTested.get(name) === true);
    const outcome = verdict === 'skipped' ? `: ${note}` : ` (${duration(took)})${note && `; ${note}`}`;
    this.#tell(
      `${place.padStart(5)}  ${scenario.padEnd(36)} ${report.cannotApply ? 'does not apply' : verdict}${outcome}`,
    );
    if (verdict === 'failed') this.#tell(explanationOf(report).replaceAll(/^/gm, '       '));
    this.#options.signal?.throwIfAborted();
  }

  /** Whether the next trial kills the service later in the same long job, and so shows that it has recovered. */
  #isFollowed({ fault, job = '', ms = Infinity }: Trial, next: Trial | PlainTrial | undefined): boolean {
    const goesFurther = typeof next === 'object' && matches(next, { fault, job }) && (next.ms ?? 0) > ms;
    return (
      goesFurther && fault === 'kill' && !this.#deployment.isScript && (this.#baseline.lengths.get(job) ?? 0) > longJob
    );
  }

  /**
   * Opens the deployment for a trial. Resets it after a failure, so that one trial's leftovers do not fail the next.
   */
  async #prepare(trial: Trial | PlainTrial): Promise<void> {
    const deployment = this.#deployment;
    const hasOwnNodes = trial === 'local-nodes' && !deployment.isInside;
    if (this.#mustReset || hasOwnNodes) await deployment.stop();
    if (this.#mustReset || trial === 'no-fault') await deployment.reset();
    await deployment.open(hasOwnNodes);
    if (!this.#mustReset || hasOwnNodes) return;
    await new TrialRun(deployment, this.#options, this.#baseline).calm().catch((error: unknown) => {
      const text = `Since the last trial, it fails without a fault. Reset your data with --reset. ${messageOf(error)}`;
      throw new ChaosError(text, error);
    });
  }

  async #decide(trial: Trial | PlainTrial, name: string, sentence: string, isFollowed: boolean): Promise<TrialReport> {
    await this.#prepare(trial);
    const { only, signal, strictCheck } = this.#options;
    const began = now();
    const isMissed = ({ skipped }: TrialRun): boolean => skipped !== undefined && only?.includes(name) === true;
    const isOpen = (run: TrialRun): boolean =>
      !signal?.aborted &&
      run.findings.length + run.disruptions.size === 0 &&
      (run.suspicions.length > 0 || run.hasMissed || isMissed(run));
    let run = await this.#attempt(trial, 1, isFollowed);
    let { damage } = run;
    for (let nth = 2; nth <= attempts && isOpen(run); nth += 1) {
      run = await this.#attempt(trial, nth, isFollowed);
      damage ??= run.damage;
    }
    const { met, failedRequests, disruptions } = run;
    const isPlain = typeof trial === 'string';
    const skipped = run.skipped ?? (isPlain || met ? undefined : 'its fault has met no job');
    const findings = [...run.findings, ...run.suspicions, ...disruptions];
    if (damage !== undefined && findings.length === 0) {
      const text = `The data was wrong until the load had run again. ${damage}`;
      if (strictCheck) findings.push(text);
      else this.#repaired.set(name, text);
    }
    if (findings.length === 0 && isMissed(run) && met === undefined)
      findings.push(`The load does not reach this step. Its jobs are: ${this.#baseline.jobs.join(', ')}.`);
    this.#mustReset = findings.length > 0;
    const verdict = this.#mustReset ? 'failed' : skipped === undefined ? 'passed' : 'skipped';
    const suspects = [...this.#unproven, name];
    this.#unproven = isFollowed && !this.#mustReset ? suspects : [];
    const { lab, service } = this.#deployment;
    const requests = [...new Set(failedRequests)].slice(0, 3).map((text) => `A request has failed: ${text}`);
    const printed = lastWordsOf(service)
      .filter((text) => !findings.some((finding) => finding.includes(text)))
      .map((text) => `The service has printed: ${text}`);
    const details = [...findings, ...requests, ...this.#errorsSince(began), ...printed];
    if (details.join().includes('npm install lmdb'))
      details.push('A sweep needs lmdb even with database, where it stores nothing.');
    const lost = requests.length > 0 ? many(failedRequests.length, 'failed request') : [...disruptions].join(' ');
    return {
      scenario: name,
      says: `${sentence}${met ? ` The job was ${met.job} on ${met.node}.` : ''}`,
      verdict,
      violations: verdict === 'failed' ? [...details, repetitionOf(suspects, this.#options)] : requests,
      took: now() - began,
      note: skipped ?? (this.#repaired.has(name) ? repaired : lost),
      fault: isPlain || skipped !== undefined || met === undefined ? undefined : trial.fault,
      cannotApply: verdict === 'skipped' && !isPlain && !run.hasMissed && (met === undefined || skipped === tooLate),
      story: storySince(lab, began, run.blow),
    };
  }

  async #attempt(trial: Trial | PlainTrial, nth: number, isFollowed: boolean): Promise<TrialRun> {
    const { signal } = this.#options;
    const run = new TrialRun(this.#deployment, this.#options, this.#baseline);
    run.isLast = nth === attempts;
    // A script that has done its work may find none the next time.
    if (this.#deployment.isScript) await this.#deployment.reset();
    await this.#perform(run, trial, isFollowed).catch((error: unknown) => {
      if (!signal?.aborted) run.findings.push(messageOf(error));
      else if (run.doubt !== undefined) run.findings.push(`Interrupted before the check had passed. ${run.doubt}`);
    });
    this.#baseline = run.baseline;
    rmSync(this.#deployment.killMark, { force: true });
    if (run.findings.length === 0) signal?.throwIfAborted();
    for (const line of run.unseen) this.#warnings.add(line);
    return run;
  }

  async #perform(run: TrialRun, trial: Trial | PlainTrial, isFollowed: boolean): Promise<void> {
    if (trial === 'no-fault') return run.calm();
    if (trial === 'leaks') return run.watchGrowth();
    if (trial === 'local-nodes') return run.killWithLocalNodes();
    const growsAnyway =
      this.#options.skip?.includes('leaks') || this.#with('failed').some(({ scenario }) => scenario === 'leaks');
    // A service that dies with its node cannot remove its files.
    const ofJob = this.#deployment.isInside ? ['kill-job'] : crashes;
    const mayLeak = !growsAnyway && ['client-leaves', ...ofJob, ...this.#own].includes(trial.fault);
    const needsLongJob = trial.job === undefined && ['after-start', 'during-kill'].includes(trial.step);
    const { jobs, queued } = this.#baseline;
    // Adding a job takes no time, and a service that only fills an inbox casts nothing.
    const direct = jobs.filter((job) => !needsRunningJob(trial) || !this.#deployment.traffic.isForQueue(job));
    const candidates = direct.length > 0 ? direct : [queued[0] ?? jobs[0]];
    for (const job of needsLongJob ? candidates : [trial.job]) {
      await (mayLeak ? run.watchGrowth({ ...trial, job }) : run.run({ ...trial, job }, isFollowed));
      if (run.met !== undefined) return;
    }
  }

  /** The last errors of jobs, which often explain a failed load. */
  #errorsSince(began: number): string[] {
    const exits = this.#deployment.lab.agents.flatMap((node) => node.lines('exit'));
    const failed = exits.filter(({ at, code }) => at >= began && code === 'job_failed');
    return [...new Set(failed.map(({ job, why }) => `The job ${String(job)} has failed: ${String(why)}`))].slice(-3);
  }

  /** Returns why this trial cannot apply to this kind of service, or undefined if it can. */
  #obstacleOf({ step, fault }: Trial): string | undefined {
    const { isLocal, isEmbedded, isInside, isScript, hasDatabase, database, listed } = this.#deployment;
    if (isScript && (fault === 'client-leaves' || step === 'during-kill')) return 'a script has no client';
    if (fault === 'cut-off' && hasDatabase)
      return database?.proxies.length ? undefined : 'a database with TLS or a unix socket cannot be cut off';
    if (fault === 'cut-off' && isInside) return 'the service has no database in this sweep (--database URL)';
    if (fault === 'rolling-restart' && isInside && !isScript) return undefined;
    if (isEmbedded && ['cut-off', 'rolling-restart', 'add-node', 'remove-node'].includes(fault))
      return 'Cluster.start has its one node inside the service';
    if (isLocal && (fault === 'add-node' || fault === 'remove-node'))
      return 'Cluster.local has a fixed number of nodes';
    return fault === 'remove-node' && listed.length === 1 ? 'there is only one node' : undefined;
  }
}

function explanationOf({ scenario, says, violations }: TrialReport): string {
  return [`${scenario}: ${says}`, ...violations].join('\n').replaceAll('\n', '\n  ');
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}
