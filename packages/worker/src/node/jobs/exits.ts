import { duringDeployment } from '@muster/base';
import type { AttemptEnd, Clock, FailureFacts } from '@muster/rexi';
import { ClusterError, isBatchPart, rowsName, shownName, verdictOf } from '@muster/rexi';
import type { Executors, Failure, Task } from '../../contract/executor.ts';
import type { Report } from '../../wire/report.ts';
import { shownLines } from '../../wire/report.ts';
import { argsText, clipped, decoded, errorTexts, lineText } from '../failure-texts.ts';
import type { FailureRecord } from '../failures.ts';
import { Failures } from '../failures.ts';
import type { JobMetrics } from '../metrics/job-metrics.ts';
import type { Session } from '../sessions.ts';
import type { Job, Reason } from './job.ts';
import { storyOf, traced } from './job.ts';
import type { JobsPort } from './jobs-port.ts';
import { Regressions } from './regressions.ts';

export interface ExitsOptions {
  readonly clock: Clock;
  readonly port: JobsPort;
  readonly executors: Pick<Executors, 'jobs' | 'jobsRelease'>;
  readonly metrics: JobMetrics;
  /** Whether failures keep the arguments and last log lines of their jobs. */
  readonly showsData: boolean;
}

/** The details of a failure beside its error, packed. */
interface Data {
  readonly lines: readonly Uint8Array[];
  readonly given: Uint8Array;
}

/** Bytes of log lines that are kept for a running job, beside its last line. */
const maxLineBytes = 16_384;
const nothing = new Uint8Array(0);

/**
 * Reports jobs that end without a value to coordinators and operators. Classifies and counts every failure of the node.
 */
export class Exits {
  readonly failures: Failures = new Failures();
  readonly regressions: Regressions = new Regressions();
  /** Reloads of the jobs module that are under way. */
  reloads = 0;
  readonly #options: ExitsOptions;

  constructor(options: ExitsOptions) {
    this.#options = options;
  }

  send(session: Session, counter: number, reason: Reason): void {
    const { code, error = nothing } = reason;
    // Both texts may come from a job. If they were too long for their field, they would end the agent.
    const [detail, message] = [reason.detail.slice(0, 256), reason.message.slice(0, 1024)];
    const plain = { type: 'exit' as const, counter, code, detail, message, error };
    const exit = this.reloads > 0 ? duringDeployment(plain) : plain;
    const { port } = this.#options;
    try {
      port.send(session, exit);
    } catch (cause) {
      if (!(cause instanceof ClusterError)) throw cause;
      port.send(session, { ...exit, error: nothing }); // The error that the job threw is too large for a message, or too new for its reader.
    }
  }

  /**
   * The job ends without a value. Only its first reason counts. `isLogged`: log the end even if it is not a failure.
   */
  ended(job: Job, reason: Reason, isLogged: boolean): void {
    if (job.outcome !== undefined) return;
    const { task, story } = job;
    // The arguments of a checkpoint contain its workflow's secrets. Only the checkpoint's own report is free of them.
    const isCheckpoint = this.#options.executors.jobs.has(rowsName(`${task.job}?`));
    const told = isCheckpoint && reason.code === 'job_failed' ? checkpointFailed : reason;
    const given = isCheckpoint || isBatchPart(task.shard) ? nothing : task.args;
    this.#conclude(job, told, { lines: story?.lines ?? [], given }, isLogged);
  }

  /** Records a failure that has no job in the table, such as a refused cast. */
  add({ ref, job, trace }: Pick<Task, 'ref' | 'job' | 'trace'>, reason: Reason, about?: AttemptEnd): void {
    if (verdictOf({ ...reason, ...about }) === 'failed') this.#recordFailure({ ref, job, trace }, reason, {});
  }

  /** Keeps the job's last log lines, in case it fails. */
  said(job: Job, lines: readonly Uint8Array[]): void {
    if (!this.#options.showsData || lines.length === 0) return;
    const story = storyOf(job);
    // The lines are copied, because their bytes belong to the socket.
    const all = [...story.lines, ...lines.slice(-shownLines).map((line) => Uint8Array.from(line))].slice(-shownLines);
    let bytes = all.reduce((sum, { length }) => sum + length, 0);
    while (bytes > maxLineBytes && all.length > 1) bytes -= all.shift()?.length ?? 0;
    story.lines = all;
  }

  report(job: Job, report: Report & Failure): void {
    const { is, number, series, lines, given } = report;
    const story = storyOf(job);
    if (is === 'own') job.isOwn = true;
    else if (is === 'began') story.attempt = { number, series: clipped(series, 512) };
    else if (is === 'items') story.items = number;
    else if (is === 'item') this.#item(job, report);
    else this.said(job, lines);
    if (is === 'failed' && job.outcome === undefined) this.#conclude(job, report, { lines: story.lines, given }, true);
  }

  #item(job: Job, report: Report & Failure): void {
    const thrown = decoded(report.error);
    const { code, detail } = report;
    if (verdictOf({ code, detail, thrown }) !== 'failed') return;
    storyOf(job).item ??= { code, cause: clipped(report.message, 256) };
    this.#options.metrics.itemFailed(job, code);
    this.#note(job, report, this.#failed(job, report, thrown, report).where);
  }

  #conclude(job: Job, reason: Reason, data: Data, isLogged: boolean): void {
    const { code, detail, message, error } = reason;
    const thrown = decoded(error);
    const isQueued = job.kind.isBackground === true || job.task.ofQueue === true;
    const verdict = verdictOf({ code, detail, thrown, isOwn: job.isOwn, isQueued });
    // Such a job throws only to have itself run again, later or for its rows.
    const isPostponed = code === 'job_failed' && verdict !== 'failed' && !job.isOwn;
    const isRedirected = code === 'maintenance' && verdict === 'own' && detail === 'elsewhere';
    job.isOwn = verdict === 'own';
    job.outcome = isPostponed ? 'cancelled' : code;
    job.endedBy = clipped(message, 256);
    const { where } = verdict === 'failed' ? this.#failed(job, reason, thrown, data) : errorTexts(thrown, false);
    if (verdict === 'failed' || (isLogged && !isPostponed && !isRedirected)) this.#note(job, reason, where);
  }

  #failed(job: Job, reason: Reason, thrown: unknown, { lines, given }: Data): FailureRecord {
    const { showsData } = this.#options;
    const attempt = job.story?.attempt ?? job.kind.attemptOf?.(job);
    const args = showsData ? argsText(given) : undefined;
    job.failures += 1;
    return this.#recordFailure(job.task, reason, {
      ...(attempt && { attempt }),
      ...(job.release !== undefined && { release: job.release }),
      ...errorTexts(thrown, showsData),
      ...(showsData && { lines: lines.slice(-shownLines).map(lineText) }),
      ...(args !== undefined && { args }),
    });
  }

  #recordFailure(
    { ref, job, trace }: Pick<Task, 'ref' | 'job' | 'trace'>,
    { code, detail, message }: Reason,
    more: Partial<FailureFacts>,
  ): FailureRecord {
    const { clock, executors, metrics } = this.#options;
    const texts = { detail: clipped(detail, 256), message: clipped(message, 1_024) };
    const record = { ref, job: shownName(job), code, ...texts, ...(trace && { trace }), ...more, at: clock.now() };
    this.failures.add(record);
    if ((more.release ?? executors.jobsRelease) === executors.jobsRelease)
      this.regressions.count(executors.jobs.has(job) ? job : 'unknown jobs', 0, 1);
    metrics.failed(executors.jobs.get(job));
    return record;
  }

  #note({ task, entry }: Job, { code, detail, message }: Reason, where: string | undefined): void {
    const said = { ...(detail !== '' && { detail: detail.slice(0, 256) }), why: message.slice(0, 1_024) };
    const about = { ref: task.ref, job: entry.name, code };
    this.#options.port.note('exit', { ...about, ...said, ...(where && { where }), ...traced(task) });
  }
}

const checkpointFailed: Reason = {
  code: 'job_failed',
  detail: '',
  message: 'The checkpoint has failed; the log of its run says why.',
};
