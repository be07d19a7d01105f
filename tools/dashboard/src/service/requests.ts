import type { RequestPlan } from '@muster/coordinator';
import { isOfQueue } from '@muster/rexi';
import type { RequestInfo } from '../wire/answers.ts';
import type { ServiceCluster } from './cluster.ts';

/** The most running requests that are shown, and also the most ended ones. */
const capacity = 200;

/**
 * Lists the requests of the service that serves the page. Keeping their plans has a cost, so it happens only while a page is
 * open.
 */
export class Requests {
  readonly #cluster: ServiceCluster | undefined;
  readonly #now: () => number;
  readonly #ended: RequestInfo[] = [];
  /** The names of the jobs of all nodes, at the last poll. */
  #jobs: ReadonlySet<string> = new Set();
  #isOn = false;

  constructor(cluster: ServiceCluster | undefined, now: () => number) {
    this.#cluster = cluster;
    this.#now = now;
  }

  /** The running requests, oldest first, then the ended ones, newest first. */
  get list(): readonly RequestInfo[] {
    const running = this.#cluster?.requests({ limit: capacity }) ?? [];
    this.#readJobs();
    const all = [...running.map((plan) => this.#infoOf(plan)), ...this.#ended.toReversed()];
    return all.filter(({ job }) => !isOfQueue(job, this.#jobs));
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

  readonly #onEnded = (plan: RequestPlan): void => {
    if (isOfQueue(plan.job, this.#jobs)) return;
    this.#ended.push(this.#infoOf(plan));
    if (this.#ended.length > capacity) this.#ended.shift();
  };

  #infoOf({ trace, took, ...plan }: RequestPlan): RequestInfo {
    const traceId = trace?.traceparent?.split('-')[1];
    return { ...plan, took, trace: traceId, at: Math.round(this.#now() - took) };
  }
}
