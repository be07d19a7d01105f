// The coordinator's metrics of requests: counts, durations, rows and attempts, by job.
import type { Clock, ClusterError, Trace } from '@muster/base';
import type { Counter, Family, Histogram } from '@muster/metrics';
import { otherValue, Registry } from '@muster/metrics';
import { isOfQueue, shownJobs } from '@muster/rexi';
import type { MissingPart } from '../contract/results.ts';
import type { CopyReason } from '../explain/request-plan.ts';

/** The series to which every request for a job adds. */
interface RequestSeries {
  readonly job: string;
  readonly succeeded: Counter;
  readonly duration: Histogram;
  readonly rows: Counter;
  readonly attempts: Readonly<Record<CopyReason, Counter>>;
}

interface KnownJobs {
  readonly names: Iterable<string>;
  has(job: string): boolean;
}

/** A request that is over. */
export interface RequestEnd {
  readonly job: string;
  /** When it was made, on the coordinator's clock. */
  readonly began: number;
  /** Rows that the caller got. */
  readonly rows: number;
  readonly missing: readonly MissingPart[];
  readonly trace: Trace | undefined;
  /** Undefined: it has succeeded. */
  readonly error: ClusterError | undefined;
}

/** Counts and measures the requests of a cluster handle, over all of its incarnations. */
export class RequestMetrics {
  readonly registry: Registry = new Registry();
  /** Lost sessions. Each ended its jobs with `down`. */
  readonly sessionsLost: Counter = this.registry.counter('muster_sessions_lost_total').of();
  readonly fenced: Counter = this.registry.counter('muster_fenced_total').of();
  /** The changes that lists of nodes have caused. */
  readonly listed: Family<Counter, readonly [string]> = this.registry.counter('muster_discovery_changes_total');
  readonly #clock: Clock;
  readonly #jobs: () => KnownJobs | undefined;
  readonly #requests: Family<Counter, readonly [string, string]> = this.registry.counter('muster_requests_ended_total');
  readonly #missing: Family<Counter, readonly [string, string]> = this.registry.counter(
    'muster_request_parts_missing_total',
  );
  #latest: RequestSeries | undefined;
  readonly #series: Map<string, RequestSeries> = new Map();

  /** `jobs`: those that a node has. Callers may ask for any text, and only jobs are worth a series. */
  constructor(clock: Clock, jobs: () => KnownJobs | undefined) {
    this.#clock = clock;
    this.#jobs = jobs;
    // Prometheus sees no increase in the first value of a series, so these begin at 0.
    this.registry.observed('muster_requests_ended_total', () =>
      shownJobs(jobs()?.names ?? [])
        .filter((job) => !this.#isOfQueue(job))
        .map((job) => [job, 'job_failed', 0] as const),
    );
  }

  /** A node was asked. */
  asked(job: string, reason: CopyReason): void {
    this.#of(job)?.attempts[reason].add();
  }

  over({ job, began, rows, missing, trace, error }: RequestEnd): void {
    const series = this.#of(job);
    if (series === undefined) return;
    series.duration.observe(this.#clock.now() - began, trace?.traceparent);
    if (rows > 0) series.rows.add(rows);
    if (error === undefined) series.succeeded.add();
    else this.#requests.of(series.job, error.code).add();
    for (const part of missing) this.#missing.of(series.job, part.error.code).add();
  }

  #isOfQueue(job: string): boolean {
    return isOfQueue(job, this.#jobs() ?? new Set());
  }

  /** Undefined: it is a message to a queue, which has metrics of its own. */
  #of(asked: string): RequestSeries | undefined {
    const known = this.#latest?.job === asked ? this.#latest : this.#series.get(asked);
    if (known !== undefined) return (this.#latest = known);
    if (this.#isOfQueue(asked)) return undefined;
    if (asked === otherValue || this.#jobs()?.has(asked) === true) return this.#begin(asked);
    return this.#of(otherValue);
  }

  #begin(job: string): RequestSeries {
    const { registry } = this;
    const attempts = registry.counter('muster_request_attempts_total');
    const series: RequestSeries = {
      job,
      succeeded: this.#requests.of(job, ''),
      duration: registry.histogram('muster_request_duration_seconds').of(job),
      rows: registry.counter('muster_request_rows_total').of(job),
      attempts: {
        first: attempts.of(job, 'first'),
        race: attempts.of(job, 'race'),
        hedge: attempts.of(job, 'hedge'),
        replacement: attempts.of(job, 'replacement'),
      },
    };
    this.#series.set(job, series);
    return series;
  }
}
