import { many } from '@muster/base/text';
import { workHandler } from '@muster/rexi';
import { setTimeout as pause } from 'node:timers/promises';
import { ChaosError } from '../chaos-error.ts';
import { temporaryFiles } from '../lab/leftovers.ts';
import type { Line } from '../lab/node-process.ts';
import { findingsOf } from '../lab/verdict.ts';
import { now } from '../process/child.ts';
import { processOf } from '../process/machine.ts';
import { killWithResult, queuedSince } from './background.ts';
import { endOfSession, type Deployment } from './deployment.ts';
import type { SweepOptions } from './options.ts';
import { addNode, reload, removeNode, rollingRestart, terminate } from './ordinary-day.ts';
import type { Fault, Trial } from './plan.ts';
import type { Task } from './task.ts';
import { isMessage, isOfService, type CastJob } from './traffic.ts';

/** Times in ms. Only failures wait for all of `cleanUp`, so it can allow for a busy machine. */
const times = {
  cleanUp: 15_000,
  /** For a process to act on a message. */
  reaction: 2_000,
  /** For a job that has started to make its files and programs. */
  headStart: 150,
  /** By which held messages come after the death of their sender. */
  lateness: 200,
  /** A job that can end so soon needs no signal. */
  short: 250,
  betweenAttempts: 1_000,
  betweenLoads: 2_500,
  /** After which a service has read the list of nodes again. */
  listRead: 5_500,
  /** For which a queue may wait for a lost node, by default. */
  queueLease: 20_000,
};

/** One attempt at a trial: it runs the load up to a step, causes the fault, and collects what is wrong afterwards. */
export class TrialRun {
  readonly findings: string[] = [];
  /** What a busy machine, or a cache that fills, may also explain. It counts only if each attempt finds some. */
  readonly suspicions: string[] = [];
  /** Why this attempt shows nothing. */
  skipped: string | undefined;
  /** The job had ended before a fault that was meant to meet it running. */
  wasLate = false;
  /** What the verdict could not look at on this system. */
  unseen: readonly string[] = [];
  /** The job that was at the step, and the time of the fault. */
  met: CastJob | undefined;
  blow: number = now();
  /** The jobs of the load without a fault, the longest first. */
  jobs: readonly string[] = [];
  readonly #deployment: Deployment;
  readonly #options: SweepOptions;
  #load!: Task;

  constructor(deployment: Deployment, options: SweepOptions) {
    this.#deployment = deployment;
    this.#options = options;
  }

  /** Runs the load without a fault. */
  async calm(): Promise<void> {
    const { traffic, lab } = this.#deployment;
    traffic.haltAt(undefined);
    await this.#serve();
    const jobs = new Set(Array.from(traffic.jobs.values(), ({ job }) => job));
    this.jobs = [...jobs].sort((a, b) => this.#durationOf(b) - this.#durationOf(a));
    const hasStarted = (): boolean =>
      lab.agents.some(({ history }) => history.some(({ event }) => ['start', 'actor-up'].includes(event)));
    if (jobs.size === 0 || !(await this.#deployment.happens(hasStarted, times.cleanUp)))
      throw new ChaosError(
        'No job has started. The load must make the service run one, through connect() without nodes, or Cluster.local.',
      );
    if (this.jobs.some((job) => job.endsWith('.add')))
      await this.#deployment.happens(() => queuedSince(this.#deployment, 0).length > 0, times.cleanUp);
    this.#keepFiles();
    if (await this.#judge()) await this.#check();
  }

  /** Runs a trial, or else the load alone, and suspects a leak if there are more objects or files afterwards. */
  async watchGrowth(trial: Trial | undefined, isPatient: boolean): Promise<void> {
    const deployment = this.#deployment;
    const before = await deployment.stock();
    await (trial ? this.run(trial) : this.#serve());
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
      deployment.collectGarbage();
      await deployment.happens(() => false, times.lateness);
    }
  }

  /** Kills a service whose `Cluster.local` has started its own nodes. */
  async killWithLocalNodes(): Promise<void> {
    await this.#serve();
    this.#beginLoad();
    await pause(times.headStart);
    this.#deployment.expectEnd();
    this.blow = await this.#deployment.service.kill({ guardian: true });
    await this.#judge();
  }

  /** Makes a queue repeat a job that has done its work. */
  async repeatQueued(name: string): Promise<void> {
    const deployment = this.#deployment;
    this.#keepFiles();
    this.#beginLoad();
    this.met = await killWithResult(deployment, name);
    this.blow = now();
    if (this.met === undefined) this.skipped = 'the job did not start, or ended too soon';
    else {
      await deployment.lab.restartAgent(this.met.node);
      await deployment.untilConnected();
      const isRepeated = (): boolean => queuedSince(deployment, this.blow).some(({ job }) => job === name);
      if (!(await deployment.happens(isRepeated, times.queueLease + deployment.timeout)))
        this.skipped = 'the queue has not repeated the job in time';
    }
    await deployment.finish('load', this.#load);
    if (await this.#judge()) await this.#check();
  }

  async run(trial: Trial): Promise<void> {
    const deployment = this.#deployment;
    const { step, fault } = trial;
    // Only the first casts of a service race with the start of its guardian.
    if (fault === 'kill' && ['before-cast', 'between-casts'].includes(step) && !deployment.isFresh) {
      await this.#loseService('kill-both');
      await deployment.startService();
    }
    this.#keepFiles();
    this.met = await this.#reach(trial);
    this.blow = now();
    this.skipped = this.met ? undefined : 'the load does not reach this step';
    if (this.met === undefined) return deployment.traffic.release();
    this.wasLate = step === 'after-start' && this.met.end !== undefined;
    const casts = deployment.traffic.jobs.size;
    await this.#cause(fault, this.met);
    if (!(await this.#judge())) return;
    deployment.traffic.release();
    await deployment.startService();
    // A client that tries again does so now.
    await deployment.finish('load', this.#load);
    // `kill` shows that a killed service recovers, so this one can stay fresh for the next trial.
    if (fault !== 'kill-both') await this.#serve();
    if (fault === 'kill' || fault === 'cut-off') await this.#serveUntilCast(casts);
    await this.#check();
  }

  async #reach({ step, job }: Trial): Promise<CastJob | undefined> {
    const deployment = this.#deployment;
    const { traffic } = deployment;
    const first = step === 'during-kill' ? 'after-start' : step;
    traffic.haltAt(first, job);
    await this.#serve(() => traffic.halted !== undefined);
    const { halted } = traffic;
    if (halted === undefined || first !== 'after-start') return halted;
    const hasStarted = (): boolean => (halted.end ?? this.#startOf(halted)) !== undefined;
    if (isMessage(halted)) await deployment.happens(hasStarted, times.reaction);
    else await deployment.until(`the job ${halted.job} starts`, hasStarted);
    await deployment.happens(
      () => halted.end !== undefined,
      Math.min(times.headStart, this.#durationOf(halted.job) / 2),
    );
    traffic.halt();
    return step === 'after-start' || (await this.#isKilledWithClient(halted)) ? halted : undefined;
  }

  #cause(fault: Fault, met: CastJob): Promise<void> {
    const { node } = met;
    const deployment = this.#deployment;
    switch (fault) {
      case 'kill':
      case 'kill-both':
      case 'cut-off':
        return this.#loseService(fault);
      case 'client-leaves':
        return this.#leave(met);
      case 'sigterm':
        deployment.traffic.release();
        return terminate(deployment);
      case 'kill-node':
        return this.#killNode(node);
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
    }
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
      await service.kill({ guardian: fault === 'kill-both' });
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

  /** The job's answers are held, so the service takes it for running, however short it is. */
  #isKilledWithClient(job: CastJob): Promise<boolean> {
    this.#load.stop();
    return this.#deployment.happens(() => job.end === 'killed', times.reaction);
  }

  async #killNode(id: string): Promise<void> {
    const { lab } = this.#deployment;
    await lab.killAgent(id);
    // What the proxy holds is lost with the node.
    lab.proxy(id).cut();
    await this.#underLoad(lab.restartAgent(id).then(() => this.#deployment.untilConnected()));
  }

  /** Repeats the load while the nodes change. */
  async #underLoad(change: Promise<void>): Promise<void> {
    const deployment = this.#deployment;
    deployment.traffic.release();
    let isOver = false;
    const settled = Promise.allSettled([change]).then(() => (isOver = true));
    try {
      while (!(await deployment.happens(() => isOver, times.betweenLoads))) if (this.#load.isOver) this.#beginLoad();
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

  /** Background jobs may still change the data, for better or worse. */
  async #check(): Promise<void> {
    const deployment = this.#deployment;
    const { lab, traffic, timeout } = deployment;
    const { check } = this.#options;
    if (check === undefined) return;
    const isInBackground = ({ job, ref }: Line): boolean =>
      !String(job).endsWith(`.${workHandler}`) && !traffic.incarnations.has(String(ref).slice(0, 16));
    await deployment.happens(
      () => ![...lab.nodes.values()].some(({ running }) => running.some(isInBackground)),
      timeout,
    );
    for (const deadline = now() + timeout; ; await pause(times.betweenAttempts)) {
      const failure = await deployment.finish('check', deployment.begin(check));
      if (failure === undefined) return;
      if (now() > deadline) throw new ChaosError(failure);
    }
  }

  /** The shortest whole run of a job so far, since a busy machine only makes runs longer. Infinity: there was none. */
  #durationOf(job: string): number {
    if (isMessage({ job })) return 0;
    const runs = this.#deployment.lab.agents.flatMap((node) => {
      const ends = new Map(node.lines('gone').map(({ ref, at }) => [ref, at]));
      const whole = node
        .lines('start')
        .filter((line) => line['job'] === job && this.#deployment.traffic.answered.has(String(line['ref'])));
      return whole.map(({ ref, at }) => (ends.get(ref) ?? now()) - at);
    });
    return runs.reduce((a, b) => Math.min(a, b), Infinity);
  }

  #beginLoad(): Task {
    this.#deployment.isFresh = false;
    return (this.#load = this.#deployment.begin(this.#options.load));
  }

  #startOf({ node, ref }: CastJob): Line | undefined {
    return this.#deployment.lab.node(node).history.findLast((line) => line.event === 'start' && line['ref'] === ref);
  }

  #describe(cast: CastJob): string {
    const found = processOf(Number(this.#startOf(cast)?.['pid']));
    return `The job ${cast.job} on ${cast.node}${found ? ` (process ${found.pid}, ${found.command})` : ''}`;
  }
}
