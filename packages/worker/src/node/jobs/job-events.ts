import type { Clock, Constants, Last, Message, Reply } from '@muster/rexi';
import { firstRows, guard, valueLimits } from '@muster/rexi';
import { InvalidMessage } from '../../wire/invalid-message.ts';
import type { ExecutorEvents, Failure, Fault, Totals } from '../../executor/executor.ts';
import type { Notice } from '../../wire/notice.ts';
import { checkNotice } from '../../wire/notice.ts';
import { jobOver, packRefusal } from '../../wire/refusal.ts';
import type { Job, JobState } from './job.ts';
import { exceedsWindow } from './job.ts';
import type { JobsPort, Reason } from './jobs-port.ts';
import type { JobMetrics } from '../metrics/job-metrics.ts';
import type { Limiter } from './limiter.ts';
import type { Outlets } from './outlets.ts';
import type { Stopping } from './stopping.ts';
import { starvation } from './starvation.ts';

/** What a job's events change in the job table. `Jobs` documents the methods. */
interface EventTarget {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly port: JobsPort;
  readonly limiter: Limiter;
  readonly metrics: JobMetrics;
  readonly outlets: Outlets;
  readonly stopping: Stopping;
  /** Rows of all jobs since the start of the node. */
  rowsSent: number;
  count(session: Job['session']): number;
  awaitStart(job: Job): void;
  park(job: Job): void;
  tell(job: Job, message: Message): boolean;
  breached(job: Job, reason: Reason): void;
  failed(job: Job, failure: Failure): void;
  lost(job: Job, cause: string, fault: Fault): void;
  end(job: Job, grace: number, reason: Reason): void;
  finish(job: Job): void;
}

/**
 * Handles the events that an executor reports about a job. A dying job reports nothing to its coordinator. Because user
 * code shares the executor, its messages are checked before the node forwards them. If a check throws, the executor is
 * killed. Values are checked without decoding them.
 */
export class JobEvents implements ExecutorEvents {
  readonly #jobs: EventTarget;
  readonly #job: Job;
  readonly #failing: ((failure: Failure) => void) | undefined;

  /** `failing` is called first if the job fails. */
  constructor(jobs: EventTarget, job: Job, failing?: (failure: Failure) => void) {
    this.#jobs = jobs;
    this.#job = job;
    this.#failing = failing;
  }

  #isAlive(): boolean {
    return this.#job.state !== 'dying';
  }

  taken(): void {
    const job = this.#job;
    if (job.state !== 'sent') return;
    if (job.entry.stream) this.#jobs.awaitStart(job);
    else job.state = 'running';
  }

  rows(_task: number, count: number, batch: Uint8Array): void {
    const [jobs, job] = [this.#jobs, this.#job];
    if (!this.#isAlive()) return;
    if (count < 1) throw new InvalidMessage('rows without a row');
    if (exceedsWindow(job, count, batch.length)) {
      jobs.breached(job, { code: 'limit', detail: 'window', message: 'The executor exceeded its window.' });
      return;
    }
    guard(batch, valueLimits, count);
    const left = jobs.limiter.rowsLeft(job);
    if (count <= left) return this.#forward(count, batch);
    if (left > 0) this.#forward(left, firstRows(batch, left));
    if (this.#isAlive()) jobs.limiter.allows(job, { rows: count - left });
  }

  #forward(count: number, batch: Uint8Array): void {
    const [jobs, job] = [this.#jobs, this.#job];
    if (!jobs.limiter.allows(job, { rows: count, bytes: batch.length })) return;
    if (!jobs.tell(job, { type: 'rows', counter: job.counter, first: job.sent.rows, count, batch })) return;
    jobs.rowsSent += count;
    jobs.metrics.rows(job, count);
    job.sent = { rows: job.sent.rows + count, bytes: job.sent.bytes + batch.length };
  }

  parked(_task: number, seen: Totals): void {
    const job = this.#job;
    // If credit is on its way, it will wake the job, which keeps its slot.
    if (job.state !== 'streaming' || isOlder(seen, job.acked)) return;
    job.state = 'parked';
    job.parkedSince = this.#jobs.clock.now();
    this.#jobs.park(job);
    const starved = starvation(job);
    if (starved !== undefined) this.#jobs.end(job, this.#jobs.constants.killGrace, starved);
  }

  reply(_task: number, value: Uint8Array, keys: readonly string[]): void {
    if (this.#isAlive()) checkEnd(this.#job, value, 'running');
    this.#end({ type: 'reply', counter: this.#job.counter, value }, keys);
  }

  last(_task: number, value: Uint8Array, keys: readonly string[]): void {
    const { counter, sent } = this.#job;
    if (this.#isAlive()) checkEnd(this.#job, value, 'streaming', 'parked', 'resuming');
    this.#end({ type: 'last', counter, rows: sent.rows, value }, keys);
  }

  rowKeys(_task: number, keys: readonly string[]): void {
    if (this.#isAlive()) this.#jobs.port.adopt(this.#job.session, keys);
  }

  failed(_task: number, failure: Failure): void {
    this.#failing?.(failure);
    if (failure.error.length > 0) guard(failure.error, valueLimits);
    this.#jobs.failed(this.#job, failure);
  }

  stopped(): void {
    if (this.#isAlive()) throw new InvalidMessage('a job stopped without being asked to');
    this.#jobs.finish(this.#job);
  }

  aborting(): void {
    this.#jobs.stopping.heard(this.#job);
  }

  notice(_task: number, notice: Notice): void {
    if (!this.#isAlive()) return;
    checkNotice(notice);
    if (!this.#jobs.limiter.allows(this.#job, { lines: notice.lines.length })) return;
    this.#jobs.outlets.add(this.#job, notice);
  }

  printed(_task: number, lines: number): void {
    if (this.#isAlive()) this.#jobs.limiter.allows(this.#job, { lines });
  }

  request(_task: number, request: number, operation: string, payload: Uint8Array): void {
    const { executor } = this.#job;
    // A dying job could create objects that nobody would release.
    if (!this.#isAlive()) return executor?.answer(request, false, jobOver);
    this.#jobs.port.operate(this.#job, operation, payload).then(
      (answer) => executor?.answer(request, true, answer),
      (error: unknown) => executor?.answer(request, false, packRefusal(error)),
    );
  }

  exited(cause: string, fault: Fault): void {
    this.#jobs.lost(this.#job, cause, fault);
  }

  /** Each step may end the job. */
  #end(message: Reply | Last, keys: readonly string[]): void {
    const [jobs, job] = [this.#jobs, this.#job];
    if (this.#isAlive()) jobs.limiter.allows(job, { bytes: message.value.length });
    if (this.#isAlive()) jobs.outlets.flush(job);
    if (this.#isAlive() && jobs.tell(job, message)) jobs.port.adopt(job.session, keys);
    if (jobs.count(job.session) === 1) jobs.port.hurry(job.session);
    jobs.finish(job);
  }
}

/** Checks whether the job may end in this state, with this value. @throws BadWord; ProtocolError `badValue` */
function checkEnd({ state, executor }: Job, value: Uint8Array, ...states: readonly JobState[]): void {
  if (!states.includes(state)) throw new InvalidMessage(`a value of a job that is ${state}`);
  // Inline jobs have no socket to write to: the agent itself has packed their values.
  if (executor?.isolation !== 'inline') guard(value, valueLimits);
}

function isOlder(seen: Totals, acked: Totals): boolean {
  return seen.rows < acked.rows || seen.bytes < acked.bytes;
}
