import { many } from '@muster/base/text';
import { setTimeout as pause } from 'node:timers/promises';
import { ChaosError } from '../chaos-error.ts';
import type { Line } from '../lab/node-process.ts';
import { findingsOf } from '../lab/verdict.ts';
import { now } from '../process/child.ts';
import { processOf } from '../process/machine.ts';
import { endOfSession, type Deployment } from './deployment.ts';
import type { SweepOptions } from './options.ts';
import { addNode, reload, removeNode, rollingRestart, terminate } from './ordinary-day.ts';
import type { Fault, Trial } from './plan.ts';
import type { Task } from './task.ts';
import { isOfService, type CastJob } from './traffic.ts';

/** Times in ms. Only failures wait for all of `cleanUp`, so it can allow for a busy machine. */
const times = {
  cleanUp: 8_000,
  /** For a process to act on a message. */
  reaction: 2_000,
  /** For a job that has started to make its files and programs. */
  headStart: 150,
  /** By which held messages come after the death of their sender. */
  lateness: 200,
  /** For which a job may outlive its client without being killed. */
  unwanted: 1_000,
  betweenLoads: 1_000,
  /** After which a service has read the list of nodes again. */
  listRead: 5_500,
};

/** One trial: it runs the load up to a step, causes the fault, and collects what is wrong afterwards. */
export class TrialRun {
  readonly findings: string[] = [];
  /** What the verdict could not look at on this system. */
  unseen: readonly string[] = [];
  /** The job that was at the step, and the time of the fault. */
  met: CastJob | undefined;
  blow: number = now();
  /** The jobs of the load without a fault, in the order of their first casts. */
  jobs: readonly string[] = [];
  readonly #deployment: Deployment;
  readonly #options: SweepOptions;
  #load!: Task;

  constructor(deployment: Deployment, options: SweepOptions) {
    this.#deployment = deployment;
    this.#options = options;
  }

  /** Runs the load without a fault, which must succeed at once. */
  async calm(): Promise<void> {
    this.#deployment.traffic.haltAt(undefined);
    this.#note(await this.#deployment.finish('load', this.#beginLoad()));
    this.jobs = [...new Set(Array.from(this.#deployment.traffic.jobs.values(), ({ job }) => job))];
    await this.#judge();
  }

  /** Leaves `met` undefined if the load does not reach the step. */
  async run(trial: Trial): Promise<void> {
    this.met = await this.#reach(trial);
    this.blow = now();
    if (this.met === undefined) return this.#deployment.traffic.release();
    await this.#cause(trial.fault, this.met);
    await this.#judge();
  }

  async #reach({ step, job }: Trial): Promise<CastJob | undefined> {
    const deployment = this.#deployment;
    const { traffic } = deployment;
    const first = step === 'during-kill' ? 'after-start' : step;
    traffic.haltAt(first, job);
    await this.#serve(() => traffic.halted !== undefined);
    const { halted } = traffic;
    if (halted === undefined || first !== 'after-start') return halted;
    await deployment.happens(() => (halted.end ?? this.#startOf(halted)) !== undefined, times.reaction);
    await deployment.happens(() => halted.end !== undefined, times.headStart);
    if (step === 'after-start') return halted;
    this.#load.stop();
    return (await deployment.happens(() => halted.end === 'killed', times.reaction)) ? halted : undefined;
  }

  #cause(fault: Fault, { node }: CastJob): Promise<void> {
    const deployment = this.#deployment;
    switch (fault) {
      case 'kill':
      case 'kill-both':
      case 'cut-off':
        return this.#loseService(fault);
      case 'client-leaves':
        return this.#leave();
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
      await deployment.happens(areOver, times.lateness);
      traffic.release();
    }
    await deployment.until('the nodes end the sessions of the service', areOver, times.cleanUp);
    if (fault !== 'kill') return;
    // The cause shows on any machine whether the guardian has done its work. A time would not.
    for (const { node, line } of sessions) {
      const end = endOfSession(node, line) as Line;
      if (end['by'] === 'fence') continue;
      const left = `${many(Number(end['jobs']), 'job')} left, by: ${String(end['by'])}`;
      this.#note(`The guardian did not clean up node ${node.id}. The session there ended later, with ${left}.`);
    }
  }

  async #leave(): Promise<void> {
    const deployment = this.#deployment;
    const { lab, traffic } = deployment;
    lab.timeline.note('lab', 'fault', 'the client leaves');
    this.#load.stop();
    traffic.release();
    // Messages to actors and queues (`kind.handler`) are often meant to finish.
    const own = [...traffic.jobs.values()].filter(({ job }) => !job.includes('.'));
    await deployment.happens(() => own.every(({ end }) => end !== undefined), times.unwanted);
    const running = own.filter(({ end }) => end === undefined).map((job) => ({ job, name: this.#describe(job) }));
    await deployment.happens(() => running.every(({ job }) => job.end === 'killed'), times.reaction);
    const advice = 'Pass the signal of the request to it: { signal: fromRequest(req) }.';
    for (const { job, name } of running)
      if (job.end !== 'killed') this.#note(`${name} went on after its client had left. ${advice}`);
  }

  async #killNode(id: string): Promise<void> {
    const { lab } = this.#deployment;
    await lab.killAgent(id);
    // What the proxy holds is lost with the node.
    lab.proxy(id).cut();
    await this.#underLoad(lab.restartAgent(id).then(() => this.#deployment.untilConnected()));
  }

  /** Repeats the load while the nodes change. Afterwards it must succeed again. */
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
    await deployment.finish('load', this.#load);
    await this.#serve();
  }

  /** Runs the load until it succeeds or has gone far enough. The service may still be recovering from a fault. */
  async #serve(isFarEnough: () => boolean = () => false): Promise<void> {
    const deployment = this.#deployment;
    for (const deadline = now() + deployment.timeout; ; await pause(times.betweenLoads)) {
      const load = this.#beginLoad();
      await deployment.until('the load ends', () => load.isOver || isFarEnough());
      if (isFarEnough() || load.failure === undefined) return;
      if (now() > deadline)
        throw new ChaosError(`The load still fails after ${deployment.timeout} ms: ${load.failure}`);
    }
  }

  async #judge(): Promise<void> {
    const deployment = this.#deployment;
    const { check } = this.#options;
    const verdict = await deployment.lab.verdict({ within: times.cleanUp });
    this.unseen = verdict.unseen;
    if (!verdict.passed) this.findings.push(...findingsOf(verdict));
    if (this.findings.length > 0) return;
    deployment.traffic.release();
    await deployment.startService();
    // A client that tries again does so now.
    await deployment.finish('load', this.#load);
    if (check !== undefined) this.#note(await deployment.finish('check', deployment.begin(check)));
  }

  #beginLoad(): Task {
    return (this.#load = this.#deployment.begin(this.#options.load));
  }

  #startOf({ node, ref }: CastJob): Line | undefined {
    return this.#deployment.lab.node(node).history.findLast((line) => line.event === 'start' && line['ref'] === ref);
  }

  #describe(cast: CastJob): string {
    const found = processOf(Number(this.#startOf(cast)?.['pid']));
    return `The job ${cast.job} on ${cast.node}${found ? ` (process ${found.pid}, ${found.command})` : ''}`;
  }

  #note(finding: string | undefined): void {
    if (finding !== undefined) this.findings.push(finding);
  }
}
