// Supplies the dashboard's view of queues: their counts, their jobs, and their problems.
import { badOptions, defined } from '@muster/base';
import type { Operator } from '@muster/coordinator';
import type { QueueStats } from '@muster/queue';
import { overviewOf, queuesAt, type Queue, type QueueOverview, type SeenJob } from '@muster/queue/client';
import { aboutFormerQueue, type NodeFacts, type QueueRequest } from '@muster/rexi';
import type { Actions, Source } from '../source.ts';
import { jobStates } from '../wire/actions.ts';
import type { Listed, Missing, QueueInfo } from '../wire/answers.ts';
import type { Problem } from '../wire/events.ts';
import type { ServiceCluster } from './cluster.ts';
import { LastHour } from '../last-hour.ts';

/** The most queues that are queried, to limit the load that a page causes. */
const maxQueues = 20;
/** The characters of an error that a list shows. */
const maxListedError = 500;
const timeout = 3_000;
/** How long the overview reuses the counts, in ms. */
const freshMs = 2_000;
const drawn = ['waiting', 'delayed', 'running', 'failed'] as const;

interface QueueHistoryOptions {
  readonly source: Source;
  /** Outside a service, the data of jobs is read through it, since nodes give observers none. */
  readonly operator: Actions | undefined;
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
  #unanswered: readonly Missing[] = [];
  #readAt = -Infinity;

  constructor(options: QueueHistoryOptions) {
    this.#options = options;
  }

  async read(): Promise<Omit<Listed<QueueInfo>, 'now'> & { readonly others: readonly string[] }> {
    const { cluster, now, format } = this.#options;
    const nodes = await this.#nodes();
    const names = cluster ? queuesAt(cluster.nodes()) : namesIn(nodes, 'queues');
    const missing: Missing[] = [];
    const found = await Promise.all(
      names.slice(0, maxQueues).map(async (name) => {
        try {
          const overview = await this.#overview({ queue: name }, nodes);
          const { stats, jobs } = overview as Required<QueueOverview>;
          const scheduled = overview.scheduled ?? stats.schedules.length;
          return { ...stats, name, scheduled, failures: jobs, history: this.#remember(name, stats, now()) };
        } catch (error) {
          missing.push({ node: name, why: format((error as Error).message) });
          return [];
        }
      }),
    );
    this.#latest = found.flat();
    this.#unanswered = missing;
    const former = formerIn(nodes).map((node) => ({ node, why: aboutFormerQueue(node) }));
    return { list: this.#latest, more: 0, others: names.slice(maxQueues), missing: [...former, ...missing] };
  }

  /** One job, or a page of jobs or schedules. @throws ClusterError `bad_options` */
  async jobs(query: URLSearchParams, withData: boolean): Promise<QueueOverview & { readonly whyNoData: string }> {
    const overview = await this.#overview(questionOf(query, withData), await this.#nodes());
    const whyNoData = withData
      ? "Nodes give the data of jobs only to an operator's key, and those of 0.6 to nobody."
      : 'Only operators see arguments, results, progress and log lines, unless the dashboard has showJobData.';
    return { ...overview, whyNoData };
  }

  /** Returns the cached counts for the overview without waiting, and refreshes them in the background. */
  summary(): { readonly waiting: number; readonly problems: readonly Problem[] } {
    const [{ now }, nodes] = [this.#options, this.#options.nodes()];
    if (namesIn(nodes, 'queues').length === 0) {
      this.#latest = [];
      this.#unanswered = [];
    } else if (now() - this.#readAt >= freshMs) {
      this.#readAt = Infinity;
      const done = (): number => (this.#readAt = now());
      this.read().then(done, done);
    }
    const former = formerIn(nodes).map((name) =>
      problem('warn', `The queue ${name} was renamed or removed`, aboutFormerQueue(name)),
    );
    const silent = this.#unanswered.map(({ node, why }) => problem('warn', `The queue ${node} does not answer`, why));
    return {
      waiting: this.#latest.reduce((sum, { waiting }) => sum + waiting, 0),
      problems: [...this.#latest.flatMap(problemOf), ...silent, ...former],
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
      ? overviewOf(cluster.queue(question.queue, { timeout }) as Queue, question)
      : this.#askNode(question, nodes));
    const { stats, jobs } = glance;
    return {
      ...glance,
      ...(stats && { stats: formattedStats(stats, format) }),
      jobs: jobs.map((job) => formatted(job, format, question.id === undefined ? maxListedError : Infinity)),
    };
  }

  async #askNode(question: QueueRequest, nodes: ReadonlyMap<string, NodeFacts>): Promise<QueueOverview> {
    const [address] =
      [...nodes].find(([, { queues, draining }]) => !draining && queues?.includes(question.queue)) ?? [];
    if (address === undefined) throw new Error(`No node that answers has a queue "${question.queue}".`);
    const { source, operator } = this.#options;
    const handle = ((question.withData && operator) || source) as Operator;
    const { answers, failures } = await handle.queue(question, { only: [address] });
    if (answers[0] !== undefined) return answers[0].value as QueueOverview;
    const error = failures[0]?.error;
    if (error?.code !== 'bad_options') throw new Error(error?.text);
    // A node of 0.6 knows only one job, or the first page of a state.
    const { queue, id, state, page = 1, withData: _, ...unknown } = question;
    const plain = defined({ queue, id, state }) as QueueRequest;
    const isPlain = page === 1 && Object.keys(unknown).length === 0 && (id ?? state) !== undefined;
    if (isPlain && Object.keys(plain).length < Object.keys(question).length) return this.#askNode(plain, nodes);
    throw new Error(`The node refuses this question. One of 0.6 lists only the newest jobs of a state. ${error.text}`);
  }

  #remember(name: string, stats: QueueStats, now: number): QueueInfo['history'] {
    const hour = this.#hours.get(name) ?? new LastHour(drawn);
    this.#hours.set(name, hour);
    hour.add(now, stats);
    return hour.read(now);
  }
}

function questionOf(query: URLSearchParams, withData: boolean): QueueRequest {
  const given = (name: string): string | undefined => query.get(name) || undefined;
  const state = given('state');
  if (state !== undefined && !jobStates.some((one) => one === state))
    throw badOptions(`There is no state ${JSON.stringify(state)}. The states are ${jobStates.join(', ')}.`);
  const page = Number(given('page') ?? 1);
  if (!Number.isSafeInteger(page) || page < 1) throw badOptions('page must be an integer from 1.');
  const filters = { id: given('id'), state, job: given('job'), key: given('key'), search: given('search') };
  const ofSchedules = given('show') === 'schedules' || undefined;
  return { queue: given('queue') ?? '', page, withData, ...defined({ ...filters, ofSchedules }) };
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

/** Schedules are often named after customers. */
function formattedStats(stats: QueueStats, format: (message: string) => string): QueueStats {
  const { inboxError, schedules } = stats;
  return {
    ...stats,
    ...(inboxError !== undefined && { inboxError: format(inboxError) }),
    schedules: schedules.map((schedule) => ({ ...schedule, name: format(schedule.name) })),
  };
}

/** Passes each text through `format`. It names the fields that it keeps, so that no other one gets past. */
function formatted(seen: SeenJob, format: (message: string) => string, maxError: number): SeenJob {
  const { id, job, state, key, priority, addedAt, runAt, endedAt, error, attempts, data } = seen;
  const shown = (text: string | undefined): string | undefined => text && format(text);
  return {
    id,
    job,
    state,
    priority,
    addedAt,
    runAt,
    endedAt,
    key: shown(key),
    error: error && format(error).slice(0, maxError),
    attempts: attempts?.map(({ error: thrown, ...attempt }) => ({
      ...attempt,
      error: thrown && {
        name: thrown.name,
        code: thrown.code,
        message: format(thrown.message),
        stack: shown(thrown.stack),
      },
    })),
    data: data && {
      args: format(data.args),
      result: shown(data.result),
      progress: shown(data.progress),
      logs: data.logs.map(({ at, text }) => ({ at, text: format(text) })),
    },
  };
}
