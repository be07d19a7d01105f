import type { RequestPlan } from '@muster/coordinator';
import { isOfQueue } from '@muster/rexi';
import type { RequestInfo } from '../wire/answers.ts';
import type { ServiceCluster } from './cluster.ts';

/** The most running requests that are shown, and also the most ended ones. */
const capacity = 200;

const ownTrace = { correlationId: 'muster-dashboard' };

/** The same cluster, whose messages to actors are marked as the dashboard's own, so that `Requests` leaves them out. */
export function forPolls(cluster: ServiceCluster): ServiceCluster {
  return {
    get load() {
      return cluster.load;
    },
    on: (event, listener) => cluster.on(event, listener),
    off: (event, listener) => cluster.off(event, listener),
    requests: (options) => cluster.requests(options),
    metrics: () => cluster.metrics(),
    nodes: () => cluster.nodes(),
    queue: (name, options) => cluster.queue(name, options),
    actor(kind, key) {
      const actor = cluster.actor(kind, key);
      const marked = (options: object = {}): object => ({ ...options, trace: ownTrace });
      return {
        call: (handler, args, options) => actor.call(handler, args, marked(options)),
        stream: (handler, args, options) => actor.stream(handler, args, marked(options)),
      };
    },
  };
}

/**
 * Lists the requests of the service that serves the page. Keeping their plans has a cost, so it happens only while a page is
 * open.
 */
export class Requests {
  readonly #cluster: ServiceCluster | undefined;
  readonly #now: () => number;
  readonly #format: (text: string) => string;
  readonly #ended: RequestInfo[] = [];
  /** The names of the jobs of all nodes, at the last poll. */
  #jobs: ReadonlySet<string> = new Set();
  #isOn = false;

  constructor(cluster: ServiceCluster | undefined, now: () => number, format: (text: string) => string) {
    this.#format = format;
    this.#cluster = cluster;
    this.#now = now;
  }

  /** The running requests, oldest first, then the ended ones, newest first. */
  get list(): readonly RequestInfo[] {
    const running = this.#cluster?.requests({ limit: capacity }) ?? [];
    this.#readJobs();
    const shown = running.filter((plan) => this.#isShown(plan)).map((plan) => this.#infoOf(plan));
    return [...shown, ...this.#ended.toReversed()];
  }

  start(): void {
    this.#readJobs();
    if (!this.#isOn) this.#cluster?.on('request', this.#onEnded);
    this.#isOn = true;
  }

  stop(): void {
    this.#cluster?.off('request', this.#onEnded);
    this.#isOn = false;
  }

  #readJobs(): void {
    this.#jobs = new Set(this.#cluster?.nodes().flatMap(({ jobs }) => jobs));
  }

  #isShown({ job, trace }: RequestPlan): boolean {
    const isOfWorkflow = job.startsWith('runs.') && this.#jobs.has('runs.order');
    const isInternal = job.includes('.$') || isOfWorkflow || isOfQueue(job, this.#jobs);
    return !isInternal && trace?.correlationId !== ownTrace.correlationId;
  }

  readonly #onEnded = (plan: RequestPlan): void => {
    if (!this.#isShown(plan)) return;
    this.#ended.push(this.#infoOf(plan));
    if (this.#ended.length > capacity) this.#ended.shift();
  };

  #infoOf({ trace, took, ...plan }: RequestPlan): RequestInfo {
    const traceId = trace?.traceparent?.split('-')[1];
    // The shard of a message to an actor has its key.
    const parts = plan.parts.map((part) =>
      typeof part.shard === 'string' ? { ...part, shard: this.#format(part.shard) } : part,
    );
    return { ...plan, parts, took, trace: traceId, at: Math.round(this.#now() - took) };
  }
}
