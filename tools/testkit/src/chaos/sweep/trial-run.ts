// Runs one trial of a chaos sweep (see `sweep.ts`). `TrialRun.run` has four phases: `#reach` runs the load until a job
// is at the trial's step, `#cause` injects the fault, `#judge` looks for leftovers, and `#check` runs the user's check.
// `calm` and `measureWarm` measure the load without a fault, and `watchGrowth` looks for leaks.
import { many } from '@muster/base/text';
import { writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { ChaosError } from '../chaos-error.ts';
import { temporaryFiles } from '../lab/leftovers.ts';
import { isExecutor, type Line } from '../lab/node-process.ts';
import { findingsOf } from '../lab/verdict.ts';
import { now } from '../process/child.ts';
import { descendants, processOf, signalAll } from '../process/machine.ts';
import { until } from '../process/wait.ts';
import { killWithResult, settle } from './background.ts';
import { endOfSession, type Deployment } from './deployment.ts';
import { runsSince, workloadOf, type JobRun } from './job-runs.ts';
import type { ScriptOptions } from './options.ts';
import { addNode, reload, removeNode, rollingRestart, terminate } from './ordinary-day.ts';
import { isReachable, isTaken, orderly, type Trial, type Workload } from './plan.ts';
import type { Action, Task } from './task.ts';
import { isMessage, isOfService, type CastJob } from './traffic.ts';

/** Times in ms. Only failures wait for all of `cleanUp`, so it can allow for a busy machine. */
const times = {
  cleanUp: 15_000,
  /** How long a process may take to act on a message. */
  reaction: 2_000,
  /** How long a started job gets to create its files and programs. */
  headStart: 150,
  /** A job that is shorter gets no head start, since a timer could come after its end. */
  tiny: 10,
  /** How long after the death of their sender held messages are delivered. */
  lateness: 200,
  /** A job that can end so soon needs no signal. */
  short: 250,
  /** How long traffic may be held without the loss of a lease. */
  hold: 1_000,
  betweenAttempts: 1_000,
  betweenLoads: 2_500,
  /** The time after which a service has read the list of nodes again. */
  listRead: 5_500,
  /** How long to wait for a job from a queue or its inbox, which may not come at all. */
  queue: 5_000,
  /** How long a queue may wait for a lost node, by default. */
  queueLease: 20_000,
  /** The same for a lost copy of a service. */
  copyLease: 50_000,
  /** How long a copy is cut off from its database. The other copy takes over meanwhile. */
  cut: 8_000,
};

export const tooLate = 'the job had already ended';

/** The normal behaviour of a service, as the trial without a fault has found it. */
export interface Baseline extends Workload {
  /** Jobs that are always running or due. */
  readonly endless: readonly string[];
  /** Requests and queued jobs that fail on purpose. */
  readonly failing: readonly string[];
  /** Jobs whose first run took much longer than a warm one. */
  readonly slowAtFirst?: readonly string[];
}

/** One attempt at a trial: it runs the load up to a step, causes the fault, and collects what is wrong afterwards. */
export class TrialRun {
  readonly findings: string[] = [];
  /** Findings that a busy machine, or a cache that fills, may also explain. They count only if each attempt finds some. */
  readonly suspicions: string[] = [];
  /** Broken requests and unfinished jobs. They fail the trial, but do not cut it short. */
  readonly disruptions: Set<string> = new Set();
  /** Why this attempt shows nothing. */
  skipped: string | undefined;
  /** Whether the fault has missed its moment, which another attempt may hit. */
  hasMissed = false;
  /** Why the check has failed between the fault and the next load. */
  damage: string | undefined;
  /** The requests that the fault has cost. */
  failedRequests: readonly string[] = [];
  /** Why the check fails, while there is still time for it to pass. */
  doubt: string | undefined;
  /** The checks that the lab could not make on this system. */
  unseen: readonly string[] = [];
  /** The job that was at the step, and the time of the fault. */
  met: CastJob | undefined;
  blow: number = now();
  baseline: Baseline;
  /** Whether no further attempt follows. */
  isLast = false;
  readonly #deployment: Deployment;
  readonly #options: ScriptOptions;
  #load!: Task;
  readonly #loads: Task[] = [];

  constructor(deployment: Deployment, options: ScriptOptions, baseline: Baseline) {
    this.#deployment = deployment;
    this.#options = options;
    this.baseline = baseline;
  }

  /** Runs the load without a fault, and measures it. */
  async calm(): Promise<void> {
    const deployment = this.#deployment;
    const { traffic, lab, probe, timeout } = deployment;
    traffic.haltAt(undefined);
    await this.#serve();
    const hasStarted = (): boolean =>
      lab.agents.some(({ history }) => history.some(({ event }) => ['start', 'actor-up'].includes(event)));
    const { begun } = this.#load;
    const hasQueued = (): boolean => runsSince(deployment, begun).some(({ isQueued }) => isQueued);
    // No list shows the jobs of an inbox.
    const isExpected = traffic.jobs.size === 0 || this.baseline.queued.length > 0;
    const patience = isExpected ? timeout : Math.max(times.queue, timeout / 6);
    if (traffic.queues.size > 0 && (await deployment.happens(hasQueued, patience))) await pause(times.hold);
    if ((traffic.jobs.size === 0 && !hasQueued()) || !(await deployment.happens(hasStarted, times.cleanUp)))
      throw new ChaosError(
        'No job has started. Each run of the load must start one, through connect() without nodes, Cluster.start or Cluster.local. A script may need --reset for that.',
      );
    const endless = await settle(deployment, timeout, this.baseline.endless);
    const workload = workloadOf(runsSince(deployment, begun), [...traffic.jobs.values()]);
    const failing = [...deployment.unfinished.values()].flatMap(({ job, thrown }) => (thrown ? job : []));
    this.baseline = { ...workload, endless, failing: [...failing, ...(probe.failures(begun, Infinity, 400) ?? [])] };
    this.#keepFiles();
    if (await this.#judge()) await this.#check();
  }

  /** Repeats the load until each job has had a warm run, or two if it is short, and measures them. Some jobs always get a new process. */
  async measureWarm(): Promise<void> {
    const deployment = this.#deployment;
    const { queued, endless, lengths: first } = this.baseline;
    const isWarm = (name: string): boolean => {
      const pids = runsSince(deployment, 0).flatMap(({ job, pid }) => (job === name ? pid : []));
      return pids.length >= new Set(pids).size + (Number(this.baseline.lengths.get(name)) < times.short ? 2 : 1);
    };
    const end = now() + deployment.timeout;
    for (let left = deployment.isScript ? 1 : 5; left > 0 && now() < end; left -= 1) {
      if (deployment.isScript) await deployment.reset();
      await this.#serve();
      await deployment.happens(() => queued.every((job) => this.#hasBegun(job)), times.queue);
      await settle(deployment, deployment.timeout, endless);
      this.#measure();
      if ([...first.keys()].every(isWarm)) break;
    }
    const slowAtFirst = [...this.baseline.lengths].flatMap(([job, ms]) =>
      Number(first.get(job)) > 1.5 * ms ? job : [],
    );
    this.baseline = { ...this.baseline, slowAtFirst };
  }

  /** Keeps the shortest times, since a cold cache or a busy machine only makes a job longer. */
  #measure(): void {
    const { lengths, span } = this.baseline;
    const latest = workloadOf(runsSince(this.#deployment, this.#load.begun), []);
    const min = Array.from(lengths, ([job, ms]) => [job, Math.min(ms, latest.lengths.get(job) ?? ms)] as const);
    this.baseline = { ...this.baseline, lengths: new Map(min), span: Math.min(span, latest.span) };
  }

  /** Runs a trial, or else the load alone, and suspects a leak if there are more objects or files afterwards. */
  async watchGrowth(trial?: Trial): Promise<void> {
    const deployment = this.#deployment;
    const isPatient = this.isLast;
    const before = await deployment.stock();
    await (trial ? this.run(trial) : this.#serve());
    if (trial === undefined) this.#countRequests('none', this.blow);
    const deadline = now() + (isPatient ? times.cleanUp : times.reaction);
    while (this.findings.length === 0) {
      const after = await deployment.stock();
      const added = after.filter((one) => !before.includes(one)).slice(0, 5);
      // At first, the collection of older garbage could make up for a leak.
      if (added.length === 0 || (isPatient && after.length <= before.length)) return;
      if (now() > deadline) {
        return void this.suspicions.push(
          'Each time, more is left. If it is meant to stay, use --skip leaks.',
          ...added,
        );
      }
      deployment.probe.collectGarbage();
      await deployment.pause(times.lateness);
    }
  }

  /** Kills a service whose `Cluster.local` has started its own nodes. */
  async killWithLocalNodes(): Promise<void> {
    const deployment = this.#deployment;
    if (!deployment.isScript) await this.#serve();
    const load = this.#beginLoad();
    const { service } = deployment;
    const hasExecutor = (): boolean => descendants()(service.pid).some(({ command }) => isExecutor(command));
    await deployment.until('a job starts', () => load.isOver || hasExecutor());
    await pause(times.headStart);
    deployment.expectEnd();
    if (deployment.isScript && load.isOver) this.skipped = 'the script had already ended';
    else this.blow = await service.crash({ guardian: true });
    await this.#judge();
  }

  /** `isFollowed`: the next trial runs the same job further, and so shows whether the service has recovered. */
  async run(trial: Trial, isFollowed = false): Promise<void> {
    const deployment = this.#deployment;
    const { traffic, isScript } = deployment;
    const { step, fault } = trial;
    // Only the first casts of a service race with the start of its guardian.
    const hasGuardian = !isScript && !deployment.isInside;
    if (fault === 'kill' && ['before-cast', 'between-casts'].includes(step) && !deployment.isFresh && hasGuardian) {
      await this.#loseService('kill-both');
      await deployment.startService();
    }
    this.#keepFiles();
    const met = await this.#reachHalted(trial);
    this.met = met;
    this.hasMissed = met === undefined && isReachable(trial, this.baseline);
    this.blow = now();
    this.skipped = met ? undefined : 'the load does not reach this step';
    if (met === undefined) {
      traffic.release();
      await deployment.finish('load', this.#load);
      if (step !== 'mid-job') return;
      this.skipped = tooLate;
      this.#measure();
      return this.#check();
    }
    const [casts, { begun }] = [traffic.jobs.size, this.#load];
    const hadAnswered = met.end !== undefined;
    await this.#cause(fault, met);
    if (needsRunningJob(trial) && (hadAnswered || (this.#runOf(met)?.to ?? Infinity) < this.blow)) {
      this.skipped = tooLate;
      this.hasMissed = !traffic.isForQueue(met.job);
    }
    if (!(await this.#judge())) return;
    traffic.release();
    await deployment.startService();
    // A client that tries again does so now.
    const failure = await deployment.finish('load', this.#load);
    this.#countRequests(fault, begun);
    // A script that reports success gets no second run.
    if (isScript && failure === undefined && fault !== 'sigterm') return this.#check();
    // The next load could repair what the fault has left.
    if (isFollowed || this.#options.check !== undefined) await this.#passesCheck(0);
    this.damage = this.doubt;
    if (isFollowed && this.damage === undefined) return;
    // `kill` shows that a killed service recovers, so it can stay fresh after `kill-both`.
    if (isScript || fault !== 'kill-both' || this.damage !== undefined) await this.#serve();
    if (!isScript && casts > 0 && (fault === 'kill' || fault === 'cut-off')) await this.#serveUntilCast(casts);
    await this.#check();
  }

  /**
   * Like `#reach`, but the node halts the job at its moment, since the sweep would be too late for a short job. During
   * a fault of the user, the job is not halted.
   */
  async #reachHalted(trial: Trial): Promise<CastJob | undefined> {
    const { step, fault, job = '', ms = this.#headStartOf(job) } = trial;
    const hasMoment = step === 'mid-job' || (step === 'after-start' && !this.#deployment.traffic.isForQueue(job));
    const nodes = hasMoment && needsRunningJob(trial) && isTaken(fault) ? [...this.#deployment.lab.nodes.values()] : [];
    for (const node of nodes) node.setTrap({ job, ms });
    const met = await this.#reach(trial);
    for (const node of nodes) node.setTrap(undefined);
    return met;
  }

  async #reach({ step, fault, job, ms = 0 }: Trial): Promise<CastJob | undefined> {
    const deployment = this.#deployment;
    const { traffic } = deployment;
    const { queued, lengths } = this.baseline;
    const isQueued = job !== undefined && queued.includes(job);
    if (step === 'before-last-ack' && fault === 'kill-node' && isQueued)
      return killWithResult(deployment, { job, length: lengths.get(job) ?? 0 }, () =>
        this.#serveUntilRun(job, (runs) => runs.find((run) => run.job === job && run.isQueued)),
      );
    if (step === 'after-start' && isQueued && !this.baseline.jobs.includes(job))
      return this.#serveUntilRun(job, (runs) => runs.find((run) => run.job === job));
    if (step === 'mid-job') {
      const isDue = (run: JobRun | undefined): boolean => run !== undefined && now() >= run.from + ms;
      const met = await this.#serveUntilRun(job, (runs) => {
        if (job !== undefined)
          return runs.find((run) => run.job === job && run.to === Infinity && isDue(run) && !this.#isCold(run));
        return isDue(runs[0]) && !this.#load.isOver ? runs.at(-1) : undefined;
      });
      traffic.halt();
      return met;
    }
    const first = step === 'during-kill' ? 'after-start' : step;
    traffic.haltAt(first, job);
    await this.#serve(() => traffic.halted !== undefined);
    const { halted } = traffic;
    if (halted === undefined || first !== 'after-start') return halted;
    const hasStarted = (): boolean => (halted.end ?? this.#runOf(halted)) !== undefined;
    if (isMessage(halted)) await deployment.happens(hasStarted, times.reaction);
    else await deployment.until(`the job ${halted.job} starts`, hasStarted);
    await deployment.happens(() => halted.end !== undefined, this.#headStartOf(halted.job));
    traffic.halt();
    return step === 'after-start' || (await this.#isKilledWithClient(halted)) ? halted : undefined;
  }

  /** Runs the load until `pick` chooses one of its jobs, or they all have ended. */
  async #serveUntilRun(
    job: string | undefined,
    pick: (runs: JobRun[]) => JobRun | undefined,
  ): Promise<JobRun | undefined> {
    const deployment = this.#deployment;
    let met: JobRun | undefined;
    const isMet = (): boolean => (met ??= pick(runsSince(deployment, this.#load.begun))) !== undefined;
    deployment.traffic.haltAt(undefined);
    await this.#serve(isMet);
    const { queued } = this.baseline;
    // A killed node may still have a lease on the inbox. If the load does not queue the job again, no later trial waits for it.
    if (job && queued.includes(job) && !(await deployment.happens(() => this.#hasBegun(job), deployment.timeout)))
      this.baseline = { ...this.baseline, queued: queued.filter((other) => other !== job) };
    if (isMet()) return met;
    const rest = deployment.begin(({ signal }) =>
      settle(deployment, deployment.timeout, this.baseline.endless, signal),
    );
    await deployment.until('the jobs end', () => isMet() || rest.isOver, Infinity);
    rest.stop();
    return met;
  }

  #countRequests(fault: string, since: number): void {
    const { probe, listed, isScript, isInside, copies } = this.#deployment;
    const loads = this.#loads.filter(({ begun }) => begun >= since);
    if (loads.some(({ wasStopped }) => wasStopped)) return;
    const ofLoads = loads.flatMap(({ failure }) => failure ?? []);
    // After SIGTERM, a service may turn new requests away, since another copy would take them.
    const seen = probe.failures(since, fault === 'sigterm' ? this.blow : Infinity, ofLoads.length > 0 ? 400 : 500);
    const ofService = seen?.filter((failure) => !this.baseline.failing.includes(failure)) ?? [];
    this.failedRequests = ofService.length > 0 ? ofService : ofLoads;
    const hasAnswered = seen !== undefined && ofService.length === 0 && this.met?.end !== 'killed';
    const isExcused =
      fault === 'sigterm'
        ? isScript || hasAnswered
        : fault === 'rolling-restart' && (isInside ? copies : listed).length === 1;
    if (orderly.includes(fault) && this.failedRequests.length > 0 && !isExcused)
      this.disruptions.add('An orderly step must not make requests fail.');
  }

  async #cause(fault: string, met: CastJob): Promise<void> {
    const { node } = met;
    const deployment = this.#deployment;
    deployment.aimAt(node);
    if (deployment.isInside && ['kill', 'kill-both', 'kill-node'].includes(fault)) return this.#killInside(fault, met);
    if (deployment.isInside && fault === 'cut-off') return this.#cutDatabase(node);
    switch (fault) {
      case 'kill':
      case 'kill-both':
      case 'cut-off':
        return this.#loseService(fault);
      case 'client-leaves':
        return this.#leave(met);
      case 'sigterm':
        // The answer of a short job would arrive before the service has acted on the signal.
        return this.#holding(times.hold / 2, terminate(deployment));
      case 'kill-node':
        return this.#killNode(node);
      case 'kill-job': {
        const pids = [this.#runOf(met)?.pid ?? []].flat();
        deployment.lab.timeline.note(node, 'kill', `SIGKILL to the process of ${met.job}`);
        if (pids.length === 0) this.skipped = 'the job has no process yet';
        writeFileSync(deployment.killMark, '');
        signalAll(pids, 'SIGKILL');
        return deployment.traffic.release();
      }
      case 'reload':
        return this.#underLoad(reload(deployment));
      case 'rolling-restart':
        return this.#underLoad(rollingRestart(deployment));
      case 'add-node':
        return this.#underLoad(addNode(deployment));
      case 'remove-node': {
        // It returns, since its shards and actors may have no other place.
        const absence = Promise.all([removeNode(deployment, node), pause(times.listRead)]);
        return this.#underLoad(absence.then(() => addNode(deployment, node)));
      }
      default:
        return this.#causeOwn(fault);
    }
  }

  async #causeOwn(name: string): Promise<void> {
    const deployment = this.#deployment;
    deployment.lab.timeline.note('lab', 'fault', name);
    const task = deployment.begin(this.#options.faults?.[name] as Action, true);
    // Even if the service crashes, the fault must get to its end, or a database would stay down.
    await this.#holding(
      times.hold,
      until(`the fault ${name} ends`, () => task.isOver, deployment.timeout),
    );
    if (task.failure !== undefined) throw new ChaosError(`The fault has failed: ${task.failure}`);
  }

  /** Keeps the traffic halted for the first `ms` of a fault. */
  async #holding(ms: number, fault: Promise<unknown>): Promise<void> {
    await Promise.race([fault, pause(ms)]).finally(() => this.#deployment.traffic.release());
    await fault;
  }

  async #killInside(fault: string, met: CastJob): Promise<void> {
    const deployment = this.#deployment;
    const copies = fault === 'kill-both' ? deployment.copies : [deployment.service];
    for (const copy of copies) deployment.expectEnd(copy);
    this.blow = Math.min(...(await Promise.all(copies.map((copy) => copy.crash({ guardian: false })))));
    // A job has a moment to clean up after its service, but not if their machine is lost.
    if (fault !== 'kill-node') signalAll([this.#runOf(met)?.pid ?? []].flat(), 'SIGCONT');
    deployment.traffic.release();
  }

  async #cutDatabase(node: string): Promise<void> {
    const { lab, database, copies, service } = this.#deployment;
    lab.timeline.note(node, 'fault', 'it is cut off from its database');
    if (database) await this.#underLoad(database.cut(copies.indexOf(service), pause(times.cut)));
  }

  async #loseService(fault: 'kill' | 'kill-both' | 'cut-off'): Promise<void> {
    const deployment = this.#deployment;
    const { lab, traffic, service } = deployment;
    const sessions = [...lab.nodes.values()].flatMap((node) =>
      deployment.sessionsAt(node).map((line) => ({ node, line })),
    );
    const areOver = (): boolean => sessions.every(({ node, line }) => endOfSession(node, line));
    if (fault === 'cut-off') {
      lab.timeline.note('coordinator', 'fault', 'it is cut off with its guardian');
      traffic.hold(isOfService);
    } else {
      deployment.expectEnd();
      this.blow = await service.crash({ guardian: fault === 'kill-both' });
      // The guardian must not have to race with the news that the connection has closed.
      await deployment.happens(areOver, fault === 'kill' ? times.cleanUp : times.lateness);
      traffic.release();
    }
    await deployment.until('the nodes end the sessions of the service', areOver);
    if (fault !== 'kill') return;
    for (const { node, line } of sessions) {
      const end = endOfSession(node, line) as Line;
      if (end['by'] === 'fence') continue;
      const left = `${many(Number(end['jobs']), 'job')} left, by: ${String(end['by'])}`;
      this.suspicions.push(
        `The guardian did not clean up node ${node.id}. The session there ended later, with ${left}.`,
      );
    }
  }

  async #leave(met: CastJob): Promise<void> {
    const { lab, traffic } = this.#deployment;
    const name = this.#describe(met);
    lab.timeline.note('lab', 'fault', 'the client leaves');
    if (this.#load.isOver) this.skipped = 'the client does not wait for this job';
    else if (!(await this.#isKilledWithClient(met)) && !isMessage(met)) {
      if (this.#durationOf(met.job) < times.short) this.skipped = 'the job is not stopped, but it is short';
      else
        this.suspicions.push(
          `${name} went on after its client had left. Pass the signal of the request to it: { signal: fromRequest(req) }.`,
          `If it is meant to go on, use --skip client-leaves@${met.job}.`,
        );
    }
    traffic.release();
  }

  /**
   * Stops the client, and returns whether the job is killed. Its answers are held, so the service believes that it
   * runs.
   */
  #isKilledWithClient(job: CastJob): Promise<boolean> {
    this.#load.stop();
    return this.#deployment.happens(() => job.end === 'killed', times.reaction);
  }

  async #killNode(id: string): Promise<void> {
    const { lab } = this.#deployment;
    if (lab.node(id).ending === undefined) await lab.killAgent(id);
    // What the proxy holds is lost with the node.
    lab.proxy(id).cut();
    this.#deployment.traffic.release();
    await lab.restartAgent(id);
    await this.#deployment.untilConnected();
  }

  /** Repeats the load while the nodes change. */
  async #underLoad(change: Promise<void>): Promise<void> {
    const deployment = this.#deployment;
    deployment.traffic.release();
    let isOver = false;
    const settled = Promise.allSettled([change]).then(() => (isOver = true));
    try {
      while (!(await deployment.happens(() => isOver, times.betweenLoads)))
        if (this.#load.isOver && !deployment.isScript) this.#beginLoad();
    } finally {
      // No node may start in a lab that is closing.
      await settled;
    }
    await change;
  }

  /** Runs the load until it succeeds or has gone far enough. The service may still be recovering from a fault. */
  async #serve(isFarEnough: () => boolean = () => false): Promise<void> {
    const deployment = this.#deployment;
    for (const deadline = now() + deployment.timeout; ; await pause(times.betweenAttempts)) {
      const load = this.#beginLoad();
      await deployment.until('the load ends', () => load.isOver || isFarEnough());
      if (isFarEnough() || load.failure === undefined) return;
      if (now() > deadline)
        throw new ChaosError(`The load still fails after ${deployment.timeout} ms: ${load.failure}`);
    }
  }

  /** Many loads take any answer for a success, so only a further job shows that a service has recovered. */
  async #serveUntilCast(casts: number): Promise<void> {
    const { traffic, timeout } = this.#deployment;
    for (const deadline = now() + timeout; traffic.jobs.size === casts; await this.#serve()) {
      if (now() > deadline)
        throw new ChaosError(
          `The load succeeds, but the service has started no job in the ${timeout} ms since the fault.`,
        );
      await pause(times.betweenAttempts);
    }
  }

  /** Files from before a fault, such as caches, are not its leftovers. */
  #keepFiles(): void {
    const { lab } = this.#deployment;
    for (const path of temporaryFiles(lab.temporary)) lab.keptFiles.add(path);
  }

  async #judge(): Promise<boolean> {
    const verdict = await this.#deployment.lab.verdict({ within: times.cleanUp });
    this.unseen = verdict.unseen;
    this.findings.push(...findingsOf(verdict));
    if (verdict.files.length > 0)
      this.findings.push(
        'Jobs have left these files, and a killed job cannot clean up. Use ctx.tmpDir, which its node removes.',
      );
    return verdict.passed;
  }

  async #check(): Promise<void> {
    if (!(await this.#passesCheck(this.#deployment.timeout))) throw new ChaosError(String(this.doubt));
  }

  /** Waits for background jobs, which may still change the data. Then runs the user's check for up to `patience` ms. */
  async #passesCheck(patience: number): Promise<boolean> {
    const deployment = this.#deployment;
    const { timeout } = deployment;
    const { check } = this.#options;
    const { endless, queued, failing } = this.baseline;
    const known = new Set(deployment.unfinished.keys());
    const open = await settle(
      deployment,
      (deployment.hasDatabase ? times.copyLease : times.queueLease) + timeout,
      endless,
    );
    const late = open.find((job) => !endless.includes(job) || (job === this.met?.job && queued.includes(job)));
    if (late !== undefined && this.met !== undefined) this.skipped = `the job ${late} has not finished in time`;
    if (late !== undefined && !endless.includes(late))
      this.disruptions.add(`The job ${late} does not finish any more.`);
    for (const [id, { job, thrown }] of deployment.unfinished)
      if (thrown && !known.has(id) && !failing.includes(job))
        this.disruptions.add(`The job ${job} has not recovered: ${thrown}`);
    if (check === undefined) return true;
    for (const deadline = now() + patience; ; await pause(times.betweenAttempts)) {
      const task = deployment.begin(check);
      // A check may wait for what only the next load brings.
      if (patience === 0 && !(await deployment.happens(() => task.isOver, timeout))) task.stop();
      this.doubt = await deployment.finish('check', task);
      if (this.doubt === undefined || now() > deadline) return this.doubt === undefined;
    }
  }

  /**
   * Whether this is a slow first run in its process, whose start-up would contain all the moments planned for a warm
   * run. It warms the process for the next attempt.
   */
  #isCold({ job, pid, ref }: JobRun): boolean {
    if (this.isLast || !this.baseline.slowAtFirst?.includes(job)) return false;
    return runsSince(this.#deployment, 0).find((run) => run.job === job && run.pid === pid)?.ref === ref;
  }

  #hasBegun(job: string): boolean {
    return runsSince(this.#deployment, this.#load.begun).some((run) => run.job === job);
  }

  /** How long a job runs before a fault at `after-start`. The last attempt halts it at once, and so cannot miss. */
  #headStartOf(job: string): number {
    const length = Math.min(this.#durationOf(job), this.baseline.lengths.get(job) ?? Infinity);
    return this.isLast || length < times.tiny ? 0 : Math.min(times.headStart, length / 2);
  }

  /** The shortest whole run of a job so far, since a busy machine only makes runs longer. Infinity: there was none. */
  #durationOf(job: string): number {
    if (isMessage({ job })) return 0;
    const { answered } = this.#deployment.traffic;
    const whole = runsSince(this.#deployment, 0).filter((run) => run.job === job && answered.has(run.ref));
    return whole.reduce((ms, { from, to }) => Math.min(ms, Math.min(to, now()) - from), Infinity);
  }

  #beginLoad(): Task {
    this.#loads.push((this.#load = this.#deployment.beginLoad()));
    return this.#load;
  }

  #runOf({ ref }: CastJob): JobRun | undefined {
    return runsSince(this.#deployment, 0).findLast((run) => run.ref === ref);
  }

  #describe(cast: CastJob): string {
    const found = processOf(Number(this.#runOf(cast)?.pid));
    return `The job ${cast.job} on ${cast.node}${found ? ` (process ${found.pid}, ${found.command})` : ''}`;
  }
}

/**
 * Whether the fault must hit a running job. Routine operations and leaving clients hit its request, which is held open.
 */
export function needsRunningJob({ step, fault, job }: Trial): boolean {
  const isDuringJob = step === 'after-start' || (step === 'mid-job' && job !== undefined) || fault === 'kill-job';
  return isDuringJob && fault !== 'client-leaves' && !orderly.includes(fault);
}
