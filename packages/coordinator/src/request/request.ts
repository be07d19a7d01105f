// Runs one request of a coordinator, from admission until the caller has read its rows.
//
// A `Request` waits for admission, for its nodes and, if it is pinned, for one release. Then `Parts` casts the
// attempts, and the caller reads with `pull`, which applies `skip` and `limit`. Every ending goes through `#finish`,
// which kills the remaining jobs and records metrics. The last methods give the plan and the bookmarks for paging.
import type { ErrorCode, ErrorContext, Timer } from '@muster/base';
import { ClusterError, onAbort } from '@muster/base';
import { maxCounter, spill } from '@muster/rexi';
import type { RequestOptions } from '../contract/options.ts';
import type { Bookmark, MissingPart } from '../contract/results.ts';
import { PlanRecord, runningPart } from '../explain/plan-record.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import { printable } from '../explain/request-plan.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import type { Incarnation, OpenRequest } from '../hub/incarnation.ts';
import type { CastHandler } from '../session/casts.ts';
import { isCalled, type ReleasePin } from '../session/release-pin.ts';
import type { SentCast } from './attempts.ts';
import { callBack } from './attempts.ts';
import { bookmarkOf, rowAt, standsStill, uniqueBookmark } from './bookmark.ts';
import { asClusterError, givesRows, retold } from './exit-error.ts';
import type { PartAttempt } from './part.ts';
import type { PartsOwner } from './parts.ts';
import { Parts } from './parts.ts';
import type { GatherStats, RequestOverrides, RequestSpec } from './request-spec.ts';
import { specOf } from './request-spec.ts';
import { RequestStreams } from './request-streams.ts';
import { fingerprintOf } from './row-order.ts';
import { RequestSpans } from './spans.ts';

/** How far a plain call has come: it is admitted; its node is up and has the job; its cast has left. */
export type CallProgress = { readonly is: 'admitted' | 'ready' } | ({ readonly is: 'sent' } & SentCast);

/** The state that a request takes over: a plain call in progress, or only the start time of an earlier request. */
interface Takeover {
  /** The object that the incarnation has admitted. */
  readonly call?: OpenRequest;
  readonly began: number;
  readonly progress?: CallProgress;
}

/** A request waits for admission and its nodes, runs, and is over. While it waits, nothing was cast. */
type RequestState =
  | { readonly is: 'waiting' | 'running'; readonly error?: undefined }
  | { readonly is: 'over'; readonly error: ClusterError | undefined };

const waiting: RequestState = { is: 'waiting' };
const running: RequestState = { is: 'running' };
const isUp = ({ state }: { readonly state: string }): boolean => state === 'up';

/** Starts a request. @throws ClusterError if it cannot be made */
export function startRequest<T>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: RequestOptions,
  overrides: RequestOverrides<T>,
): Request<T> {
  const spec = specOf(coordinator, job, args, options, overrides);
  return new Request(coordinator.current(), spec);
}

/**
 * Runs one request: it is admitted, waits for its nodes, begins its parts, delivers their rows, and ends. However it
 * ends, everything that it started has ended or was killed by then.
 */
export class Request<T> implements OpenRequest, PartsOwner<T> {
  readonly spec: RequestSpec<T>;
  readonly stats: GatherStats;
  readonly spans: RequestSpans | undefined;
  /** The attempt that was running when this request took over a call. */
  readonly inherited: CastHandler | undefined;
  /** Whether all parts have answered, and none had a row to deliver. */
  isEmpty = false;
  /** See `StreamsOwner`. */
  answerEarly: ((value: unknown) => void) | undefined;
  #streams: RequestStreams | undefined;
  #state: RequestState = waiting;
  #incarnation: Incarnation;
  /** The object that the incarnation has admitted: this request, or the call that it took over. */
  readonly #admitted: OpenRequest;
  readonly #parts: Parts<T>;
  readonly #began: number;
  /** Whether this request owns the packed arguments and must release them. See `largeMemory`. */
  readonly #ownsArgs: boolean;
  readonly #record: PlanRecord<PartAttempt> | undefined;
  /** The request's id, made on first use. */
  #id: string | undefined;
  #timer: Timer | undefined;
  /** Stops listening to the caller's signal. */
  #unlisten: (() => void) | undefined;
  /** Wakes the readers that wait. */
  #readers: (() => void) | undefined;
  /** Rows that are still to be skipped. */
  #skip: number;
  /** Rows of the last step that were skipped or delivered. */
  #consumed = 0;

  constructor(incarnation: Incarnation, spec: RequestSpec<T>, takeover?: Takeover) {
    const { clock } = incarnation;
    this.spec = spec;
    this.stats = { parts: spec.parts.length, delivered: 0, received: 0, replaced: 0, cancelled: 0 };
    this.spans = spec.parent?.context && new RequestSpans(spec.job, spec.single, spec.parent.context, clock);
    this.#incarnation = incarnation;
    this.#admitted = takeover?.call ?? this;
    // Requests that only continue the time of another one share its arguments.
    this.#ownsArgs = (takeover === undefined || takeover.call !== undefined) && spec.isChild !== true;
    this.#skip = spec.skip ?? 0;
    this.#record = spec.explain && recordOf(incarnation, spec);
    const now = clock.now();
    this.#began = takeover?.began ?? now;
    const left = Math.max(0, spec.timeout - (now - this.#began));
    if (left !== Infinity) this.#timer = clock.after(left, () => this.expire());
    this.#parts = new Parts(incarnation, this, this.#began + spec.timeout, this.#record);

    spec.escorts?.forEach((escort) => escort.open());
    if (spec.streams !== undefined) this.streams();

    const progress = takeover?.progress;
    if (progress?.is === 'sent') {
      this.#state = running;
      this.inherited = this.#parts.inherit(progress);
    } else if (progress?.is === 'ready') this.#run(0);
    else this.#awaitAdmission(progress === undefined ? incarnation.admit(this) : undefined);

    const { signal } = spec;
    if (signal === undefined || this.#state.is === 'over') return;
    const cancel = (): void => this.fail('cancelled', 'The caller cancelled.', { cause: signal.reason });
    if (signal.aborted) cancel();
    else this.#unlisten = onAbort(signal, cancel);
  }

  streams(): RequestStreams {
    return (this.#streams ??= new RequestStreams(this, this.#incarnation.codec, this.spec.streams));
  }

  get hasStreamed(): boolean {
    return this.#streams?.wereUsed === true;
  }

  /** Continues synchronously if there is nothing to wait for, since a promise is a large cost for a small call. */
  #awaitAdmission(place: Promise<void> | undefined): void {
    if (this.#state.is === 'over') return; // It was refused.
    const { after } = this.spec;
    if (place === undefined && after === undefined) this.#step(() => this.#awaitNodes());
    else this.#stepAfter(Promise.all([place, after]), () => this.#awaitNodes());
  }

  #awaitNodes(): void {
    const { parts, timeout, partial, pin } = this.spec;
    const incarnation = this.#incarnation;
    const run = (until: number): void => (pin === undefined ? this.#run(until) : this.#awaitRelease(pin, until));
    if (incarnation.areUp(parts) && !partial) return run(0);
    // Overlapping parts begin together. Half of the time is left for their answers.
    const wait = Math.min(partial && this.#parts.overlap ? timeout / 2 : timeout, incarnation.constants.connect);
    const until = incarnation.clock.now() + wait;
    const reached = incarnation.whenReachable(
      parts.map(({ nodes }) => nodes),
      wait,
      (hasNode) => this.#parts.canBeginWith(parts.filter((_, part) => hasNode(part))),
    );
    if (reached === undefined) run(until);
    else this.#stepAfter(reached, () => run(until));
  }

  /** Begins when one release can answer, so that a request that cannot succeed runs nothing. Parts without any node end as usual. */
  #awaitRelease(pin: ReleasePin, until: number): void {
    const { job, parts, timeout, partial, settles = partial } = this.spec;
    const incarnation = this.#incarnation;
    const checkReleases = () => {
      const up = parts.map(({ nodes }) => nodes.flatMap((name) => incarnation.node(name) ?? []).filter(isUp));
      const best = pin.bestFor(up);
      const served = up.map((nodes) => best !== undefined && nodes.some(({ release }) => isCalled(release, best)));
      const isCovered = this.#parts.overlap && this.#parts.canBeginWith(parts.filter((_, at) => served[at]));
      return { best, others: isCovered ? [] : up.filter((_, at) => !served[at]).flat() };
    };
    const begin = (): void => {
      const { best, others } = checkReleases();
      pin.name = best;
      if (others.length > 0 && !settles) this.failWith(pin.refusal(job, others));
      else this.#run(until);
    };
    const wait = timeout === Infinity ? incarnation.constants.connect : timeout / 2;
    const found = incarnation.until(() => this.hasBegun || checkReleases().others.length === 0, wait);
    if (found === undefined) begin();
    else this.#stepAfter(found, begin);
  }

  /** Begins the parts. `until`: the time up to which they wait for unreachable nodes. */
  #run(until: number): void {
    if (this.#state.is === 'over') return;
    this.#state = running;
    this.#record?.started();
    this.#parts.begin(until);
  }

  /** Runs `step` after the promise, if the request still waits in the same incarnation. */
  #stepAfter(promise: Promise<unknown>, step: () => void): void {
    const incarnation = this.#incarnation;
    promise.then(
      () => {
        if (this.#state.is === 'waiting' && !this.#parts.isLate && this.#incarnation === incarnation) this.#step(step);
      },
      (error: ClusterError) => this.failWith(error),
    );
  }

  /** The request is admitted and has a timer by now, so an unexpected error must end it like any other. */
  #step(step: () => void): void {
    try {
      step();
    } catch (error) {
      this.failWith(asClusterError(error, this.spec.job));
    }
  }

  /** Returns the next rows (at least one), or undefined at the end. The previous rows now count as consumed. */
  async pull(): Promise<T[] | undefined> {
    const parts = this.#parts;
    try {
      parts.gatherer.settle();
      parts.timeouts?.reading();
      const turn = this.stats.delivered > 0 ? this.#incarnation.readBudget.next() : undefined;
      if (turn !== undefined) await turn;
      for (;;) {
        parts.failDrained();
        if (this.#isDone()) break;
        const rows = this.#take();
        if (this.#state.error !== undefined) break;
        if (rows.length > 0) return this.#deliver(rows);
        if (parts.gatherer.hasBuffered) {
          // Let other requests read before this one takes more rows.
          parts.gatherer.settle();
          await this.#incarnation.readBudget.next();
        } else if (!this.#isDone() && !parts.hasDrained) await this.#nextWake();
      }
      if (this.#state.is !== 'over') this.isEmpty = this.stats.delivered + this.missing.length === 0 && parts.areOver();
      if (this.#state.is !== 'over') this.#finish(parts.unanswered() ?? this.#stalledPageError());
      if (this.#state.error !== undefined) throw this.#state.error;
      return undefined;
    } catch (error) {
      this.end(); // After any failure, also of the caller's own comparison, nobody will pull again.
      // The error was made when a message arrived. Taken here, its stack shows the caller.
      if (error === this.#state.error) Error.captureStackTrace(error as ClusterError);
      throw error;
    }
  }

  /** The rows that are available, without those that `skip` leaves out. */
  #take(): T[] {
    const { gatherer } = this.#parts;
    this.#consumed = 0;
    const rows = gatherer.take(this.spec.limit - this.stats.delivered + this.#skip);
    if (this.#skip === 0 || rows.length === 0) return rows;
    this.#consumed = Math.min(this.#skip, rows.length);
    const left = rows.slice(this.#skip);
    this.#incarnation.release(rows.slice(0, this.#skip));
    this.#skip -= this.#consumed;
    if (left.length > 0) return left;
    gatherer.settle();
    return this.#take();
  }

  /** Cuts the rows at `limit`, which ends the request. */
  #deliver(rows: T[]): T[] {
    const left = this.spec.limit - this.stats.delivered;
    const some = rows.length > left ? rows.slice(0, left) : rows;
    if (rows.length > left) this.#incarnation.release(rows.slice(left));
    this.stats.delivered += some.length;
    this.#record?.delivered(some.length);
    this.#consumed += some.length;
    this.#parts.delivered();
    if (some.length < left) return some;
    // Every part that delivered a row has answered.
    for (const { attempt, plan } of this.#record === undefined ? [] : this.#parts.all)
      if (attempt !== undefined && plan.hasHandedOn) this.#record?.ended(attempt, 'answered');
    if (this.#state.is !== 'over') this.#finish(this.#stalledPageError());
    return some;
  }

  /** The error of a page that ends where it began. A unique merge checks each row instead. */
  #stalledPageError(): ClusterError | undefined {
    const { startAfter, job } = this.spec;
    if (startAfter === undefined || startAfter.unique !== undefined) return undefined;
    if (!standsStill(this.#parts.gatherer.marks(this.#consumed), startAfter, this.#incarnation.readingCodec))
      return undefined;
    const text =
      'The page ends where it began, so paging would never end. Yield only rows behind ctx.startAfter, and keep the fields that tell rows apart in the token.';
    return new ClusterError('bad_options', text, { job, detail: 'order' });
  }

  #isDone(): boolean {
    return this.#state.is === 'over' || this.stats.delivered >= this.spec.limit || this.#parts.areOver();
  }

  /** Resolves at the next `wake`. */
  #nextWake(): Promise<void> {
    const others = this.#readers;
    return new Promise((resolve) => (this.#readers = others === undefined ? resolve : () => (others(), resolve())));
  }

  wake(): void {
    const readers = this.#readers;
    this.#readers = undefined;
    readers?.();
  }

  expire(): void {
    const { timeout, partial, settles = partial, job } = this.spec;
    if (this.#state.is === 'over') return;
    const error = new ClusterError('deadline', `The overall timeout of ${timeout} ms has passed.`, { job });
    if (!settles) return this.#finish(error);
    this.#parts.expire(error);
    if (this.#isDone()) this.end(); // The caller may never read the empty result, and other requests wait for admission.
  }

  fail(code: ErrorCode, message: string, context?: ErrorContext): void {
    this.failWith(new ClusterError(code, message, { job: this.spec.job, ...context }));
  }

  failWith(error: ClusterError): void {
    if (this.#state.is !== 'over') this.#finish(error);
  }

  /** Ends the request and kills what is left of it. May be called twice. `unread`: delivered rows that nobody will read. */
  end(unread: readonly T[] = []): void {
    if (unread.length > 0) this.#incarnation.release(unread);
    if (this.#state.is !== 'over') this.#finish(undefined);
  }

  #finish(failure: ClusterError | undefined): void {
    const { job, trace, isOrder, isFirstTry, explain } = this.spec;
    const isReplaced = isFirstTry === true && givesRows(failure);
    const error = failure && this.#withTraceAndRef(failure);
    this.#state = { is: 'over', error };
    this.#timer?.cancel();
    this.spec.escorts?.forEach((escort) => {
      if (this.spec.single) escort.concluded(failure);
      escort.close();
    });
    this.#parts.end(failure);
    this.#streams?.end(error);
    this.spans?.end(isReplaced ? undefined : error);
    if (this.#ownsArgs && !isReplaced) spill.release(this.spec);
    const record = this.#record;
    record?.over(error?.code ?? 'done');
    if (record !== undefined && !isReplaced) callBack(this, () => explain?.(record.plan));
    const { metrics } = this.#incarnation;
    if (isOrder !== true && !isReplaced)
      metrics.over({ job, began: this.#began, rows: this.stats.delivered, missing: this.missing, trace, error });
    this.#unlisten?.();
    this.#incarnation.finish(this.#admitted);
    this.wake();
  }

  /**
   * Adds the request's trace. If the request has one part, also adds a reference, so that the caller can wait for the end of the job
   * (`whenSurelyDead`).
   */
  #withTraceAndRef(failure: ClusterError): ClusterError {
    const { trace, single } = this.spec;
    const error =
      trace === undefined || failure.trace !== undefined ? failure : retold(failure, failure.text, { trace });
    if (!single || error.ref !== undefined) return error;
    const [part] = this.#parts.all;
    const origin = (part?.attempts.at(-1) ?? part?.failed)?.origin;
    const about = origin ? { ref: origin.ref, node: origin.node } : { ref: this.#incarnation.ref(maxCounter) };
    return retold(error, error.text, about);
  }

  get hasBegun(): boolean {
    return this.#state.is !== 'waiting';
  }

  moveTo(incarnation: Incarnation): void {
    this.#incarnation = incarnation;
    this.#parts.moveTo(incarnation);
    this.#awaitAdmission(incarnation.admit(this.#admitted));
  }

  get missing(): readonly MissingPart[] {
    return this.#parts.missing;
  }

  /** The plan of the request so far, if the caller asked for an explanation. */
  get plan(): RequestPlan | undefined {
    return this.#record?.plan;
  }

  /** The statistics of the request so far. Unless it is recorded, attempts that have failed are missing. */
  currentPlan(): RequestPlan {
    if (this.#record !== undefined) return this.#record.plan;
    const { job, trace, race } = this.spec;
    this.#id ??= this.#incarnation.nextRequest();
    const parts = this.#parts.all.map((part) => runningPart(part, this.#began, race));
    const took = this.#incarnation.clock.now() - this.#began;
    const casts = parts.flatMap(({ copies }) => copies.map(({ cast }) => cast));
    const waited = Math.min(took, ...casts);
    return printable({ id: this.#id, job, trace, outcome: undefined, waited, took, rows: this.stats.delivered, parts });
  }

  /** Where to resume, as if the last `unread` rows had not been delivered. Undefined: the job is not known to be resumable. */
  bookmark(unread: number): Bookmark | undefined {
    const { gatherer } = this.#parts;
    if (!gatherer.tracksOrigins) return this.firstBookmark();
    const { merge: order, startAfter } = this.spec;
    const codec = this.#incarnation.readingCodec;
    if (order?.isUnique !== true) return bookmarkOf(gatherer.marks(this.#consumed - unread), startAfter, codec);
    const last = gatherer.lastMark(this.#consumed - unread);
    return last ? uniqueBookmark(rowAt(last, codec), fingerprintOf(order.merge), codec) : this.firstBookmark();
  }

  /** The position before its first row. A later page has one even if it reaches no node, or its caller would go back to the first page. */
  firstBookmark(): Bookmark | undefined {
    const { startAfter } = this.spec;
    if (startAfter === undefined && !this.#parts.gatherer.tracksOrigins) return undefined;
    return bookmarkOf(new Map(), startAfter, this.#incarnation.readingCodec);
  }
}

function recordOf<T>(incarnation: Incarnation, { job, trace, parts }: RequestSpec<T>): PlanRecord<PartAttempt> {
  const shards = parts.map(({ shard }) => shard);
  return new PlanRecord({ id: incarnation.nextRequest(), job, trace, shards, now: () => incarnation.clock.now() });
}
