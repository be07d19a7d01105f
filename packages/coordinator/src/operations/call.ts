// Runs one job and returns its value: `call` and `hedged`. The class `Call` is the fast path for a plain call.
import type { CallerContext, ClusterError, ErrorCode, ErrorContext, Timer } from '@muster/base';
import { onAbort } from '@muster/base';
import type { Exit, Rows } from '@muster/rexi';
import { largeMemory, spill } from '@muster/rexi';
import { checkRequest } from '../contract/check-options.ts';
import type { ActorCallOptions, CallOptions, HedgedOptions } from '../contract/options.ts';
import { inlineUpToOf } from '../contract/options.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import type { Incarnation, OpenRequest } from '../hub/incarnation.ts';
import { defaultShare } from '../limits/hedging.ts';
import type { Hedge, RequestSpec, RequestTarget } from '../request/request-spec.ts';
import { maySpill, specOf } from '../request/request-spec.ts';
import type { CallProgress } from '../request/request.ts';
import { Request } from '../request/request.ts';
import type { CastHandler, FreeCast } from '../session/casts.ts';
import type { JobStreams } from '../session/job-streams.ts';
import { leadsToNested, maxArgs, staysInOrder } from '../session/casts.ts';

// A call from top to bottom:
//
//   call          checks the options and places the call
//   callAt        packs the arguments
//   Call.begin    takes a place among the running requests
//   Call.#cast    casts the job in the node's session
//   Call.value    gets the reply from the session, and resolves
//
// If anything else happens, the call hands over to a `Request` (request/request.ts), whose result becomes the caller's.
// So timeouts, cancellation, lost nodes, replicas and plans have one implementation.
// Its `inherited` is the attempt that continues this call's cast, and gets what the session reports from then on.
// The `Coordinator` lives as long as the cluster's handle. Its `Incarnation` owns the sessions, and is replaced when nodes have fenced it.

/** Runs a job and returns its value. @throws ClusterError at once if the call cannot be made */
export function call(coordinator: Coordinator, job: string, args: unknown, options: CallOptions): Promise<unknown> {
  checkRequest('call', job, options);
  const part = coordinator.placement.single(options);
  return callAt(coordinator, job, args, options, { parts: [part] });
}

/** A call that asks a second replica if the first one is slow. */
export function hedged(coordinator: Coordinator, job: string, args: unknown, options: HedgedOptions): Promise<unknown> {
  checkRequest('hedged', job, options);
  const times = coordinator.hedging.of(job);
  times.earn(options.share ?? defaultShare);
  const hedge = { after: options.after ?? times.p95 ?? Infinity, spend: () => times.spend() };
  return callAt(coordinator, job, args, options, { parts: [coordinator.placement.single(options)], hedge });
}

/** A call whose options were checked and whose target is known. */
export function callAt(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: ActorCallOptions,
  { parts, after, isOrder, isBackground, ofMap, hedge }: RequestTarget & { readonly hedge?: Hedge },
): Promise<unknown> {
  const inlineUpTo = inlineUpToOf(options.result);
  const times = coordinator.hedging.of(job);
  const overrides = {
    parts,
    after,
    isOrder,
    isKeyed: options.idempotencyKey !== undefined,
    isBackground,
    ofMap,
    hedge,
    inlineUpTo,
    times,
    stream: false,
    single: true,
    limit: 1,
  };
  const spec = specOf<unknown>(coordinator, job, args, options, overrides);
  const incarnation = coordinator.current();
  if (!isPlain(spec) || !incarnation.hasRoomFor(spec)) return valueOf(new Request(incarnation, spec));
  return new Promise((resolve) => new Call(incarnation, spec, resolve).begin());
}

type CallState = CallProgress | { readonly is: 'handed-over'; readonly request: Request<unknown> };

const admitted: CallState = { is: 'admitted' };
const ready: CallState = { is: 'ready' };
const settled = Promise.resolve();
const none: readonly never[] = [];
const ignore = (): void => undefined;

/**
 * Sends one cast to a node that is up, and resolves with its value.
 *
 * With a `Request` for each call, the coordinator takes 50 % more processor time, and the whole call about 20 % more
 * (`npm run bench -- call --only 64-in-flight`).
 */
class Call implements OpenRequest, CastHandler {
  readonly spec: RequestSpec<unknown>;
  readonly #incarnation: Incarnation;
  #resolve: (value: unknown) => void;
  readonly #began: number;
  /** See `largeMemory`. A request that takes over releases them instead. */
  readonly #ownsLargeArgs: boolean;
  #state: CallState = admitted;
  #timer: Timer | undefined;
  #unlisten: (() => void) | undefined;

  constructor(incarnation: Incarnation, spec: RequestSpec<unknown>, resolve: (value: unknown) => void) {
    this.spec = spec;
    this.#incarnation = incarnation;
    this.#resolve = resolve;
    this.#began = incarnation.clock.now();
    this.#ownsLargeArgs = spec.args.length > maxArgs && spec.isChild !== true;
  }

  /** The incarnation must have capacity for it. */
  begin(): void {
    const { job, parts, timeout, signal } = this.spec;
    const incarnation = this.#incarnation;
    void incarnation.admit(this);
    const { jobs } = incarnation.members;
    const isReady = incarnation.areUp(parts) && jobs.isStream(job) === false && !jobs.writes(job);
    // If `admit` has refused the call, that has handed it over.
    if (!isReady || this.#state.is === 'handed-over') return void this.#handOver();
    this.#state = ready;
    if (timeout !== Infinity) this.#timer = incarnation.clock.after(timeout, () => this.#handOver().expire());
    // A request that finds its signal aborted ends at once.
    if (signal !== undefined) this.#unlisten = onAbort(signal, () => this.#handOver());
    // As in any request, the caller's code ends first. It may be running inside an event of the node.
    void settled.then(() => this.#cast());
  }

  #cast(): void {
    if (this.#state.is !== 'ready') return;
    const { job, args, inlineUpTo, isNested, ofQueue, ofMap, priority, timeout, parts, onCast } = this.spec;
    const { guardian, clock, metrics } = this.#incarnation;
    const [part] = parts;
    const node = this.#incarnation.node(part?.nodes[0] ?? '');
    // No job is cast before the guardian knows of it, or it could outlive a killed service.
    if (part === undefined || node?.takesJobs !== true || !guardian.has(1)) return void this.#handOver();
    const deadline = this.#began + timeout;
    const cast = { job, args, inlineUpTo, isNested, ofQueue, ofMap, trace: undefined, priority, deadline };
    const at = clock.now();
    try {
      const [counter = 0] = node.session.cast(cast, [{ shard: part.value, handler: this }]);
      if (this.#state.is === 'ready') this.#state = { is: 'sent', node, counter, at, release: node.release };
      onCast?.(node, [counter]);
      metrics.asked(job, 'first');
      // Only another attempt needs them again.
      if (this.#state.is === 'sent' && this.#ownsLargeArgs && maySpill(this.spec)) spill.offer(this.spec);
    } catch {
      this.#handOver(); // Nothing has left. The request meets the same error, and reports it.
    }
  }

  /** The node has replied. After that, neither the session nor the incarnation knows this call. */
  value(bytes: Uint8Array): void {
    const state = this.#state;
    if (state.is !== 'sent') return this.#handOver().inherited?.value(bytes);
    const { codec, clock, members, speeds, metrics } = this.#incarnation;
    try {
      this.#resolve(codec.large().unpack(bytes));
    } catch {
      return this.#handOver().inherited?.value(bytes); // The request meets the same error, and ends the session for it.
    }
    // This call may be an old object by now. It would keep a large result alive until the next full collection.
    this.#resolve = ignore;
    largeMemory.release(bytes);
    const { job, times } = this.spec;
    if (this.#ownsLargeArgs) spill.release(this.spec);
    const now = clock.now();
    state.node.circuit.worked();
    if (members.all.length > 1) speeds.answered(state.node.name, job, now - state.at, now);
    times?.add(now - state.at);
    metrics.over({ job, began: this.#began, rows: 1, missing: none, trace: undefined, error: undefined });
    this.#stopWatching();
    this.#incarnation.finish(this);
  }

  /** Returns the request that has taken over, now or earlier. */
  #handOver(): Request<unknown> {
    const progress = this.#state;
    if (progress.is === 'handed-over') return progress.request;
    this.#stopWatching();
    const request = new Request(this.#incarnation, this.spec, { call: this, began: this.#began, progress });
    this.#state = { is: 'handed-over', request };
    this.#resolve(valueOf(request));
    return request;
  }

  #stopWatching(): void {
    this.#timer?.cancel();
    this.#unlisten?.();
  }

  get context(): CallerContext | undefined {
    return this.spec.context;
  }

  get leadsToNested(): boolean {
    return leadsToNested(this.spec);
  }

  get free(): FreeCast | undefined {
    const { job, parts } = this.spec;
    return parts[0] && { job, part: parts[0] };
  }

  get hasBegun(): boolean {
    const state = this.#state;
    return state.is === 'handed-over' ? state.request.hasBegun : state.is !== 'admitted';
  }

  // Every other event, of the session or of the incarnation, hands over.

  streams(): JobStreams {
    return this.#handOver().streams();
  }

  init(): void {
    this.#handOver().inherited?.init?.();
  }

  runsOn(release: string | undefined): void {
    this.#handOver().inherited?.runsOn?.(release);
  }

  rows(message: Rows): void {
    this.#handOver().inherited?.rows?.(message);
  }

  progress(value: Uint8Array): void {
    this.#handOver().inherited?.progress?.(value);
  }

  log(value: Uint8Array): void {
    this.#handOver().inherited?.log?.(value);
  }

  last(rows: number, value: Uint8Array): void {
    this.#handOver().inherited?.last(rows, value);
  }

  exit(exit: Exit): void {
    this.#handOver().inherited?.exit(exit);
  }

  down(error: ClusterError): void {
    this.#handOver().inherited?.down(error);
  }

  moveTo(incarnation: Incarnation): void {
    this.#handOver().moveTo(incarnation);
  }

  currentPlan(): RequestPlan {
    return this.#handOver().currentPlan();
  }

  fail(code: ErrorCode, message: string, context?: ErrorContext): void {
    this.#handOver().fail(code, message, context);
  }
}

/** Whether the request needs nothing but one cast, as long as all goes well. */
function isPlain(spec: RequestSpec<unknown>): boolean {
  const { hedge, retry, trace, parent, explain, after, isOrder, escorts, streams, pin, messageTimeout } = spec;
  const hasExtras =
    (hedge ?? retry ?? trace ?? parent ?? explain ?? after ?? isOrder ?? escorts ?? streams ?? pin) !== undefined ||
    messageTimeout !== Infinity;
  return !hasExtras && !staysInOrder(spec);
}

/** A value with streams comes while the request goes on. A later failure reaches the caller through them. */
function valueOf(request: Request<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    if (request.spec.hedge === undefined) request.answerEarly = resolve;
    lastValueOf(request).then(resolve, reject);
  });
}

async function lastValueOf(request: Request<unknown>): Promise<unknown> {
  const values = await request.pull();
  request.end();
  return values?.[0];
}
