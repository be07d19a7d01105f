import type { RequestPlan } from '@muster/coordinator';
import { isOfQueue } from '@muster/rexi';
import type { RequestInfo } from '../wire/answers.ts';
import type { ServiceCluster } from './cluster.ts';

/** Requests that are shown: as many under way, and as many that have ended. */
const capacity = 200;

/**
 * Lists the requests of the service that serves the page. Keeping their plans has a cost, so it happens only while a page is
 * open.
 */
export class Requests {
  readonly #cluster: ServiceCluster | undefined;
  readonly #now: () => number;
  readonly #ended: RequestInfo[] = [];
  /** Those of all nodes, at the last poll. */
  #jobs: ReadonlySet<string> = new Set();
  #isOn = false;

  constructor(cluster: ServiceCluster | undefined, now: () => number) {
    this.#cluster = cluster;
    this.#now = now;
  }

  /** Those under way, the oldest first, then those that have ended, the newest first. */
  get list(): readonly RequestInfo[] {
    const running = this.#cluster?.requests({ limit: capacity }) ?? [];
    this.#jobs = new Set(this.#cluster?.nodes().flatMap(({ jobs }) => jobs));
    const all = [...running.map((plan) => this.#lookAt(plan)), ...this.#ended.toReversed()];
    return all.filter(({ job }) => !isOfQueue(job, this.#jobs));
  }

  start(): void {
    if (!this.#isOn) this.#cluster?.on('request', this.#heard);
    this.#isOn = true;
  }

  stop(): void {
    this.#cluster?.off('request', this.#heard);
    this.#isOn = false;
  }

  readonly #heard = (plan: RequestPlan): void => {
    if (isOfQueue(plan.job, this.#jobs)) return;
    this.#ended.push(this.#lookAt(plan));
    if (this.#ended.length > capacity) this.#ended.shift();
  };

  #lookAt({ trace, took, ...plan }: RequestPlan): RequestInfo {
    const traceId = trace?.traceparent?.split('-')[1];
    return { ...plan, took, trace: traceId, at: Math.round(this.#now() - took) };
  }
}
