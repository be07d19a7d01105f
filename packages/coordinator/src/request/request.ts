import type { ErrorCode, Timer } from '@muster/rexi';
import { castTrace, ClusterError, maxCounter, onAbort, rowsName } from '@muster/rexi';
import type { Bookmark, MissingPart } from '../contract/results.ts';
import { PlanRecord, runningPart } from '../explain/plan-record.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import { printable } from '../explain/request-plan.ts';
import type { Incarnation, OpenRequest } from '../hub/incarnation.ts';
import { Reservation } from '../limits/reservation.ts';
import type { PartSpec } from '../placement/placement.ts';
import type { SentCast } from './attempts.ts';
import { Attempts } from './attempts.ts';
import { bookmarkOf } from './bookmark.ts';
import { canCover, Covering } from './covering.ts';
import { areLasting, asClusterError, retold, ScatterError } from './exit-error.ts';
import { Intake } from './intake.ts';
import { PartTimeouts } from './part-timeouts.ts';
import type { PartAttempt } from './part.ts';
import { Part } from './part.ts';
import type { GatherStats, RequestSpec } from './request-spec.ts';

/** A call that was admitted, and that a request takes over. */
export interface Takeover {
  /** What the incarnation knows it as. */
  readonly entry: OpenRequest;
  readonly began: number;
  /** Whether its node was up and had the job, so that there was nothing to wait for. */
  readonly hasBegun: boolean;
  /** Undefined: its cast has not left. */
  readonly sent: SentCast | undefined;
}

/**
 * One running request: asks for its parts and gathers their rows. However it ends, everything that it started has ended or was
 * killed by then.
 */
export class Request<T> {
  readonly stats: GatherStats;
  readonly missing: MissingPart[] = [];
  /** The attempt that was running when it took over. */
  readonly inherited: PartAttempt | undefined;
  #in: Incarnation;
  readonly #entry: OpenRequest;
  readonly #spec: RequestSpec<T>;
  /** Whether parts overlap, so that each hash is answered for once instead of each part. */
  readonly #overlaps: boolean;
  /** Running and finished parts. Of overlapping parts, only those that answer or may answer. */
  readonly #parts: Part[];
  /** The first part that is not over, if parts do not overlap. */
  #firstOpen = 0;
  readonly #intake: Intake<T>;
  #attempts: Attempts;
  readonly #began: number;
  readonly #deadline: number;
  /** Decides which of several overlapping parts answer. */
  #covering: Covering | undefined;
  /** Undefined: it asks functions, which may be silent for as long as they like. */
  readonly #watch: PartTimeouts | undefined;
  readonly #record: PlanRecord<PartAttempt> | undefined;
  /** Undefined: nobody has asked for it. */
  #id: string | undefined;
  /** Stops listening to the caller's signal. */
  #unlisten: (() => void) | undefined;
  /** Failed attempts with rows that are still to be read. */
  #failing: readonly PartAttempt[] = [];
  /** Wakes the readers that wait. */
  #wake: (() => void) | undefined;
  #timer: Timer | undefined;
  #error: ClusterError | undefined;
  #over = false;
  hasBegun = false;
  /** Whether a part is complete. */
  #hasAnswer = false;
  /** The error of late parts after the timeout. Rows that arrived before it are still delivered. */
  #late: ClusterError | undefined;
  #skip: number;
  /** Rows of the last step that were skipped or delivered. */
  #consumed = 0;

  constructor(incarnation: Incarnation, spec: RequestSpec<T>, takeover?: Takeover) {
    const { clock } = incarnation;
    this.#in = incarnation;
    this.#entry = takeover?.entry ?? this;
    this.#spec = spec;
    this.#overlaps = spec.parts[0]?.range !== undefined;
    this.#skip = spec.skip ?? 0;
    this.stats = { parts: spec.parts.length, delivered: 0, received: 0, replaced: 0, cancelled: 0 };
    this.#parts = this.#overlaps ? [] : spec.parts.map((part, rank) => new Part(part, rank, spec));
    this.#intake = new Intake<T>({
      parts: this.#parts,
      merge: spec.merge,
      replyFormat: spec.replyFormat,
      partBuffer: spec.partBuffer,
      exhausted: (part, attempt) => {
        this.#hasAnswer = true;
        this.#attempts.complete(part, attempt);
      },
    });
    if (spec.stream !== false || spec.messageTimeout !== Infinity) this.#watch = this.#newWatch();
    this.#record = spec.explain && this.#newRecord();
    const now = clock.now();
    this.#began = takeover?.began ?? now;
    this.#deadline = this.#began + spec.timeout;
    const left = Math.max(0, spec.timeout - (now - this.#began));
    if (left !== Infinity) this.#timer = clock.after(left, () => this.expire());
    this.#attempts = this.#newAttempts();
    this.inherited = takeover?.sent && this.#parts[0] && this.#attempts.inherit(this.#parts[0], takeover.sent);
    if (this.inherited !== undefined) this.hasBegun = true;
    else if (takeover?.hasBegun === true) this.#ask(0);
    else this.#begin(takeover === undefined ? incarnation.admit(this) : undefined);
  }

  /** The coordinator was declared dead before it had cast anything for this request, which begins in its next incarnation. */
  moveTo(incarnation: Incarnation): void {
    this.#in = incarnation;
    this.#attempts = this.#newAttempts();
    this.#begin(incarnation.admit(this.#entry));
  }

  #newWatch(): PartTimeouts {
    const { messageTimeout } = this.#spec;
    return new PartTimeouts({
      clock: this.#in.clock,
      constants: this.#in.constants,
      parts: this.#parts,
      messageTimeout,
      silent: (part, attempt) =>
        this.#attempts.timedOut(part, attempt, 'message', `Nothing was heard for ${messageTimeout} ms.`),
      late: (part, attempt, ms) =>
        this.#attempts.timedOut(
          part,
          attempt,
          'ready',
          `It was not ready within ${ms} ms, while others waited for it.`,
        ),
    });
  }

  #newAttempts(): Attempts {
    const spec = this.#spec;
    return new Attempts({
      in: this.#in,
      spec,
      trace: castTrace(spec.trace, this.#in.entropy),
      deadline: this.#deadline,
      record: this.#record,
      stats: this.stats,
      events: {
        ready: (part) => this.#ready(part),
        changed: (part, attempt) => this.#changed(part, attempt),
        outlasts: (part, attempt, error) => this.#outlasts(part, attempt, error),
        lost: (part, attempt) => this.#lost(part, attempt),
        partFailed: (part, error, isFinal) => this.#partFailed(part, error, isFinal),
        failed: (error) => this.#throw(asClusterError(error, spec.job)),
        fail: (code, message) => this.fail(code, message),
        callBack: (call) => this.#callBack(call),
      },
    });
  }

  /** What the request has done so far, if the caller asked for an explanation. */
  get plan(): RequestPlan | undefined {
    return this.#record?.plan;
  }

  /** What the request has done so far. Unless it is recorded, attempts that have failed are missing. */
  currentPlan(): RequestPlan {
    if (this.#record !== undefined) return this.#record.plan;
    const { job, trace, race } = this.#spec;
    this.#id ??= this.#in.nextRequest();
    const parts = this.#parts.map((part) => runningPart(part, this.#began, race));
    const took = this.#in.clock.now() - this.#began;
    const casts = parts.flatMap(({ copies }) => copies.map(({ cast }) => cast));
    const waited = Math.min(took, ...casts);
    return printable({ id: this.#id, job, trace, outcome: undefined, waited, took, rows: this.stats.delivered, parts });
  }

  get job(): string {
    return this.#spec.job;
  }

  get priority(): number {
    return this.#spec.priority;
  }

  get isOrder(): boolean {
    return this.#spec.isOrder === true;
  }

  get isChild(): boolean {
    return this.#spec.isChild === true;
  }

  /** The next rows, at least one. Undefined: the end. Rows of the call before count as consumed. */
  async pull(): Promise<T[] | undefined> {
    try {
      this.#intake.settle();
      this.#watch?.reading();
      const pause = this.stats.delivered > 0 ? this.#in.readTime.next() : undefined;
      if (pause !== undefined) await pause;
      for (;;) {
        if (this.#failing.length > 0) this.#failRead();
        this.#assertGood();
        if (this.#isDone()) {
          this.#assertAnswered();
          break;
        }
        const rows = this.#taken();
        this.#assertGood();
        if (rows.length > 0) return this.#hand(rows);
        if (this.#intake.hasBuffered) await this.#goOn();
        else if (!this.#isDone() && !this.#failing.some(isRead)) await this.#news();
      }
      this.end();
      return undefined;
    } catch (error) {
      this.end(); // Whatever failed, the caller's own comparison included: nobody will pull again.
      // The error was made when a message arrived. Taken here, its stack shows the caller.
      if (error === this.#error) Error.captureStackTrace(error as ClusterError);
      throw error;
    }
  }

  /** Ends the request with this error. */
  fail(code: ErrorCode, message: string, cause?: unknown): void {
    this.#throw(new ClusterError(code, message, { job: this.#spec.job, cause }));
  }

  /** The coordinator has no room for the request, not even to wait. */
  refuse(retryAfter: number): void {
    const { job } = this.#spec;
    const text = `The coordinator has as many requests under way and waiting as it may; try again in ${retryAfter} ms.`;
    this.#throw(new ClusterError('overloaded', text, { job, retryAfter }));
  }

  /** Ends the request when the signal aborts, or at once if it has. */
  endWith(signal: AbortSignal): void {
    const cancel = (): void => this.fail('cancelled', 'The caller cancelled.', signal.reason);
    if (signal.aborted) cancel();
    else if (!this.#over) this.#unlisten = onAbort(signal, cancel);
  }

  /** Ends the request and kills what is left of it. May be called twice. `unread`: delivered rows that nobody will read. */
  end(unread: readonly T[] = []): void {
    if (unread.length > 0) this.#in.release(unread);
    if (this.#over) return;
    this.#over = true;
    this.#timer?.cancel();
    this.#watch?.end();
    this.#attempts.end(this.#parts);
    for (const part of this.#parts) if (part.hasRows) this.#in.release(part.unread);
    this.#explain();
    this.#measure();
    this.#unlisten?.();
    this.#in.finish(this.#entry);
    this.#stir();
  }

  #newRecord(): PlanRecord<PartAttempt> {
    const { job, trace, parts } = this.#spec;
    return new PlanRecord({
      id: this.#in.nextRequest(),
      job,
      trace,
      shards: parts.map(({ shard }) => shard),
      now: () => this.#in.clock.now(),
    });
  }

  #measure(): void {
    const { job, trace } = this.#spec;
    if (this.isOrder) return;
    const { delivered: rows } = this.stats;
    this.#in.metrics.over({ job, began: this.#began, rows, missing: this.missing, trace, error: this.#error });
  }

  #explain(): void {
    if (this.#record === undefined) return;
    this.#record.over(this.#error?.code ?? 'done');
    const { plan } = this.#record;
    this.#callBack(() => this.#spec.explain?.(plan));
  }

  /** Begins at once if there is nothing to wait for, since each promise would be a considerable part of a small call. */
  #begin(room: Promise<void> | undefined): void {
    if (this.#over) return; // It was refused.
    const { after } = this.#spec;
    if (room === undefined && after === undefined) this.#step(() => this.#reach());
    else this.#next(Promise.all([room, after]), () => this.#reach());
  }

  /** Goes on after this promise, if the request still exists in this incarnation. */
  #next(promise: Promise<unknown>, go: () => void): void {
    const incarnation = this.#in;
    void promise.then(() => {
      if (!this.#over && this.#late === undefined && this.#in === incarnation) this.#step(go);
    });
  }

  /** The request has a place and a timer by now, so an unexpected error must end it like any other. */
  #step(go: () => void): void {
    try {
      go();
    } catch (error) {
      this.#throw(asClusterError(error, this.#spec.job));
    }
  }

  #reach(): void {
    const { parts, timeout, partial } = this.#spec;
    if (this.#in.areUp(parts) && !partial) return this.#ask(0);
    // Overlapping parts begin together. Half of the time is left for their answers.
    const wait = Math.min(partial && this.#overlaps ? timeout / 2 : timeout, this.#in.constants.connect);
    const until = this.#in.clock.now() + wait;
    const reached = this.#in.whenReachable(
      parts.map(({ nodes }) => nodes),
      wait,
      (isUp) => this.#canBegin(parts.filter((_, part) => isUp(part))),
    );
    if (reached === undefined) this.#ask(until);
    else this.#next(reached, () => this.#ask(until));
  }

  /** `until`: how long parts that cannot be reached are waited for. */
  #ask(until: number): void {
    const { partial, job } = this.#spec;
    this.hasBegun = true;
    this.#record?.started();
    // The nodes say whether the job is a generator, and before this point no node may have been up.
    const known = this.#kind(job);
    const stream = this.#spec.stream ?? known ?? false;
    if (known !== undefined && known !== stream) return this.#attempts.refuse(known);
    const resumable = this.#in.declares(job, 'resumable');
    const wrong = this.#undeclared(resumable);
    if (wrong !== undefined) return this.fail('bad_options', wrong);
    this.#intake.tracksOrigins =
      resumable && this.#spec.replyFormat === undefined && this.#spec.partBuffer === undefined;
    this.#watch?.begin(stream);
    const begin = (part: Part): void => this.#beginPart(part, stream);
    if (this.#overlaps) return this.#cover(begin);
    for (const part of this.#parts) {
      if (!partial || this.#in.hasUp(part.spec.nodes)) begin(part);
      else void this.#beginLater(part, until, begin);
    }
  }

  /** Whether the job is a generator. If it can be both, the request decides. */
  #kind(job: string): boolean | undefined {
    const known = this.#in.isStream(job);
    if (known !== false || this.#spec.stream !== true || this.#in.isStream(rowsName(job)) !== true) return known;
    this.#attempts.castAs = rowsName(job);
    return true;
  }

  /** Whether the request may begin while only these parts are reachable. */
  #canBegin(some: readonly PartSpec[]): boolean {
    const { parts, partial, job } = this.#spec;
    if (!this.#overlaps) return partial && some.length > 0;
    return canCover(parts, some, this.#in.declares(job, 'ranged'));
  }

  /** Begins an unreachable part later, so that a partial answer does not wait for it. */
  async #beginLater(part: Part, until: number, begin: (part: Part) => void): Promise<void> {
    await this.#in.whenReachable([part.spec.nodes], Math.max(0, until - this.#in.clock.now()));
    if (!this.#over && !part.over) begin(part);
  }

  #beginPart(part: Part, stream: boolean): void {
    part.resumable = this.#intake.tracksOrigins;
    if (stream) part.reservation = new Reservation(this.#in.windows);
    this.#attempts.perform(part, part.plan.begin(stream, part.resumable));
  }

  #cover(begin: (part: Part) => void): void {
    this.#covering = new Covering({
      spec: this.#spec,
      codec: this.#in.codec,
      ranged: this.#in.declares(this.#spec.job, 'ranged'),
      parts: this.#parts,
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

  /** An option that the job's declaration does not allow, as a sentence. */
  #undeclared(resumable: boolean): string | undefined {
    const { job, retry, startAfter } = this.#spec;
    if (startAfter !== undefined && !resumable)
      return `startAfter needs a job that can go on behind a row, and "${job}" is not declared resumable.`;
    const again = retry !== undefined && Object.values(retry).some((times) => times > 0);
    if (again && !this.#in.declares(job, 'idempotent'))
      return `retry needs a job that may run twice, and "${job}" is not declared idempotent.`;
    return undefined;
  }

  /** Where to resume, as if the last `unread` rows had not been delivered. Undefined: the job is not resumable. */
  bookmark(unread: number): Bookmark | undefined {
    if (!this.#intake.tracksOrigins) return undefined;
    const marks = this.#intake.marks(this.#consumed - unread);
    return bookmarkOf(marks, this.#spec.startAfter, this.#in.readingCodec);
  }

  /** If a callback of the caller throws, only its own request ends. */
  #callBack(call: () => void): void {
    try {
      call();
    } catch (error) {
      this.fail('cancelled', 'A callback of the caller has thrown.', error);
    }
  }

  #ready(part: Part): void {
    if (this.#covering === undefined) this.#attempts.start(part);
    else this.#covering.ready(part);
  }

  #changed(part: Part, attempt: PartAttempt): void {
    if (!part.counts) return this.#covering?.ready(part);
    part.attempt = attempt;
    this.#intake.changed(part);
    this.#stir();
  }

  /** Whether the rows of a failed attempt are delivered first. If another replica answers instead, they would arrive twice. */
  #outlasts(part: Part, attempt: PartAttempt, error: ClusterError): boolean {
    const hasRows = part.attempt === attempt && (part.hasRows || attempt.hasRows);
    // Rows that are held until their part is complete are never delivered. Overlapping parts resume for each other while there is time.
    // The end of the whole coordinator does not wait.
    const hasStandIn = this.#covering !== undefined && this.#late === undefined;
    const isVoid = this.#spec.partBuffer !== undefined || hasStandIn || error.code === 'fenced';
    if (!hasRows || isVoid || !part.plan.wouldEndWith(error)) return false;
    this.#failing = [...this.#failing, attempt];
    return true;
  }

  /** Fails the parts whose rows have all been read. */
  #failRead(): void {
    const read = this.#failing.filter(isRead);
    if (read.length === 0) return;
    this.#failing = this.#failing.filter((attempt) => !isRead(attempt));
    for (const attempt of read) if (attempt.failure) this.#attempts.failed(attempt.part, attempt, attempt.failure);
    this.#endLate(); // After the timeout, no other replica can resume.
  }

  #lost(part: Part, attempt: PartAttempt): void {
    if (part.attempt === attempt) this.#forget(part);
    if (part.plan.chosen === attempt.ordinal) this.#covering?.unready(part);
    this.#stir();
  }

  /** Drops the waiting rows of a lost attempt. */
  #forget(part: Part): void {
    if (part.hasRows) this.#in.release(part.unread);
    this.#intake.forget(part);
  }

  /** If a node reports the timeout first, it still holds for all parts of the request. */
  #partFailed(part: Part, error: ClusterError, isFinal: boolean): void {
    const { partial, settles = partial, single } = this.#spec;
    const isUp = error.code === 'deadline' && this.#late === undefined && !single;
    if (isUp && !settles) return this.expire();
    this.#lacks(part, error, isFinal);
    if (isUp && !this.#over) this.expire();
  }

  #lacks(part: Part, error: ClusterError, isFinal: boolean): void {
    // `fenced` ends the whole coordinator, not just one part.
    if (error.code === 'fenced') return this.#throw(retold(error, error.text));
    // Some of its groups were counted early, because there was no room to hold them. The value is neither with nor without the part.
    if (this.#spec.partBuffer !== undefined && part.plan.hasHandedOn) return this.#halfCounted(part, error);
    if (this.#covering !== undefined) return this.#covering.failed(part, error, isFinal);
    this.#attempts.finish(part);
    this.#missed([{ shard: part.spec.shard, error }]);
  }

  #halfCounted({ spec: { shard } }: Part, error: ClusterError): void {
    const what = error.text.replace(/\.$/, '');
    const text = `${what}; some of its groups have counted already, as there were too many to hold: allow more with maxGroups.`;
    const { job, trace } = this.#spec;
    this.#throw(new ScatterError(job, [...this.missing, { shard, error: retold(error, text) }], trace));
  }

  #missed(missing: readonly MissingPart[]): void {
    this.missing.push(...missing);
    const { replyFormat, partial, single, job, trace } = this.#spec;
    if (replyFormat !== undefined) for (const part of missing) this.#intake.report(replyFormat.missing(part));
    if (partial) return this.#stir();
    const [first] = missing;
    this.#throw(single && first !== undefined ? first.error : new ScatterError(job, this.missing, trace));
  }

  #throw(error: ClusterError): void {
    if (this.#over) return;
    this.#error = this.#named(this.#traced(error));
    this.end();
  }

  /** If the request had one part, its error has a reference, so that the caller can wait for the end of the job (`whenSurelyDead`). */
  #named(error: ClusterError): ClusterError {
    if (!this.#spec.single || error.ref !== undefined) return error;
    const attempt = this.#parts[0]?.attempts.at(-1) ?? this.#parts[0]?.failed;
    const about = attempt === undefined ? { ref: this.#in.ref(maxCounter) } : attempt.origin;
    return retold(error, error.text, { ref: about.ref, ...('node' in about && { node: about.node }) });
  }

  /** An error that names no job gets the request's. */
  #traced(error: ClusterError): ClusterError {
    const { trace } = this.#spec;
    return trace === undefined || error.trace !== undefined ? error : retold(error, error.text, { trace });
  }

  /** Drops the rows that `skip` leaves out. */
  #taken(): T[] {
    const wanted = this.#spec.limit - this.stats.delivered;
    this.#consumed = 0;
    const rows = this.#intake.take(wanted + this.#skip);
    if (this.#skip === 0 || rows.length === 0) return rows;
    this.#consumed = Math.min(this.#skip, rows.length);
    const left = rows.slice(this.#skip);
    this.#in.release(rows.slice(0, this.#skip));
    this.#skip -= this.#consumed;
    if (left.length > 0) return left;
    this.#intake.settle();
    return this.#taken();
  }

  #hand(rows: T[]): T[] {
    const left = this.#spec.limit - this.stats.delivered;
    const some = rows.length > left ? rows.slice(0, left) : rows;
    if (rows.length > left) this.#in.release(rows.slice(left));
    this.stats.delivered += some.length;
    this.#record?.delivered(some.length);
    this.#consumed += some.length;
    this.#watch?.delivered();
    this.stats.received = this.#intake.received;
    if (this.#covering !== undefined) this.stats.replaced = this.#covering.replaced;
    if (this.stats.delivered >= this.#spec.limit) this.#enough();
    return some;
  }

  /** `limit` is reached: every part that delivered a row has answered. */
  #enough(): void {
    for (const { attempt, plan } of this.#record === undefined ? [] : this.#parts)
      if (attempt !== undefined && plan.hasHandedOn) this.#record?.ended(attempt, 'answered');
    this.end();
  }

  #assertGood(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  /** @throws ScatterError if all parts failed with errors that a retry cannot fix, because that is not a partial answer. */
  #assertAnswered(): void {
    const { partial, replyFormat, job, trace } = this.#spec;
    const hasSome = this.#hasAnswer || this.stats.delivered > 0;
    if (this.#over || !partial || replyFormat !== undefined || hasSome || !areLasting(this.missing)) return;
    this.#throw(new ScatterError(job, this.missing, trace));
    this.#assertGood();
  }

  /** Whether all parts are over. Those that were over before are not looked at again. */
  #areOver(): boolean {
    if (this.#overlaps) return this.#parts.every(({ over }) => over);
    while (this.#parts[this.#firstOpen]?.over === true) this.#firstOpen += 1;
    return this.#firstOpen === this.#parts.length;
  }

  #isDone(): boolean {
    if (this.#over || this.stats.delivered >= this.#spec.limit) return true;
    const isLaidOut = !this.#overlaps || this.#covering !== undefined || this.#late !== undefined;
    return isLaidOut && this.#areOver() && !this.#intake.hasReports;
  }

  /** Its timeout has passed. */
  expire(): void {
    const { timeout, partial, settles = partial, job, parts } = this.#spec;
    const error = new ClusterError('deadline', `The overall timeout of ${timeout} ms has passed.`, { job });
    if (!settles) return this.#throw(error);
    this.#late = error;
    if (this.#overlaps && this.#covering === undefined) this.#missed(parts.map(({ shard }) => ({ shard, error })));
    this.#endLate();
    if (this.#isDone()) this.end(); // Nobody may ever read that there is nothing, and others wait for its place.
  }

  /** After the timeout, ends all unfinished parts, and those that were asked in place of another. */
  #endLate(): void {
    if (this.#late === undefined) return;
    const hasAll = ({ state }: PartAttempt): boolean => state === 'complete' || state === 'failed';
    const isLate = ({ over, attempts }: Part): boolean => !over && !attempts.some(hasAll);
    for (let part = this.#parts.find(isLate); part !== undefined; part = this.#parts.find(isLate))
      this.#attempts.expire(part, this.#late);
  }

  /** Lets other requests have their turn before this one takes more rows. */
  async #goOn(): Promise<void> {
    this.#intake.settle();
    await this.#in.readTime.next();
  }

  /** Resolves when something has changed. */
  #news(): Promise<void> {
    const others = this.#wake;
    return new Promise((resolve) => (this.#wake = others === undefined ? resolve : () => (others(), resolve())));
  }

  #stir(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }
}

function isRead(attempt: PartAttempt): boolean {
  return !attempt.hasRows && !attempt.part.hasRows;
}
