import type { QueueStats } from '@muster/queue';
import { queuesAt } from '@muster/queue/client';
import type { FailedJob, Listed, Missing, QueueLook } from '../wire/answers.ts';
import type { ServiceCluster, ServiceQueue } from './cluster.ts';
import { LastHour } from '../last-hour.ts';

/** Queues that are asked, and failed jobs that are shown of each, so that a page costs them little. */
const maxQueues = 20;
const maxFailed = 10;
const timeout = 3_000;
const drawn = ['waiting', 'delayed', 'running', 'failed'] as const;

/** The queues of a cluster, each with its counts of the last hour as far as somebody has looked. */
export class QueueLooks {
  readonly #hours: Map<string, LastHour<(typeof drawn)[number]>> = new Map();

  /** `format`: what may be shown of an error. */
  async read(
    cluster: ServiceCluster,
    now: () => number,
    format: (message: string) => string,
  ): Promise<Omit<Listed<QueueLook>, 'now'>> {
    const names = queuesAt(cluster.nodes());
    const missing: Missing[] = [];
    const found = await Promise.all(
      names.slice(0, maxQueues).map(async (name) => {
        try {
          const queue = cluster.queue(name, { timeout });
          const [stats, failures] = await Promise.all([queue.stats(), failuresOf(queue, format)]);
          return { ...stats, name, failures, history: this.#remember(name, stats, now()) };
        } catch (error) {
          missing.push({ node: name, why: format((error as Error).message) });
          return [];
        }
      }),
    );
    return { list: found.flat(), more: Math.max(0, names.length - maxQueues), missing };
  }

  #remember(name: string, stats: QueueStats, now: number): QueueLook['history'] {
    const hour = this.#hours.get(name) ?? new LastHour(drawn);
    this.#hours.set(name, hour);
    hour.add(now, stats);
    return hour.read(now);
  }
}

/** Without keys and stacks: keys are often customers, and a stack repeats what `format` hides. */
async function failuresOf(queue: ServiceQueue, format: (message: string) => string): Promise<FailedJob[]> {
  const jobs: FailedJob[] = [];
  for await (const { id, job, endedAt = 0, error } of queue.list({ state: 'failed', newest: true, limit: maxFailed }))
    jobs.push({ id, job, endedAt, error: format(error?.message ?? '') });
  return jobs;
}
