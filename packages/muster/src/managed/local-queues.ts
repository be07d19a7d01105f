// Handles background jobs when a service ends together with its own nodes.
/* oxlint-disable no-restricted-globals -- this shell notices the end of its process */
import { pause, systemClock } from '@muster/base';
import type { Cluster } from '../cluster/cluster.ts';
import type { Warn } from './log.ts';

interface LocalQueuesOptions {
  readonly nodes: { leaveQueues(ms: number): Promise<unknown> };
  /** Advice on how to make their jobs outlast the nodes, as the end of a warning. Undefined: they do. */
  readonly remedy: string | undefined;
  /** The nodes begin to stop. */
  readonly ending: AbortSignal;
  readonly warn: Warn;
}

const pollMs = 100;
/** How long `close()` lets running background jobs finish: half of what Docker gives a container that stops. */
const graceMs = 5_000;

/** Lets the queues of nodes that end with their service finish their jobs, and warns of jobs that would be lost. */
export class LocalQueues {
  readonly #options: LocalQueuesOptions;
  #cluster: Cluster | undefined;
  /** Background jobs that would be lost with the nodes, as a shutdown has counted them last. */
  #unfinished = 0;
  /**
   * The remaining grace period. It is granted once, and not after a fatal signal or a shutdown, which has its own
   * timeout.
   */
  #graceMs = 0;
  #left: Promise<void> | undefined;

  constructor(options: LocalQueuesOptions) {
    this.#options = options;
  }

  /** Enables the grace period, and warns if the program exits for lack of other work while a queue still has jobs. */
  async watch(cluster: Cluster): Promise<void> {
    this.#cluster = cluster;
    const names = (await import('@muster/queue/client')).queuesAt(cluster.nodes());
    if (names.length === 0) return;
    this.#graceMs = graceMs;
    const tell = async (queue: string): Promise<void> => {
      const { schedules, waiting, delayed, running } = await cluster.queue(queue, { timeout: 10_000 }).stats();
      const facts = { queue, schedules: schedules.length, jobs: waiting + delayed + running };
      if (facts.schedules + facts.jobs > 0)
        this.#options.warn('the program ends although a queue has work; call cluster.keepAlive() to go on', facts);
    };
    const ends = (): void => void Promise.allSettled(names.map(tell));
    process.once('beforeExit', ends);
    this.#options.ending.addEventListener('abort', () => process.off('beforeExit', ends));
  }

  dropGrace(): void {
    this.#graceMs = 0;
  }

  /** Lets running background jobs finish. If the queues end with the nodes, waiting jobs run too. */
  async finish(ms: number): Promise<void> {
    const cluster = this.#options.remedy === undefined ? undefined : this.#cluster;
    const { queuesAt } = await import('@muster/queue/client');
    const queues = cluster === undefined ? [] : queuesAt(cluster.nodes()).map((name) => cluster.queue(name));
    while (!this.#options.ending.aborted) {
      const all = await Promise.all(queues.map((queue) => queue.stats())).catch(() => undefined);
      if (all) this.#unfinished = all.reduce((sum, one) => sum + one.waiting + one.delayed + one.running, 0);
      if (all?.every(({ waiting, running, isPaused }) => running === 0 && (waiting === 0 || isPaused))) break;
      await pause(pollMs, { clock: systemClock });
    }
    // The shutdown's own deadline must come first, or killed jobs would count as finished.
    await (this.#left ??= this.leave(ms + 1_000));
  }

  async leave(ms: number = this.#graceMs): Promise<void> {
    this.#graceMs = 0;
    await this.#options.nodes.leaveQueues(ms);
  }

  /** The nodes stop next. */
  close(): Promise<void> {
    const { warn, remedy } = this.#options;
    if (this.#unfinished > 0) warn(`unfinished background jobs are lost; ${remedy}`, { jobs: this.#unfinished });
    return this.leave();
  }
}
