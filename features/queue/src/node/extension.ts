// Plugs queues into a node's agent: loads the runner when the jobs module needs it, and stops it in a drain.
import { ClusterError, isQueuedPart } from '@muster/rexi';
import type { ActorExtension } from '@muster/actor/node';
import type { Extension, Job, NodeParts } from '@muster/worker/extension';
import { aSwitch, aText, fieldsOf, refusesLogs, whole } from '@muster/worker/extension';
import { queueKinds } from './kinds.ts';
import { QueueGate } from './queue-gate.ts';
import type { QueueRunner, RunnerOptions } from './queue-runner.ts';

/** The share of a drain in which queued jobs may finish. The rest is for moving logs. */
const drainShare = 2 / 3;

const requestFields = {
  queue: aText,
  id: aText,
  state: aText,
  job: aText,
  key: aText,
  search: aText,
  page: whole(1, Number.MAX_SAFE_INTEGER),
  ofSchedules: aSwitch,
  withData: aSwitch,
};

const isOfQueue = ({ task }: Job): boolean => task.ofQueue === true || isQueuedPart(task.shard);

/**
 * Adds queued jobs and their runner to a node. The runner's code is loaded with that of actors, since a queue is an
 * actor.
 */
export class QueueExtension implements Extension {
  readonly kindOf: Extension['kindOf'];
  readonly #options: RunnerOptions;
  readonly #node: NodeParts;
  readonly #actors: ActorExtension;
  readonly #gate: QueueGate;
  #runner: QueueRunner | undefined;
  #loading: Promise<void> | undefined;
  #address = '';
  #isLeaving = false;

  readonly requests: NonNullable<Extension['requests']> = {
    'node-queue': ({ role }, read) => {
      const asked = fieldsOf(read(), requestFields);
      const question = { queue: '', ...asked, withData: asked.withData === true && role === 'operator' };
      if (this.#runner?.serves(question.queue) === true) return this.#runner.look(question);
      throw new ClusterError('unavailable', `This node does not work off a queue "${question.queue}".`);
    },
  };

  constructor(options: RunnerOptions, node: NodeParts, actors: ActorExtension) {
    this.#options = options;
    this.#node = node;
    this.#actors = actors;
    this.#gate = new QueueGate(node.jobs.clock, (message) => this.#runner?.tell(message));
    this.kindOf = queueKinds(this.#gate);
    node.metrics.observed('muster_queue_unreachable_seconds', () => this.#runner?.unreachable ?? []);
  }

  get facts(): Extension['facts'] {
    return this.#runner?.facts;
  }

  get warnings(): string[] {
    return this.#runner?.warnings ?? [];
  }

  /** @throws ClusterError `bad_options` at the start of a node that lacks what the runner of its queue needs */
  async prepare(): Promise<void> {
    if (this.#actors.isNeeded && this.#hasLogs) await (this.#loading ??= this.#load());
    if (this.#address === '') await this.#runner?.check(this.#node.jobs.executors.jobs);
  }

  /** Loads the runner although the module has no actors. The node may hold the log of a former queue. `sinceMs`: the node's age. */
  async loadAnyway(sinceMs: number): Promise<void> {
    if (this.#loading !== undefined || this.#isLeaving || !this.#hasLogs) return;
    await (this.#loading = this.#load());
    await this.#runner?.reloaded(this.#node.jobs.executors.jobs, sinceMs);
  }

  /** Whether the node can keep logs. Without them, a runner would be refused. */
  get #hasLogs(): boolean {
    return !refusesLogs(this.#options) || this.#options.temporary?.acceptsJobs === true;
  }

  async #load(): Promise<void> {
    const [{ QueueRunner }, { logs }] = await Promise.all([import('./queue-runner.ts'), this.#actors.load()]);
    const { jobs, log, keyring } = this.#node;
    const around = { clock: jobs.clock, constants: jobs.constants, log, logs, keyring, gate: this.#gate };
    if (!this.#isLeaving) this.#runner = new QueueRunner(this.#options, { ...around, address: () => this.#address });
  }

  listening(address: string): void {
    this.#address = address;
    this.#runner?.serve(this.#node.jobs.executors.jobs);
  }

  async reloaded(): Promise<void> {
    await this.#runner?.reloaded(this.#node.jobs.executors.jobs);
  }

  /** A draining agent refuses messages, also those that report to a queue on this node. */
  willDrain(ms: number): Promise<unknown> | undefined {
    return this.finish(drainShare * ms);
  }

  /** The node's service shuts down: only queued jobs that somebody waits for still start. */
  windDown(): void {
    this.#runner?.tell({ do: 'wind-down' });
  }

  /** Takes no more queued jobs, and gives the running ones `ms`. Undefined: there is no runner. */
  finish(ms: number): Promise<unknown> | undefined {
    this.#isLeaving = true;
    this.#node.jobs.termination.forewarn(ms, isOfQueue);
    return this.#runner?.finish(ms);
  }

  willClose(): Promise<void> | undefined {
    this.#isLeaving = true;
    return this.#runner?.close();
  }
}
