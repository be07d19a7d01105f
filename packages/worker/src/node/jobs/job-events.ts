import { guard, largeLimits, largeMemory, ValueCodec, valueLimits } from '@muster/rexi';
import { soleMark } from '@muster/store';
import { InvalidMessage } from '../../wire/inbox.ts';
import type { ExecutorEvents, Failure, Fault, Totals } from '../../contract/executor.ts';
import type { Notice } from '../../wire/notice.ts';
import { checkNotice } from '../../wire/notice.ts';
import { isAsk } from './child-request-proxy.ts';
import { jobOver, packRefusal } from '../../wire/refusal.ts';
import type { Report } from '../../wire/report.ts';
import type { Job, JobState } from './job.ts';
import type { Streams, StreamsContext } from './streams.ts';

type EventsContext = StreamsContext & { readonly streams: Streams };

/**
 * Handles the events that an executor reports about a job. A dying job reports nothing to its coordinator. Because user
 * code shares the executor, its messages are checked before the node forwards them. If a check throws, the executor is
 * killed. Values are checked without decoding them.
 */
export class JobEvents implements ExecutorEvents {
  readonly #jobs: EventsContext;
  readonly #job: Job;

  constructor(jobs: EventsContext, job: Job) {
    this.#jobs = jobs;
    this.#job = job;
  }

  #isAlive(): boolean {
    return this.#job.state !== 'dying';
  }

  taken(): void {
    const job = this.#job;
    if (job.state !== 'sent') return;
    if (job.entry.stream) this.#jobs.streams.awaitStart(job);
    else job.state = 'running';
  }

  rows(_task: number, count: number, batch: Uint8Array): void {
    if (!this.#isAlive()) return;
    if (this.#job.isAnswered) throw new InvalidMessage('rows after the value');
    if (count < 1) throw new InvalidMessage('rows without a row');
    this.#jobs.streams.rows(this.#job, count, batch);
  }

  parked(_task: number, seen: Totals): void {
    this.#jobs.streams.outOfCredit(this.#job, seen);
  }

  reply(_task: number, value: Uint8Array, keys: readonly string[], goesOn = false): void {
    if (this.#isAlive()) checkEnd(this.#job, value, 'running');
    const { counter } = this.#job;
    const isExclusive = keys.length === 2 && keys[1] === soleMark;
    this.#jobs.termination.reply(
      this.#job,
      { type: 'reply', counter, value: isExclusive ? marked(value) : value },
      keys,
      goesOn,
    );
  }

  last(_task: number, value: Uint8Array, keys: readonly string[], goesOn = false): void {
    const { counter, sent } = this.#job;
    if (this.#isAlive()) checkEnd(this.#job, value, 'streaming', 'parked', 'resuming');
    this.#jobs.termination.reply(this.#job, { type: 'last', counter, rows: sent.rows, value }, keys, goesOn);
  }

  answered(task: number, value: Uint8Array, keys: readonly string[]): void {
    if (!this.#isAlive()) return;
    if (this.#job.entry.stream) this.last(task, value, keys, true);
    else this.reply(task, value, keys, true);
  }

  rowKeys(_task: number, keys: readonly string[]): void {
    if (this.#isAlive()) this.#jobs.port.adopt(this.#job.session, keys);
  }

  failed(_task: number, failure: Failure): void {
    if (failure.error.length > 0) guard(failure.error, valueLimits);
    const breach = failure.code === 'job_failed' ? this.#jobs.limiter.breachOf(this.#job) : undefined;
    this.#jobs.termination.fail(this.#job, breach ?? failure);
  }

  stopped(): void {
    if (this.#isAlive() && !this.#job.isAnswered) throw new InvalidMessage('a job stopped without being asked to');
    this.#jobs.termination.finish(this.#job);
  }

  returned(): void {
    this.#job.hasReturned = true;
    if (!this.#isAlive()) this.#jobs.termination.returned(this.#job);
  }

  aborting(): void {
    this.#job.isAborting = true;
  }

  notice(_task: number, notice: Notice): void {
    if (!this.#isAlive()) return;
    checkNotice(notice);
    if (!this.#jobs.limiter.allows(this.#job, { lines: notice.lines.length })) return;
    this.#jobs.noticeSender.add(this.#job, notice);
  }

  report(_task: number, report: Report & Failure): void {
    if (this.#isAlive()) this.#jobs.exits.report(this.#job, report);
  }

  printed(_task: number, lines: number): void {
    if (this.#isAlive()) this.#jobs.limiter.allows(this.#job, { lines });
  }

  request(_task: number, request: number, operation: string, payload: Uint8Array): void {
    const { executor } = this.#job;
    // A dying job could create objects that nobody would release.
    if (!this.#isAlive() && this.#job.stillAsks === undefined) return executor?.answer(request, false, jobOver);
    this.#jobs.port.operate(this.#job, operation, payload).then(
      (answer) => {
        executor?.answer(request, true, answer);
        if (isAsk(operation)) largeMemory.release(answer);
      },
      (error: unknown) => executor?.answer(request, false, packRefusal(error)),
    );
  }

  exited(cause: string, fault: Fault): void {
    const { executor, entry } = this.#job;
    this.#jobs.termination.fail(this.#job, this.#jobs.limiter.lost(this.#job, cause, fault));
    if (fault === 'died' && executor !== undefined) this.#jobs.lanes.watch?.died(entry.lane, executor, cause);
  }
}

class ExclusiveKey {
  readonly text: string;
  constructor(key: string) {
    this.text = soleMark + key;
  }
}

const marking = new ValueCodec({
  limits: { bytes: 256 },
  refs: {
    decode: (key) => new ExclusiveKey(key),
    encode: (value) => (value instanceof ExclusiveKey ? value.text : undefined),
  },
});

/** Repacks a reference with the mark that lets its coordinator drop the object. @throws ProtocolError `badValue` */
function marked(reference: Uint8Array): Uint8Array {
  return marking.pack(marking.unpack(reference));
}

/** Checks whether the job may end in this state, with this value. @throws InvalidMessage; ProtocolError `badValue` */
function checkEnd({ state, executor, isAnswered }: Job, value: Uint8Array, ...states: readonly JobState[]): void {
  if (isAnswered) throw new InvalidMessage('a second value');
  if (!states.includes(state)) throw new InvalidMessage(`a value of a job that is ${state}`);
  // Inline jobs have no socket to write to: the agent itself has packed their values.
  if (executor?.isolation !== 'inline') guard(value, largeLimits);
}
