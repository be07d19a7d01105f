/** Answers the page's data requests, besides the event stream. Each answer is cached for a second and shared by all pages that may see the same. */
import { objectServers } from '../service/object-servers.ts';
import { pipelinesOf } from '../service/pipelines.ts';
import type { QueueHistory } from '../service/queues.ts';
import type { Workflows } from '../service/run-actions.ts';
import { runDetails, runPage } from '../service/runs.ts';
import { topicsOf } from '../service/topics.ts';
import type { ServiceCluster } from '../service/cluster.ts';
import type { Requests } from '../service/requests.ts';
import type { Source } from '../source.ts';
import type { Watcher } from '../watch/watcher.ts';
import type { Listed } from '../wire/answers.ts';
import type { Visitor } from './exchange.ts';
import { actorPage } from './actor-answers.ts';
import { errors, failure, jobs, maxShown, objects, ofNode, only, parts, streams } from './node-answers.ts';
import type { TaskStream } from '../watch/task-stream.ts';

export interface AnswersOptions {
  readonly source: Source;
  readonly watcher: Watcher;
  readonly requests: Requests;
  readonly queues: QueueHistory;
  readonly cluster: ServiceCluster | undefined;
  readonly workflows?: Workflows | undefined;
  readonly now: () => number;
  /** Redacts the message of a failure for display. */
  readonly format: (message: string) => string;
  /** Whether the answer may have arguments, results, progress and log lines. As an option: also for observers. */
  readonly showJobData: boolean;
}

type Query = URLSearchParams;
type QueryHandler = (options: AnswersOptions, query: Query) => unknown;

/** How long an answer is cached, in ms. */
const freshMs = 900;

const answers: Readonly<Record<string, QueryHandler>> = {
  history: ({ watcher, now }) => watcher.hour.read(now()),
  'clean-ups': ({ watcher, now }) => ({ ...complete(now, watcher.cleanUps.list), more: watcher.cleanUps.more }),
  bar: ({ watcher }, query) => watcher.tasks.find(Number(query.get('id'))) ?? {},
  'trace.json': ({ watcher }) => chromeTrace(watcher.tasks.all),
  // Of nodes.
  jobs,
  streams,
  errors,
  failure,
  actors: actorPage,
  objects,
  tree: parts,
  executors: async (asked, query) => ofNode(await asked.source.executors(only(asked, query))),
  sessions: async (asked, query) => ofNode(await asked.source.sessions({ limit: maxShown, ...only(asked, query) })),
  config: async (asked, query) => ofNode(await asked.source.config(only(asked, query))),
  queues: async ({ queues, now }) => ({ ...complete(now, []), ...(await queues.read()) }),
  'queued-jobs': ({ queues, showJobData }, query) => queues.jobs(query, showJobData),
  // Of the service that shows the page.
  load: ({ cluster }) => cluster?.load ?? {},
  requests: ({ requests, now }) => complete(now, requests.list),
  topics: ofService(topicsOf),
  'object-servers': ofService(objectServers),
  pipelines: async ({ source, cluster, now, format }) => ({
    ...complete(now, []),
    ...(cluster !== undefined && (await pipelinesOf(source, cluster, format))),
  }),
  runs: runPage,
  run: runDetails,
};

/** Answers the data requests of pages. */
export class PageAnswers {
  readonly #options: AnswersOptions;
  readonly #known: Map<string, { readonly at: number; readonly value: Promise<unknown> }> = new Map();

  constructor(options: AnswersOptions) {
    this.#options = options;
  }

  /** Undefined: there is no such request. */
  ask(name: string, query: Query, { role }: Visitor): Promise<unknown> | undefined {
    const answer = Object.hasOwn(answers, name) ? answers[name] : undefined;
    if (answer === undefined) return undefined;
    const now = this.#options.now();
    for (const [key, { at }] of this.#known) if (now - at >= freshMs) this.#known.delete(key);
    const showJobData = this.#options.showJobData || role === 'operator';
    const key = `${showJobData} ${name}?${String(query)}`;
    const known = this.#known.get(key);
    if (known !== undefined) return known.value;
    // An answer that fails at once is a failed answer too.
    const value = new Promise((resolve) => resolve(answer({ ...this.#options, showJobData }, query)));
    this.#known.set(key, { at: now, value });
    return value;
  }

  /** Empties the cache, so that the page shows what an action has changed. */
  forget(): void {
    this.#known.clear();
  }
}

/** Empty where the page belongs to no service. */
function ofService<T>(
  request: (cluster: ServiceCluster) => Promise<readonly T[]>,
): (options: AnswersOptions) => Promise<Listed<T>> {
  return async (options) => complete(options.now, options.cluster === undefined ? [] : await request(options.cluster));
}

function complete<T>(now: () => number, list: readonly T[]): Listed<T> {
  return { now: Math.round(now()), list, more: 0, missing: [] };
}

/** The task stream in the format that Perfetto and Chrome's tracing read. Times in microseconds. */
function chromeTrace(bars: TaskStream['all']): unknown {
  const nodes = [...new Set(bars.map(({ node }) => node))].sort();
  const numbers = new Map(nodes.map((node, index) => [node, index + 1]));
  const names = nodes.map((node) => ({ ph: 'M', name: 'process_name', pid: numbers.get(node), args: { name: node } }));
  const events = bars.map(({ ref, job, node, executor, start, ms, code, trace }) => ({
    name: job,
    cat: code ?? 'job',
    pid: numbers.get(node),
    tid: executor,
    ts: Math.round(1_000 * start),
    // Jobs that overlap in one executor do not nest, so each is a track of its own below it.
    ...(ms === undefined ? { ph: 'B' } : { ph: 'X', dur: Math.round(1_000 * ms) }),
    args: { ref, ...(code !== undefined && { code }), ...(trace !== undefined && { trace }) },
  }));
  return { traceEvents: [...names, ...events], displayTimeUnit: 'ms' };
}
