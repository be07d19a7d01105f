import type { Clock, ErrorCode } from '@muster/rexi';
import { failureCodes, shownName } from '@muster/rexi';
import type { Counter, Family, Histogram } from '@muster/metrics';
import { otherValue, Registry } from '@muster/metrics';
import type { JobEntry } from '../../contract/executor.ts';
import type { Job, Reason } from '../jobs/job.ts';
import { isOwn } from '../../contract/own-jobs.ts';
import { succeededOf } from '../jobs/job.ts';
import type { KillCause } from './kill-cause.ts';
import { killCauseOf, killCauses } from './kill-cause.ts';

/** The series to which every run of a job adds. */
interface JobSeries {
  /** A reloaded jobs module has other entries, whose lanes may differ. */
  readonly entry: JobEntry;
  readonly succeeded: Counter;
  readonly duration: Histogram;
  /** Undefined: it is no stream. */
  readonly rows: Counter | undefined;
  readonly parked: Counter | undefined;
  readonly wait: Histogram;
}

/** Counts and measures the jobs of a node. Each call finds its series with one lookup, since short jobs take microseconds. */
export class JobMetrics {
  readonly registry: Registry;
  readonly #clock: Clock;
  readonly #series: Map<string, JobSeries> = new Map();
  #latest: JobSeries | undefined;
  readonly #ended: Family<Counter, readonly [string, string]>;
  readonly #failed: Family<Counter, readonly [string]>;
  readonly #kills: Family<Counter, readonly [string]>;
  readonly #cleanups: Family<Histogram, readonly [string]>;

  constructor(clock: Clock, registry: Registry = new Registry()) {
    this.#clock = clock;
    this.registry = registry;
    this.#ended = registry.counter('muster_jobs_ended_total');
    this.#failed = registry.counter('muster_jobs_failed_total');
    this.#kills = registry.counter('muster_kills_total');
    this.#cleanups = registry.histogram('muster_cleanup_duration_seconds');
    // Creates the series at 0. Otherwise the first kill would not count as an increase.
    for (const cause of killCauses) this.#begin(cause);
  }

  /** The node has these jobs. Their series begin at 0. */
  know(entries: Iterable<JobEntry>): void {
    for (const entry of entries) if (!isOwn(entry)) this.#of(entry);
  }

  /** A cast was refused. `entry`: the node's job. Undefined: it has none of this name, which may be any text. */
  refused(entry: JobEntry | undefined, code: ErrorCode): void {
    this.#ended.of(entry === undefined ? otherValue : shownName(entry.name), code).add();
  }

  /** An attempt has failed. */
  failed(entry: JobEntry | undefined): void {
    this.#failed.of(entry === undefined ? otherValue : shownName(entry.name)).add();
  }

  itemFailed({ entry }: Job, code: ErrorCode): void {
    this.#ended.of(shownName(entry.name), code).add();
  }

  /** The job has its executor. */
  began(job: Job): void {
    if (!job.isOwn) this.#of(job.entry).wait.observe((job.began ?? job.since) - job.since);
  }

  rows(job: Job, count: number): void {
    if (!job.isOwn) this.#of(job.entry).rows?.add(count);
  }

  /** The job was told to end. Counts the kill, and notes its cause and time in the job. */
  told(job: Job, reason: Reason | undefined): void {
    const since = reason?.since ?? job.dyingSince ?? job.since;
    job.killed = { cause: killCauseOf(reason), since };
    if (!job.isOwn) this.#kills.of(job.killed.cause).add();
  }

  /** Nothing of the job is left. */
  over(job: Job): void {
    const { entry, outcome, began, killed } = job;
    if (job.isOwn) return;
    const series = this.#of(entry);
    if (outcome === undefined) series.succeeded.add(succeededOf(job));
    else this.#ended.of(shownName(entry.name), outcome).add();
    const now = this.#clock.now();
    series.parked?.add(parkedSeconds(job, now));
    if (began !== undefined && !job.wasSentAhead) this.ran(job, now - began);
    if (killed !== undefined) this.#cleanups.of(killed.cause).observe(now - killed.since);
  }

  /** Records its duration. `over` does that, unless the job was prefetched. */
  ran(job: Job, ms: number): void {
    if (!job.isOwn) this.#of(job.entry).duration.observe(ms, job.task.trace?.traceparent);
  }

  #begin(cause: KillCause): void {
    this.#kills.of(cause);
    this.#cleanups.of(cause);
  }

  #of(entry: JobEntry): JobSeries {
    const { name, lane, stream } = entry;
    const known = this.#latest?.entry === entry ? this.#latest : this.#series.get(name);
    if (known?.entry === entry) return (this.#latest = known);
    const shown = shownName(name);
    const series: JobSeries = {
      entry,
      succeeded: this.#ended.of(shown, ''),
      duration: this.registry.histogram('muster_job_duration_seconds').of(shown),
      rows: stream ? this.registry.counter('muster_job_rows_total').of(shown) : undefined,
      parked: stream ? this.registry.counter('muster_job_parked_seconds_total').of(shown) : undefined,
      wait: this.registry.histogram('muster_job_wait_seconds').of(lane),
    };
    this.#series.set(name, series);
    // Prometheus sees no increase in the first value of a series.
    this.#failed.of(shown);
    for (const code of failureCodes) this.#ended.of(shown, code);
    return series;
  }
}

/** How long a stream has had no credit until now, or until it was told to end. */
export function parkedSeconds({ parkedMs, parkedSince, dyingSince }: Job, now: number): number {
  return (parkedMs + (parkedSince === undefined ? 0 : (dyingSince ?? now) - parkedSince)) / 1_000;
}
