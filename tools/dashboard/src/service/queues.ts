// Supplies the dashboard's view of queues: their counts, their jobs, and their problems.
import type { Operator } from '@muster/coordinator';
import type { QueueStats } from '@muster/queue';
import { overviewOf, queuesAt, type QueueOverview, type SeenJob } from '@muster/queue/client';
import { aboutFormerQueue, type NodeFacts, type QueueRequest } from '@muster/rexi';
import type { Source } from '../source.ts';
import type { Listed, Missing, QueueInfo } from '../wire/answers.ts';
import type { Problem } from '../wire/events.ts';
import type { ServiceCluster } from './cluster.ts';
import { LastHour } from '../last-hour.ts';

/** The most queues that are queried, to limit the load that a page causes. */
const maxQueues = 20;
const timeout = 3_000;
/** How long the overview reuses the counts, in ms. */
const freshMs = 2_000;
const drawn = ['waiting', 'delayed', 'running', 'failed'] as const;

interface QueueHistoryOptions {
  readonly source: Source;
  readonly cluster: ServiceCluster | undefined;
  /** The nodes that answer, by address. Empty: nobody watches them. */
  readonly nodes: () => ReadonlyMap<string, NodeFacts>;
  readonly now: () => number;
  /** Redacts an error for display. */
  readonly format: (message: string) => string;
}

/**
 * Samples the counts of a cluster's queues while a page is open, and keeps them for an hour. Outside a service, the nodes query
 * the queues.
 */
export class QueueHistory {
  readonly #options: QueueHistoryOptions;
  readonly #hours: Map<string, LastHour<(typeof drawn)[number]>> = new Map();
  #latest: readonly QueueInfo[] = [];
  #readAt = -Infinity;

  constructor(options: QueueHistoryOptions) {
    this.#options = options;
  }

  async read(): Promise<Omit<Listed<QueueInfo>, 'now'>> {
    const { cluster, now, format } = this.#options;
    const nodes = await this.#nodes();
    const names = cluster ? queuesAt(cluster.nodes()) : namesIn(nodes, 'queues');
    const missing: Missing[] = formerIn(nodes).map((node) => ({ node, why: aboutFormerQueue(node) }));
    const found = await Promise.all(
      names.slice(0, maxQueues).map(async (name) => {
        try {
          const { stats, jobs } = (await this.#overview({ queue: name }, nodes)) as Required<QueueOverview>;
          const inbox = stats.inboxError !== undefined && { inboxError: format(stats.inboxError) };
          return { ...stats, ...inbox, name, failures: jobs, history: this.#remember(name, stats, now()) };
        } catch (error) {
          missing.push({ node: name, why: format((error as Error).message) });
          return [];
        }
      }),
    );
    this.#latest = found.flat();
    return { list: this.#latest, more: Math.max(0, names.length - maxQueues), missing };
  }

  async jobs(question: QueueRequest): Promise<readonly SeenJob[]> {
    return (await this.#overview(question, await this.#nodes())).jobs;
  }

  /** Returns the cached counts for the overview without waiting, and refreshes them in the background. */
  summary(): { readonly waiting: number; readonly problems: readonly Problem[] } {
    const [{ now }, nodes] = [this.#options, this.#options.nodes()];
    if (namesIn(nodes, 'queues').length === 0) this.#latest = [];
    else if (now() - this.#readAt >= freshMs) {
      this.#readAt = Infinity;
      const done = (): number => (this.#readAt = now());
      this.read().then(done, done);
    }
    const former = formerIn(nodes).map((name) =>
      problem('warn', `The queue ${name} was renamed or removed`, aboutFormerQueue(name)),
    );
    return {
      waiting: this.#latest.reduce((sum, { waiting }) => sum + waiting, 0),
      problems: [...this.#latest.flatMap(problemOf), ...former],
    };
  }

  async #nodes(): Promise<ReadonlyMap<string, NodeFacts>> {
    const { source, nodes } = this.#options;
    if (nodes().size > 0) return nodes();
    return new Map((await source.nodes()).answers.map(({ address, value }) => [address, value]));
  }

  async #overview(question: QueueRequest, nodes: ReadonlyMap<string, NodeFacts>): Promise<QueueOverview> {
    const { cluster, format } = this.#options;
    const glance = await (cluster && queuesAt(cluster.nodes()).includes(question.queue)
      ? overviewOf(cluster.queue(question.queue, { timeout }), question)
      : this.#askNode(question, nodes));
    return { ...glance, jobs: glance.jobs.map((job) => formatted(job, format)) };
  }

  async #askNode(question: QueueRequest, nodes: ReadonlyMap<string, NodeFacts>): Promise<QueueOverview> {
    const [address] =
      [...nodes].find(([, { queues, draining }]) => !draining && queues?.includes(question.queue)) ?? [];
    if (address === undefined) throw new Error('No node works this queue off.');
    const { answers, failures } = await (this.#options.source as Operator).queue(question, { only: [address] });
    if (answers[0] === undefined) throw new Error(failures[0]?.error.text);
    return answers[0].value as QueueOverview;
  }

  #remember(name: string, stats: QueueStats, now: number): QueueInfo['history'] {
    const hour = this.#hours.get(name) ?? new LastHour(drawn);
    this.#hours.set(name, hour);
    hour.add(now, stats);
    return hour.read(now);
  }
}

function namesIn(nodes: ReadonlyMap<string, NodeFacts>, field: 'queues' | 'formerQueues'): string[] {
  return [...new Set([...nodes.values()].flatMap((facts) => facts[field] ?? []))].sort();
}

function formerIn(nodes: ReadonlyMap<string, NodeFacts>): string[] {
  return namesIn(nodes, 'formerQueues').filter((name) => !namesIn(nodes, 'queues').includes(name));
}

function problem(level: Problem['level'], text: string, hint: string): Problem {
  return { level, text, hint, view: 'queues' };
}

function problemOf({ name, inboxError, unserved, isPaused, renamedTo }: QueueInfo): Problem | [] {
  if (inboxError !== undefined) return problem('bad', `The queue ${name} cannot read its inbox`, inboxError);
  if (unserved.length === 0 || isPaused || renamedTo !== undefined) return [];
  return problem(
    'warn',
    `No node takes ${unserved.join(', ')} from the queue ${name}`,
    'If a job was renamed, say so in renamedJobs of the queue.',
  );
}

function formatted({ error, attempts, progress, logs, ...job }: SeenJob, format: (message: string) => string): SeenJob {
  const shown = attempts?.map(({ error: thrown, ...attempt }) => ({
    ...attempt,
    error: thrown && {
      name: thrown.name,
      code: thrown.code,
      message: format(thrown.message),
      stack: thrown.stack && format(thrown.stack),
    },
  }));
  const reports = logs && {
    progress: progress && format(progress),
    logs: logs.map(({ at, text }) => ({ at, text: format(text) })),
  };
  return { ...job, error: error && format(error), ...(shown && { attempts: shown }), ...reports };
}
