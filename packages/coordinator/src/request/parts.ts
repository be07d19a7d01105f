// Connects a request with its parts. `Parts` begins them, passes their rows to `RowGatherer`, and turns failed parts
// into missing ones or into the request's error. `Attempts` runs each part, and `Covering` chooses among overlapping
// ones.
import type { ClusterError } from '@muster/base';
import { rowsName } from '@muster/rexi';
import type { MissingPart } from '../contract/results.ts';
import type { PlanRecord } from '../explain/plan-record.ts';
import type { Incarnation } from '../hub/incarnation.ts';
import { Reservation } from '../limits/reservation.ts';
import type { JobCatalog } from '../members/job-catalog.ts';
import type { PartSpec } from '../placement/placement.ts';
import { resumeAdvice } from './attempt-plan.ts';
import type { AttemptsEvents, AttemptsOwner, SentCast } from './attempts.ts';
import { Attempts } from './attempts.ts';
import { commonPosition } from './bookmark.ts';
import { canCover, Covering } from './covering.ts';
import { areLasting, retold, ScatterError } from './exit-error.ts';
import { RowGatherer } from './row-gatherer.ts';
import { PartTimeouts } from './part-timeouts.ts';
import type { PartAttempt } from './part.ts';
import { Part } from './part.ts';
import { isRepeatable } from './repeats.ts';
import type { RequestSpec } from './request-spec.ts';
import { StreamScheduler } from './stream-scheduler.ts';

/** A request, as its parts see it. */
export interface PartsOwner<T> extends AttemptsOwner {
  readonly spec: RequestSpec<T>;
  /** There may be something new to read. */
  wake(): void;
  /** The request's timeout has passed. */
  expire(): void;
}

/** The parts of one request: begins them, and decides what the end of each attempt and part means for the request. */
export class Parts<T> implements AttemptsEvents {
  /** Running and finished parts. Of overlapping parts, only those that answer or may answer. */
  readonly all: Part[];
  readonly missing: MissingPart[] = [];
  /** Whether parts overlap, so that each hash is answered for once instead of each part. */
  readonly overlap: boolean;
  readonly gatherer: RowGatherer<T>;
  /** Undefined: the request asks functions, which may be silent for as long as they like. */
  readonly timeouts: PartTimeouts | undefined;
  readonly #request: PartsOwner<T>;
  #incarnation: Incarnation;
  #attempts: Attempts;
  /** Decides which of several overlapping parts answer. */
  #covering: Covering | undefined;
  /** Undefined: there are no streams that could take turns. */
  #streamScheduler: StreamScheduler | undefined;
  /** The first part that is not over, if parts do not overlap. */
  #firstOpen = 0;
  /** Failed attempts with rows that are still to be read. */
  #failing: readonly PartAttempt[] = [];
  /** Whether a part is complete. */
  #hasAnswer = false;
  /** The error of late parts after the timeout. Rows that arrived before it are still delivered. */
  #late: ClusterError | undefined;

  constructor(incarnation: Incarnation, request: PartsOwner<T>, deadline: number, record?: PlanRecord<PartAttempt>) {
    const { spec } = request;
    const { merge, replyFormat, partBuffer, messageTimeout } = spec;
    this.#request = request;
    this.#incarnation = incarnation;
    this.overlap = spec.parts[0]?.range !== undefined;
    const parts = (this.all = this.overlap ? [] : spec.parts.map((part, rank) => new Part(part, rank, spec)));
    this.#attempts = new Attempts({ incarnation, request, events: this, deadline, record });
    const exhausted = (part: Part, attempt: PartAttempt): void => {
      if (attempt.wasStopped && attempt.received < rowsNeeded(spec)) {
        this.#attempts.postpone(part, attempt);
        return this.#endLate();
      }
      this.#hasAnswer = true;
      this.#attempts.complete(part, attempt);
    };
    this.gatherer = new RowGatherer<T>({
      parts,
      merge,
      start: commonPosition(spec.startAfter),
      replyFormat,
      partBuffer,
      exhausted,
    });
    if (spec.stream === false && messageTimeout === Infinity) return;
    const { clock, constants } = incarnation;
    const timedOut: Attempts['timedOut'] = (...what) => this.#attempts.timedOut(...what);
    this.timeouts = new PartTimeouts({ clock, constants, parts, messageTimeout, timedOut });
  }

  /** Whether the parts may begin while only these are reachable. */
  canBeginWith(some: readonly PartSpec[]): boolean {
    const { parts, partial, job } = this.#request.spec;
    if (!this.overlap) return partial && some.length > 0;
    return canCover(parts, some, this.#incarnation.members.jobs.declares(job, 'ranged'));
  }

  /** Asks for the parts. `until`: how long those that cannot be reached are waited for. */
  begin(until: number): void {
    const { spec } = this.#request;
    const { job, partial } = spec;
    const { jobs } = this.#incarnation.members;
    // The nodes say whether the job is a generator, and before this point no node may have been up. If it can be both, the request decides.
    const isBoth = spec.stream === true && jobs.isStream(job) === false && jobs.isStream(rowsName(job)) === true;
    if (isBoth) this.#attempts.castAs = rowsName(job);
    const known = isBoth || jobs.isStream(job);
    const stream = spec.stream ?? known ?? false;
    if (known !== undefined && known !== stream) return this.#attempts.refuse(known);
    const wrong = undeclaredOption(spec, jobs);
    if (wrong !== undefined) return this.#request.fail('bad_options', wrong);

    const resumable =
      jobs.declares(job, 'resumable') && spec.replyFormat === undefined && spec.partBuffer === undefined;
    this.gatherer.tracksOrigins = resumable;
    this.timeouts?.begin(stream);
    const begin = (part: Part): void => {
      part.resumable = resumable;
      if (stream) part.reservation = new Reservation(this.#incarnation.windows);
      this.#attempts.perform(part, part.plan.begin(stream, resumable, isRepeatable(spec, part.spec, jobs)));
    };
    if (this.overlap) return this.#cover(begin);
    if (stream && this.all.length > 1)
      this.#streamScheduler = new StreamScheduler({
        parts: this.all,
        isMerged: spec.merge !== undefined,
        mayStarve: spec.merge?.isUnique === true,
        needed: rowsNeeded(spec),
        mayInterrupt: resumable && !jobs.writes(job) && spec.exclusive !== true && spec.escorts === undefined,
        stop: (attempt) => {
          this.#attempts.stop(attempt);
          this.#request.wake();
        },
      });
    for (const part of this.all) {
      if (!partial || this.#incarnation.hasUp(part.spec.nodes)) begin(part);
      else void this.#beginLater(part, until, begin);
    }
  }

  /** Begins an unreachable part later, so that a partial answer does not wait for it. */
  async #beginLater(part: Part, until: number, begin: (part: Part) => void): Promise<void> {
    await this.#incarnation.whenReachable([part.spec.nodes], Math.max(0, until - this.#incarnation.clock.now()));
    if (!part.over) begin(part);
  }

  #cover(begin: (part: Part) => void): void {
    const { spec } = this.#request;
    this.#covering = new Covering({
      spec,
      codec: this.#incarnation.codec,
      ranged: this.#incarnation.members.jobs.declares(spec.job, 'ranged'),
      parts: this.all,
      begin,
      start: (part) => {
        part.counts = true;
        this.#attempts.start(part);
      },
      drop: (part) => {
        this.#forget(part);
        this.#attempts.drop(part);
      },
      missed: (missing) => this.#missed(missing),
    });
    this.#covering.begin();
  }

  /** Instead of `begin`, for a call whose cast has left already. */
  inherit(cast: SentCast): PartAttempt | undefined {
    return this.all[0] && this.#attempts.inherit(this.all[0], cast);
  }

  /** Only before `begin`. */
  moveTo(incarnation: Incarnation): void {
    this.#incarnation = incarnation;
    this.#attempts = new Attempts({ ...this.#attempts.options, incarnation });
  }

  ready(part: Part): void {
    if (this.#covering === undefined) this.#attempts.start(part);
    else this.#covering.ready(part);
  }

  changed(part: Part, attempt: PartAttempt): void {
    if (!part.counts) return this.#covering?.ready(part);
    part.attempt = attempt;
    this.#streamScheduler?.arrived(attempt);
    this.gatherer.changed(part);
    this.#request.wake();
  }

  mayWait(attempt: PartAttempt, error: ClusterError): boolean {
    return this.#request.spec.retry?.overloaded !== 0 && this.#streamScheduler?.mayWait(attempt, error) === true;
  }

  /** The caller has got rows. */
  delivered(): void {
    const { stats } = this.#request;
    this.timeouts?.delivered();
    stats.received = this.gatherer.received;
    if (this.#covering !== undefined) stats.replaced = this.#covering.replaced;
  }

  /**
   * Whether a failed attempt's rows are still delivered. Not if another replica answers instead: they would arrive
   * twice.
   */
  outlasts(part: Part, attempt: PartAttempt, error: ClusterError): boolean {
    const hasRows = part.attempt === attempt && (part.hasRows || attempt.hasRows);
    // Rows that are held until their part is complete are never delivered. Overlapping parts resume for each other while there is time.
    // The end of the whole coordinator does not wait.
    const hasStandIn = this.#covering !== undefined && !this.isLate;
    const isVoid = this.#request.spec.partBuffer !== undefined || hasStandIn || error.code === 'fenced';
    if (!hasRows || isVoid || !part.plan.wouldEndWith(error)) return false;
    this.#failing = [...this.#failing, attempt];
    return true;
  }

  /** Whether `failDrained` has work. */
  get hasDrained(): boolean {
    return this.#failing.some(isDrained);
  }

  /** Fails the attempts whose remaining rows have all been read. */
  failDrained(): void {
    if (!this.hasDrained) return;
    const drained = this.#failing.filter(isDrained);
    this.#failing = this.#failing.filter((attempt) => !isDrained(attempt));
    for (const attempt of drained) if (attempt.failure) this.#attempts.failed(attempt.part, attempt, attempt.failure);
    this.#endLate(); // After the timeout, no other replica can resume.
  }

  lost(part: Part, attempt: PartAttempt): void {
    if (part.attempt === attempt) this.#forget(part);
    if (part.plan.chosen === attempt.ordinal) this.#covering?.unready(part);
    this.#request.wake();
  }

  /** Drops the waiting rows of a lost attempt. */
  #forget(part: Part): void {
    if (part.hasRows) this.#incarnation.release(part.unread);
    this.gatherer.forget(part);
  }

  partFailed(part: Part, error: ClusterError, isFinal: boolean): void {
    const request = this.#request;
    const { partial, settles = partial, single, partBuffer, job, trace } = request.spec;
    const { shard } = part.spec;
    // If a node reports the timeout first, it still holds for all parts of the request.
    const isTimeUp = error.code === 'deadline' && !this.isLate && !single;
    if (isTimeUp && !settles) return request.expire();
    // `fenced` ends the whole coordinator, not just one part.
    if (error.code === 'fenced') return request.failWith(retold(error, error.text));
    if (partBuffer !== undefined && part.plan.hasHandedOn)
      return request.failWith(new ScatterError(job, [...this.missing, { shard, error: halfCounted(error) }], trace));
    if (this.#covering === undefined) {
      this.#attempts.finish(part);
      this.#missed([{ shard, error }]);
    } else this.#covering.failed(part, error, isFinal);
    if (isTimeUp) request.expire();
  }

  #missed(missing: readonly MissingPart[]): void {
    this.missing.push(...missing);
    const { replyFormat, partial, single, job, trace } = this.#request.spec;
    if (replyFormat !== undefined) for (const part of missing) this.gatherer.report(replyFormat.missing(part));
    if (partial) return this.#request.wake();
    const [first] = missing;
    this.#request.failWith(single && first !== undefined ? first.error : new ScatterError(job, this.missing, trace));
  }

  /** The request's timeout has passed, and what has arrived is its answer. */
  expire(error: ClusterError): void {
    this.#late = error;
    if (this.overlap && this.#covering === undefined)
      this.#missed(this.#request.spec.parts.map(({ shard }) => ({ shard, error })));
    this.#endLate();
  }

  get isLate(): boolean {
    return this.#late !== undefined;
  }

  /** After the timeout, ends all unfinished parts, and those that were asked in place of another. */
  #endLate(): void {
    if (this.#late === undefined) return;
    for (let part = this.all.find(isUnfinished); part !== undefined; part = this.all.find(isUnfinished))
      this.#attempts.expire(part, this.#late);
  }

  /** Whether nothing is left to read. */
  areOver(): boolean {
    if (this.gatherer.hasReports) return false;
    if (this.overlap) return (this.#covering !== undefined || this.isLate) && this.all.every(({ over }) => over);
    while (this.all[this.#firstOpen]?.over === true) this.#firstOpen += 1;
    return this.#firstOpen === this.all.length;
  }

  /** The error if all parts failed in ways that a retry cannot fix, because that is not a partial answer. */
  unanswered(): ClusterError | undefined {
    const { partial, replyFormat, job, trace } = this.#request.spec;
    const hasSome = this.#hasAnswer || this.#request.stats.delivered > 0;
    if (!partial || replyFormat !== undefined || hasSome || !areLasting(this.missing)) return undefined;
    return new ScatterError(job, this.missing, trace);
  }

  /** Kills the remaining jobs, and releases rows that nobody will read. `failure`: why the request has ended. */
  end(failure?: ClusterError): void {
    this.timeouts?.end();
    this.#attempts.end(this.all, failure);
    for (const part of this.all) if (part.hasRows) this.#incarnation.release(part.unread);
  }
}

function rowsNeeded<T>({ limit, skip = 0 }: RequestSpec<T>): number {
  return limit + skip;
}

function isDrained(attempt: PartAttempt): boolean {
  return !attempt.hasRows && !attempt.part.hasRows;
}

function isUnfinished({ over, attempts }: Part): boolean {
  return !over && !attempts.some(({ state }) => state === 'complete' || state === 'failed');
}

/** An option that the job's declaration does not allow, as a sentence. */
function undeclaredOption<T>(
  { job, retry, startAfter, isKeyed }: RequestSpec<T>,
  jobs: JobCatalog,
): string | undefined {
  if (startAfter !== undefined && !jobs.declares(job, 'resumable'))
    return `startAfter needs a job that can go on behind a row, and "${job}" is not declared resumable.`;
  const isMessage = job.includes('.');
  const again = retry !== undefined && Object.values(retry).some((times) => times > 0);
  if (isMessage && again && isKeyed !== true && !jobs.declares(job, 'idempotent'))
    return `retry needs a message that may be handled twice, and "${job}" is not declared idempotent. Give a message to a durable actor an idempotencyKey.`;
  return undefined;
}

/** The error for a part of which some groups were counted early, so that the result can neither include nor omit it. */
function halfCounted(error: ClusterError): ClusterError {
  // A job with partials cannot be resumable.
  const what = error.text.replace(resumeAdvice, '').replace(/\.$/, '');
  const text = `${what}; some of its groups have counted already, as there were too many to hold: allow more with maxGroups.`;
  return retold(error, text);
}
