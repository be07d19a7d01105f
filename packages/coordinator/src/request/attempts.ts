// Runs the attempts of one request. Each part's `AttemptPlan` decides, and `Attempts.perform` carries out its effects:
// casting (`#castAt`, batched by node), starting, cancelling, hedging and waiting. The events of each `Attempt` come
// back through `#ready`, `#changed` and `#attemptFailed`, which tell the plan, record metrics and spans, and notify
// `Parts`.
import type { Carrier, ErrorCode, ErrorContext } from '@muster/base';
import { ClusterError, fitting } from '@muster/base';
import type { CastTrace } from '@muster/rexi';
import {
  backoff,
  castTrace,
  castTraced,
  chance,
  replicatedPart,
  shardMoved,
  shardMoving,
  spanIn,
  spill,
  traceOf,
  verdictOf,
  warningIn,
} from '@muster/rexi';
import { takeBack } from '@muster/store';
import type { NoticeSource } from '../contract/options.ts';
import type { AskedAttempt, PlanRecord } from '../explain/plan-record.ts';
import type { CopyReason } from '../explain/request-plan.ts';
import type { Incarnation } from '../hub/incarnation.ts';
import { Reservation } from '../limits/reservation.ts';
import type { Window } from '../limits/window-budget.ts';
import { leadsToNested, partBytes, roomForParts } from '../session/casts.ts';
import type { ClusterNode } from '../session/node.ts';
import type { PlanEffect } from './attempt-plan.ts';
import type { AttemptOptions } from './attempt.ts';
import { Attempt } from './attempt.ts';
import { positionOf, rowAt, valueAfter } from './bookmark.ts';
import { hasSeveralShards, maySpill } from './request-spec.ts';
import { asClusterError, givesRows, lacksConnection } from './exit-error.ts';
import type { Part, PartAttempt } from './part.ts';
import { PendingCast, PendingCasts } from './pending-casts.ts';
import { isRepeatable } from './repeats.ts';
import type { GatherStats, RequestSpec } from './request-spec.ts';
import type { RequestStreams } from './request-streams.ts';
import type { RequestSpans } from './spans.ts';

/** The callbacks by which the parts of a request hear of their attempts. */
export interface AttemptsEvents {
  /** An attempt of the part waits for its start. */
  ready(part: Part): void;
  /** The chosen attempt has rows to read, or is complete. */
  changed(part: Part, attempt: PartAttempt): void;
  /** Whether the rows of the failed attempt are still delivered. `failed` is called after them. */
  outlasts(part: Part, attempt: PartAttempt, error: ClusterError): boolean;
  /** Whether the attempt was only refused because the request's streams take turns, so that it is postponed. */
  mayWait(attempt: PartAttempt, error: ClusterError): boolean;
  /** An attempt has failed. Its undelivered rows are void. */
  lost(part: Part, attempt: PartAttempt): void;
  /** No replica of the part is left to try. */
  partFailed(part: Part, error: ClusterError, isFinal: boolean): void;
}

/** The request's specification, without the options that concern only its rows. */
type AttemptsSpec = Omit<RequestSpec<never>, 'merge' | 'replyFormat' | 'partBuffer'>;

/** A request, as its attempts see it. */
export interface AttemptsOwner {
  readonly spec: AttemptsSpec;
  readonly stats: GatherStats;
  readonly spans?: RequestSpans | undefined;
  /** Whether bytes of its streams have flowed, so that no attempt may follow. */
  readonly hasStreamed: boolean;
  streams(): RequestStreams;
  /** Ends the request with a new error. */
  fail(code: ErrorCode, message: string, context?: ErrorContext): void;
  /** Ends the request with this error. */
  failWith(error: ClusterError): void;
}

export interface AttemptsOptions {
  readonly incarnation: Incarnation;
  readonly request: AttemptsOwner;
  readonly events: AttemptsEvents;
  /** When the request times out. */
  readonly deadline: number;
  readonly record: PlanRecord<PartAttempt> | undefined;
}

/** A cast that was sent. */
export interface SentCast {
  readonly node: ClusterNode;
  readonly counter: number;
  /** When it left. */
  readonly at: number;
  readonly release: string | undefined;
}

/** How long a write without a timeout waits for a move, in ms. The mover may have crashed. */
const maxMoveWait = 60_000;

/** How often a part may find its database full while no rows arrive. It has waited a second each time. */
const maxConnectionWaits = 30;

const settled = Promise.resolve();

/** Carries out the attempt plans of a request: casts attempts, starts the chosen ones, kills the others. */
export class Attempts {
  readonly options: AttemptsOptions;
  readonly #incarnation: Incarnation;
  readonly #spec: AttemptsSpec;
  readonly #record: PlanRecord<PartAttempt> | undefined;
  readonly #pendingCasts: PendingCasts;
  readonly #common: AttemptOptions<Part>;
  /** The name under which the nodes run the job. */
  castAs: string;
  /** Attempts to kill at the end of this step, in one message per node. */
  readonly #toKill: PartAttempt[] = [];
  readonly #trace: CastTrace | undefined;
  readonly #spans: RequestSpans | undefined;
  readonly #carrier: Carrier | undefined;
  /** Whether a node may have got the arguments. */
  #hasCast = false;
  #over = false;
  /** When writes stop waiting for a move. */
  #waitsUntil: number | undefined;
  #connectionWaits = 0;

  constructor(options: AttemptsOptions) {
    this.options = options;
    this.#incarnation = options.incarnation;
    this.#spec = options.request.spec;
    const { trace, parent } = this.#spec;
    this.#spans = options.request.spans;
    this.#carrier = this.#spans?.carrier ?? parent?.carrier;
    this.#trace = castTrace(this.#carrier ? { ...trace, ...this.#carrier } : trace, options.incarnation.entropy);
    this.castAs = this.#spec.job;
    this.#record = options.record;
    this.#pendingCasts = new PendingCasts(options.incarnation.guardian, (node, casts) => this.#castAt(node, casts));
    this.#common = this.#commonOf(options);
  }

  /** Ends these parts. Nothing is cast afterwards. */
  end(parts: readonly Part[], failure?: ClusterError): void {
    // If nothing was cast, the caller holds its owned and borrowed objects again.
    if (!this.#hasCast)
      for (const packed of [this.#spec.args, ...this.#spec.parts.map(({ value }) => value)]) takeBack(packed);
    this.#over = true;
    if (failure !== undefined && isTimeUp(failure))
      tellOverdue(
        'deadline',
        parts.flatMap(({ attempts }) => attempts),
      );
    for (const part of parts) this.drop(part);
    this.#sendKills();
  }

  /** Releases the timers and the reservation of a part that is over. */
  finish(part: Part): void {
    part.over = true;
    this.#spans?.over(part);
    part.hedge?.cancel();
    part.reservation?.end();
  }

  perform(part: Part, effects: readonly PlanEffect[]): void {
    for (const effect of effects) {
      if (effect.do === 'cast') this.#want(part, effect);
      else if (effect.do === 'start') this.options.events.ready(part);
      else if (effect.do === 'cancel') this.#cancel(part, effect.ordinal);
      else if (effect.do === 'arm') this.#arm(part);
      else if (effect.do === 'bury') void this.#awaitDeath(part, effect.ordinal);
      else if (effect.do === 'rest') this.#backOff(part, effect.retry);
      else if (effect.do === 'await') void this.#await(part, effect);
      else if (effect.do === 'follow') void this.#follow(part, effect.error);
      else if (effect.do === 'look') void this.#checkNewMap(part, effect);
      else this.options.events.partFailed(part, effect.error, effect.isFinal);
    }
    if (!this.#over) this.#sendKills();
  }

  /** Adopts a cast that a `Call` has already sent as the first attempt of the part. */
  inherit(part: Part, { node, counter, at, release }: SentCast): PartAttempt {
    this.#hasCast = true;
    const repeatable = isRepeatable(this.#spec, part.spec, this.#incarnation.members.jobs);
    part.plan.begin(false, false, repeatable); // It asks for that cast alone.
    const attempt = new Attempt(this.#common, { part, node, ordinal: 0 }, at);
    attempt.release = release;
    attempt.counter = counter;
    part.add(attempt);
    return attempt;
  }

  /** Starts the chosen attempt. If its session was lost meanwhile, the attempt fails instead. */
  start(part: Part): void {
    const attempt = part.attemptOf(part.plan.chosen);
    if (attempt === undefined) return;
    // A function already has its value.
    if (attempt.state !== 'ready') return this.#changed(part, attempt);
    if (!attempt.node.holds(attempt.counter)) {
      this.#kill(attempt);
      return this.#attemptFailed(part, attempt, this.#incarnation.unreachable(attempt.node.name, this.#spec.job));
    }
    part.attempt = attempt;
    const reservation = (part.reservation ??= new Reservation(this.#incarnation.windows));
    attempt.keeps = part.resumable;
    attempt.start(this.#limited(reservation.window()), (needed) => {
      const wider = reservation.wider(needed);
      return wider && this.#limited(wider);
    });
  }

  /** Limits a window to the rows that the whole request needs. */
  #limited(window: Window): Window {
    const { limit, skip = 0 } = this.#spec;
    return { ...window, rows: Math.max(1, Math.min(window.rows, limit + skip)) };
  }

  /** Ends the attempts of a part that is no longer needed. */
  drop(part: Part): void {
    this.finish(part);
    this.perform(part, part.plan.end());
  }

  /** The chosen attempt is complete, and all its rows were taken. */
  complete(part: Part, attempt: PartAttempt): void {
    this.#record?.ended(attempt, 'answered');
    this.finish(part);
    this.perform(part, part.plan.complete(attempt.ordinal));
  }

  /** Ends the job of a started attempt to free its executor. The rows that have arrived are still read. */
  stop(attempt: PartAttempt): void {
    this.options.request.stats.cancelled += 1;
    attempt.state = 'complete';
    attempt.wasStopped = true;
    this.#toKill.push(attempt);
    this.#sendKills();
  }

  /** Asks again for a part whose attempt had to give way to others, or was recalled for the node `instead`. */
  postpone(part: Part, attempt: PartAttempt, instead?: string): void {
    this.#record?.ended(attempt, 'cancelled');
    part.remove(attempt);
    if (part.attempt === attempt) part.attempt = undefined;
    this.perform(part, part.plan.postponed(attempt.ordinal, instead));
  }

  /** All rows that arrived before the failure were read. */
  failed(part: Part, attempt: PartAttempt, error: ClusterError): void {
    attempt.discard();
    this.#attemptFailed(part, attempt, error);
  }

  /** The message that `detail` names did not arrive in time. */
  timedOut(part: Part, attempt: PartAttempt, detail: 'message' | 'ready', text: string): void {
    const { job } = this.#spec;
    this.#record?.ended(attempt, 'timeout');
    tellOverdue('timeout', [attempt]);
    this.#kill(attempt);
    const { ref, node, trace } = attempt.origin;
    const error = new ClusterError('timeout', text, { job, node, shard: part.spec.shard, ref, trace, detail });
    this.#attemptFailed(part, attempt, error);
  }

  /** The request timed out. Only rows that have arrived still count. */
  expire(part: Part, error: ClusterError): void {
    tellOverdue('deadline', part.attempts);
    for (const attempt of part.attempts) {
      if (attempt.state === 'over') continue; // Ended with the one before.
      this.options.request.stats.cancelled += 1;
      if (attempt.state === 'ready') attempt.node.session.cancel(attempt.counter);
      else this.#toKill.push(attempt);
      attempt.down(error);
    }
    // No other replica is asked. Rows that have arrived are read before the part ends.
    if (!part.over && part.attempts.every(({ state }) => state !== 'failed')) {
      this.drop(part);
      this.options.events.partFailed(part, error, true);
    }
    this.#sendKills();
  }

  /** The job is a generator where a function was expected, or the reverse. */
  refuse(isStream: boolean): void {
    const what = isStream ? 'a generator: it is streamed, not called' : 'a function: it is called, not streamed';
    const byKey =
      this.#spec.inlineUpTo === undefined
        ? ''
        : ' The option result is for functions; yield references of ctx.store.put.';
    this.options.request.fail('bad_options', `The job "${this.#spec.job}" is ${what}.${byKey}`);
  }

  /** Waits until nothing of the attempt can still run. */
  async #awaitDeath(part: Part, ordinal: number): Promise<void> {
    const { failed } = part;
    if (failed !== undefined)
      await failed.node.session.whenSurelyDead(failed.counter, this.#incarnation.constants.killGrace);
    if (!this.#over) this.perform(part, part.plan.buried(ordinal));
  }

  async #follow(part: Part, error: ClusterError): Promise<void> {
    let failure = error;
    const node = await part.spec.follow?.(error).catch((cause: unknown) => {
      if (cause instanceof ClusterError) failure = cause;
      return undefined;
    });
    if (!this.#over) this.perform(part, part.plan.followed(node, failure));
  }

  async #checkNewMap(part: Part, { error, ordinal }: Extract<PlanEffect, { do: 'look' }>): Promise<void> {
    const { maps, shard } = part.spec;
    part.hedge?.cancel();
    if (maps?.map === undefined || maps.map === part.map) await maps?.refresh();
    const map = maps?.map === part.map ? undefined : maps?.map;
    part.map = map ?? part.map;
    const nodes = map?.shards.find(({ id }) => id === shard)?.nodes ?? [];
    if (!this.#over && !part.over) this.perform(part, part.plan.looked(nodes, error, ordinal));
  }

  /** Waits for a lost replica to return. It gets the same time in every phase of a request. */
  async #await(part: Part, { nodes, error, again }: Extract<PlanEffect, { do: 'await' }>): Promise<void> {
    part.hedge?.cancel();
    const { clock, constants } = this.#incarnation;
    if (again) part.waitsUntil = clock.now() + constants.connect;
    await this.#incarnation.whenReachable([nodes], Math.max(0, part.waitsUntil - clock.now()));
    if (this.#over || part.over) return;
    const up = nodes.filter((node) => this.#incarnation.hasUp([node]));
    this.perform(part, part.plan.reached(up, error));
  }

  #backOff(part: Part, retry: number): void {
    part.hedge?.cancel();
    const { clock, entropy } = this.#incarnation;
    part.hedge = clock.after(backoff(retry, entropy), () => this.perform(part, part.plan.rested()));
  }

  /** Queues a cast. Casts of one tick share a message per node, as far as they fit. */
  #want(part: Part, { ordinal, node }: { readonly ordinal: number; readonly node: string }): void {
    if (ordinal > 0) {
      this.options.request.stats.replaced += 1;
      for (const escort of part.escorts) escort.renew();
    }
    if (!this.#pendingCasts.want(new PendingCast(part, ordinal, node))) return;
    void settled.then(() => this.#flush());
  }

  #flush(): void {
    const failed = (error: unknown): void => this.options.request.failWith(asClusterError(error, this.#spec.job));
    try {
      this.#pendingCasts.flush()?.catch(failed);
    } catch (error) {
      failed(error);
    }
  }

  #castAt(name: string, casts: readonly PendingCast[]): void {
    if (this.#over) return;
    const writes = this.#incarnation.members.jobs.writes(this.#spec.job);
    if (writes && casts.some(({ part }) => this.#missesReplica(part)))
      return this.options.request.fail(
        'bad_options',
        `"${this.#spec.job}" writes, and would not reach every replica of its shard; call it with quorum and a key or shard, without copies.`,
        { detail: 'replicas' },
      );
    const node = this.#incarnation.node(name);
    const { job, pin } = this.#spec;
    const isUp = node !== undefined && this.#takes(node);
    if (!isUp || pin?.admits(node) === false) {
      for (const { part, ordinal } of casts) {
        const error =
          isUp && pin ? pin.refusal(job, [node]) : this.#incarnation.unreachable(name, job, part.spec.nodes);
        this.#record?.notAsked(this.#asked(part, name), error.code);
        this.perform(part, part.plan.notCast(ordinal, error));
      }
      return;
    }
    const now = this.#incarnation.clock.now();
    const carrier = this.#carrier;
    if (carrier !== undefined) for (const { part } of casts) part.span ??= this.#spans?.begin(part) ?? spanIn(carrier);
    const tracedOf = (some: typeof parts) =>
      carrier &&
      castTraced(
        carrier,
        some.map(({ handler }) => handler.part.span ?? ''),
      );
    const parts = casts.map(({ part, ordinal }) => ({
      shard: writes ? this.#valueOfWrite(part) : this.#valueOf(part),
      handler: new Attempt(this.#common, { part, node, ordinal }, now),
    }));
    const { args, inlineUpTo, isNested, ofQueue, ofMap, priority } = this.#spec;
    const { deadline } = this.options;
    const spec = {
      job: this.castAs,
      args,
      inlineUpTo,
      isNested,
      ofQueue,
      ofMap,
      overShards: hasSeveralShards(this.#spec),
      trace: this.#trace,
      traced: tracedOf(parts),
      release: node.release && (pin ?? this.#record) ? { name: node.release, isPinned: pin !== undefined } : undefined,
      priority,
      deadline,
    };
    const room = roomForParts(spec, node.session.channel?.largest, this.#incarnation.constants.message);
    for (let at = 0; at < parts.length;) {
      const some = parts.slice(at, (at += fitting(parts, room, partBytes, at)));
      const counters = node.session.cast(carrier ? { ...spec, traced: tracedOf(some) } : spec, some);
      this.#hasCast = true;
      some.forEach(({ handler }, i) => this.#sent(handler, name, counters[i] ?? 0));
      this.#spec.onCast?.(node, counters);
    }
    // Only another attempt needs them again.
    if (!this.#over && maySpill(this.#spec)) spill.offer(this.#spec);
  }

  /** Whether a write would miss a replica of its shard. Only the parts of a quorum have a map and do not follow it. */
  #missesReplica({ spec: { map, maps, shard } }: Part): boolean {
    const replicas = (maps?.map ?? map)?.shards.find(({ id }) => id === shard)?.nodes.length ?? 0;
    return replicas > (maps === undefined ? this.#spec.parts.length : 1);
  }

  /** The write of a quorum names its replicas, so that each can refuse it if the stored map has others. */
  #valueOfWrite(part: Part): Uint8Array {
    const [{ map, maps, value }, { parts }, { codec }] = [part.spec, this.#spec, this.#incarnation];
    if (map === undefined || maps !== undefined || parts.length === 1) return this.#valueOf(part);
    return codec.pack(
      replicatedPart(
        codec.unpack(value) as object,
        parts.flatMap(({ nodes }) => nodes),
      ),
    );
  }

  #waitsForConnection(error: ClusterError): boolean {
    return lacksConnection(error) && (this.#connectionWaits += 1) <= maxConnectionWaits * this.#spec.parts.length;
  }

  /**
   * Whether a refused write waits for its shard's move. A quorum cannot, since another replica may have its write
   * already. A child cannot, since the move may wait for its parent.
   */
  #waitsForMove({ spec: { maps } }: Part, { detail }: ClusterError): boolean {
    if (detail !== shardMoving || maps === undefined || this.#spec.isChild || this.#spec.retry?.unavailable === 0)
      return false;
    void maps.refresh();
    const [now, { deadline }] = [this.#incarnation.clock.now(), this.options];
    return now < (this.#waitsUntil ??= deadline === Infinity ? now + maxMoveWait : deadline);
  }

  #sent(attempt: PartAttempt, node: string, counter: number): void {
    attempt.counter = counter;
    this.#record?.asked(attempt, this.#asked(attempt.part, node, counter));
    if (this.#spec.isOrder !== true) this.#incarnation.metrics.asked(this.#spec.job, this.#reasonFor(attempt));
    attempt.part.add(attempt);
    this.#spans?.sent(attempt);
    const { failures } = attempt.part;
    const { session } = attempt.node;
    if (failures !== undefined)
      session.send({ type: 'recast', counter, number: failures.count + 1, first: failures.first });
  }

  #reasonFor({ part, ordinal }: PartAttempt): CopyReason {
    if (this.#spec.race) return 'race';
    if (ordinal === 0) return 'first';
    return part.attempts.length > 0 ? 'hedge' : 'replacement';
  }

  #asked({ rank, attempts }: Part, node: string, counter?: number): AskedAttempt {
    const ref = counter === undefined ? undefined : this.#incarnation.ref(counter);
    return { part: rank, node, ref, race: this.#spec.race, beside: attempts.length > 0 };
  }

  /** The job's description of its part, with the row to resume after, if any. */
  #valueOf(part: Part): Uint8Array {
    const { readingCodec: codec } = this.#incarnation;
    const { mark, spec } = part;
    const place = mark === undefined ? positionOf(spec, this.#spec.startAfter, codec) : { after: rowAt(mark, codec) };
    return place === undefined ? spec.value : valueAfter(spec, place.after, this.#incarnation.codec);
  }

  #commonOf({ incarnation, request, events }: AttemptsOptions): AttemptOptions<Part> {
    const { codec, constants, clock, windows } = incarnation;
    const { job, onProgress, onLog, httpErrors, callers, context, pin } = request.spec;
    const trace = this.#trace;
    return {
      job,
      codec,
      constants,
      batches: windows.batches,
      memory: windows,
      onReturn: request.spec.onReturn,
      httpErrors,
      context,
      pin,
      leadsToNested: leadsToNested(request.spec),
      streams: () => request.streams(),
      areAllUp: () => incarnation.nodes.every(({ state }) => state === 'up' || state === 'resting'),
      clock,
      ref: (counter) => incarnation.ref(counter),
      trace: (counter, { span }) => trace && traceOf(trace, counter, span),
      events: {
        ready: (attempt) => this.#ready(attempt.part, attempt),
        changed: (attempt) => this.#changed(attempt.part, attempt),
        ranDry: (attempt) => this.#record?.ranDry(attempt),
        outlasts: (attempt, error) => events.outlasts(attempt.part, attempt, error),
        failed: (attempt, error) => this.#attemptFailed(attempt.part, attempt, error),
        progress: (attempt, value) =>
          callBack(request, () => onProgress?.(value, attempt.part.spec.shard, noticeSource(attempt))),
        log: (attempt, value) => {
          if (context !== undefined) callers?.logged(attempt.origin.ref, context);
          const warning = warningIn(value);
          if (warning !== undefined) return request.spec.onWarning?.(warning, request.spec);
          callBack(request, () => onLog?.(value, attempt.part.spec.shard, noticeSource(attempt)));
        },
      },
    };
  }

  #ready(part: Part, attempt: PartAttempt): void {
    const isStream = attempt.state === 'ready';
    if (this.#spec.stream !== undefined && this.#spec.stream !== isStream) return this.refuse(isStream);
    attempt.node.circuit.worked();
    this.#record?.ready(attempt);
    if (part.plan.chosen === undefined) this.#spans?.answered(attempt);
    this.#recordAnswer(attempt, isStream);
    this.perform(part, part.plan.ready(attempt.ordinal));
  }

  #takes({ state, takesJobs }: ClusterNode): boolean {
    return takesJobs || (state === 'draining' && (this.#spec.isOrder ?? this.#spec.parts[0]?.joins) === true);
  }

  /** The attempt has answered. */
  #recordAnswer({ castAt, heard: now, node }: PartAttempt, isStream: boolean): void {
    if (this.#spec.isOrder === true) return;
    this.#incarnation.speeds.answered(node.name, this.#spec.job, now - castAt, now);
    if (!isStream) this.#spec.times?.add(now - castAt);
  }

  /** Another attempt was faster. */
  #recordSlower({ castAt, node }: PartAttempt): void {
    const now = this.#incarnation.clock.now();
    this.#incarnation.speeds.cancelled(node.name, this.#spec.job, now - castAt, now);
    this.#spec.times?.add(now - castAt);
  }

  #changed(part: Part, attempt: PartAttempt): void {
    if (attempt.received > 0) this.#connectionWaits = 0;
    this.#record?.arrived(attempt, attempt.hasRows);
    if (part.plan.chosen === attempt.ordinal) this.options.events.changed(part, attempt);
  }

  #attemptFailed(part: Part, attempt: PartAttempt, error: ClusterError): void {
    if (!part.attempts.includes(attempt)) return;
    const { hasStreamed } = this.options.request;
    if (error.code === 'maintenance' && error.detail === 'recalled')
      return this.postpone(part, attempt, this.#incarnation.rebalancer.take(part.spec));
    if (
      !hasStreamed &&
      (this.options.events.mayWait(attempt, error) ||
        this.#waitsForMove(part, error) ||
        this.#waitsForConnection(error))
    )
      return this.postpone(part, attempt);
    part.failed = attempt;
    const { count = 0, first = attempt.counter } = part.failures ?? {};
    if (verdictOf(error) === 'failed') part.failures = { count: count + 1, first };
    part.remove(attempt);
    if (error.detail === shardMoved || error.detail === shardMoving) void part.spec.maps?.refresh();
    else if (error.detail !== 'release') attempt.node.circuit.failed(error.code, this.#incarnation.clock.now());
    this.#record?.ended(attempt, error.code);
    if (!givesRows(error)) this.#spans?.failed(attempt, error);
    this.options.events.lost(part, attempt);
    // The next attempt gets its own time.
    if (this.#spec.hedge !== undefined) part.hedge?.cancel();
    this.perform(part, part.plan.failed(attempt.ordinal, error, hasStreamed));
  }

  #cancel(part: Part, ordinal: number): void {
    const attempt = part.attemptOf(ordinal);
    if (attempt === undefined) return;
    part.remove(attempt);
    if (attempt.state === 'complete' || attempt.state === 'failed') {
      this.#record?.ended(attempt, attempt.failure?.code ?? 'answered');
      attempt.discard(); // Rows that nobody has read.
    }
    if (attempt.state === 'over') return;
    // Only an attempt that left no later than the faster one counts as slow.
    const faster = part.attemptOf(part.plan.chosen);
    if (faster !== undefined && attempt.castAt <= faster.castAt) this.#recordSlower(attempt);
    this.#kill(attempt);
  }

  /** Does not wait for the end: if the session is lost meanwhile, the job ends with it. */
  #kill(attempt: PartAttempt): void {
    this.options.request.stats.cancelled += 1;
    this.#record?.ended(attempt, 'cancelled');
    const waits = attempt.state === 'ready';
    attempt.discard();
    if (waits) attempt.node.session.cancel(attempt.counter);
    else this.#toKill.push(attempt);
  }

  #sendKills(): void {
    if (this.#toKill.length === 0) return;
    for (const [node, counters] of countersByNode(this.#toKill.splice(0)))
      void node.session.kill(counters, this.#incarnation.constants.killGrace, false);
  }

  #arm(part: Part): void {
    part.hedge?.cancel();
    const { clock, constants } = this.#incarnation;
    const { hedge } = this.#spec;
    if (hedge?.after === Infinity) return;
    const init = chance(clock, 'hedge-at-once', 0.1) ? 0 : constants.hedgeInit;
    this.#armFor(part, hedge === undefined ? init : Math.max(1, hedge.after));
  }

  #armFor(part: Part, wait: number): void {
    const { hedge } = this.#spec;
    part.hedge = this.#incarnation.clock.after(wait, () => {
      if (part.plan.chosen !== undefined) return;
      if (hedge === undefined || hedge.spend()) this.perform(part, part.plan.late());
      // Other requests have spent the budget. Most of them answer soon, and a part that is still slow then needs it more. The wait doubles,
      // because checking at the first rate would take all the time if every part is slow.
      else this.#armFor(part, 2 * wait);
    });
  }
}

/** The timeout of the request, or that of a checkpoint, whose engine cancels with this reason. */
function isTimeUp({ code, cause }: ClusterError): boolean {
  return code === 'deadline' || (code === 'cancelled' && cause instanceof ClusterError && cause.code === 'deadline');
}

/**
 * Tells nodes that these attempts have timed out. Otherwise they would count the kills that follow as cancellations.
 */
function tellOverdue(code: 'deadline' | 'timeout', attempts: readonly PartAttempt[]): void {
  const held = attempts.filter(({ node, counter }) => node.holds(counter));
  for (const [node, counters] of countersByNode(held)) node.session.send({ type: 'overdue', code, counters });
}

function countersByNode(attempts: readonly PartAttempt[]): Map<ClusterNode, number[]> {
  const byNode = new Map<ClusterNode, number[]>();
  for (const { node, counter } of attempts) {
    const counters = byNode.get(node);
    if (counters === undefined) byNode.set(node, [counter]);
    else counters.push(counter);
  }
  return byNode;
}

/** The job that sent a notice, with the range of its part if parts may overlap. */
function noticeSource({ origin, part }: PartAttempt): NoticeSource {
  const { range } = part.spec;
  return range === undefined ? origin : { ...origin, range };
}

/** Runs a callback of the caller. If it throws, only its own request ends. */
export function callBack(request: AttemptsOwner, callback: () => void): void {
  try {
    callback();
  } catch (cause) {
    request.fail('cancelled', 'A callback of the caller has thrown.', { cause });
  }
}
