// Turns a caller's options into the `RequestSpec` from which a request runs.
import type { Carrier, Trace } from '@muster/base';
import { CallerContext, ClusterError, hasTracer } from '@muster/base';
import { Attachments, isOwnName, maxCounter, withAttachments, withConversion } from '@muster/rexi';
import type { ByteStream, Selection } from '@muster/rexi';
import { TransferPin, pinOf, forOneJob, handOver, repack, takeBack } from '@muster/store';
import type { NoticeSource, RequestOptions, RetryPolicy } from '../contract/options.ts';
import type { Bookmark, MissingPart } from '../contract/results.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import { noNodes } from '../hub/when-up.ts';
import type { JobTimes } from '../limits/hedging.ts';
import type { PartSpec } from '../placement/placement.ts';
import { staysInOrder } from '../session/casts.ts';
import type { ClusterNode } from '../session/node.ts';
import { ReleasePin } from '../session/release-pin.ts';
import type { RowOrder } from './row-order.ts';
import { activeParent, remoteParent, type TraceParent } from './trace-parent.ts';

/** Builds what the caller gets per part, instead of bare rows: values and missing parts. */
export interface ReplyFormat<T> {
  reply(value: unknown, shard: number | string | undefined, node: string): T;
  missing(part: MissingPart): T;
}

/** Holds the rows of parts until they are complete. Until then, a part can start over. */
export interface PartBuffer<T> {
  /** Takes rows of the part. Returns rows that have to be delivered now for lack of room. The part cannot start over after that. */
  hold(part: object, rows: readonly unknown[]): readonly T[];
  /** The part is complete: returns the rows to deliver. */
  complete(part: object): readonly T[];
  /** The attempt was lost: drops its rows. */
  forget(part: object): void;
}

/** When a second replica is asked for a slow part. */
export interface Hedge {
  /** Milliseconds without an answer; Infinity: never. */
  readonly after: number;
  /** Returns whether another attempt is allowed, and counts it. */
  readonly spend: () => boolean;
}

export interface RequestSpec<T> {
  readonly job: string;
  readonly args: Uint8Array;
  /** One for the arguments and for each part that have owned or borrowed objects. Absent: none has. */
  readonly escorts?: readonly TransferPin[] | undefined;
  /** The byte streams in the arguments, by their numbers. Absent: they have none. */
  readonly streams?: readonly ByteStream[] | undefined;
  /** A packed value of more bytes than this stays at its node. Absent: every value travels. */
  readonly inlineUpTo?: number | undefined;
  /** Aborting it ends the request. */
  readonly signal?: AbortSignal | undefined;
  /** The caller's trace. */
  readonly trace?: Trace | undefined;
  /** Absent: no tracer has to do with it. */
  readonly parent?: TraceParent | undefined;
  /** See `ConnectOptions`. */
  readonly httpErrors?: boolean | undefined;
  /** The caller's async context, and where to note it. Absent: the service has no logger. */
  readonly context?: CallerContext | undefined;
  readonly callers?: Coordinator['callers'];
  readonly priority: number;
  /** True: rows of a generator. False: one value per part. Absent: the nodes decide by what the job is. */
  readonly stream?: boolean | undefined;
  readonly parts: readonly PartSpec[];
  /** The order of the rows, in which each part must yield them. Absent: rows are delivered as they arrive, round robin over the parts. */
  readonly merge?: RowOrder<T> | undefined;
  /** Ends after so many rows. */
  readonly limit: number;
  /** The request starts after this promise, and fails if that rejects. */
  readonly after?: Promise<unknown> | undefined;
  /**
   * The request controls an actor (ends it, or waits for its end) and does no work. So it may go to a draining node, needs no slot among
   * the running requests, and its duration says nothing about the node's speed.
   */
  readonly isOrder?: boolean | undefined;
  /** If the job turns out to give rows, another request replaces this one, which then is neither counted nor explained. */
  readonly isFirstTry?: boolean | undefined;
  /** Nobody in this process waits for it, so it does not keep the process alive. */
  readonly isBackground?: boolean | undefined;
  /** It is a message with an idempotency key. */
  readonly isKeyed?: boolean | undefined;
  /** It combines the groups that the job has left on the nodes, and does not run the job itself. */
  readonly isReducer?: boolean | undefined;
  /** A job makes the request. It needs no slot among the running requests, because they may wait for it. */
  readonly isChild?: boolean | undefined;
  /** A job that may keep its process waits for it, perhaps through actors. So no node may hold it back. */
  readonly isNested?: boolean | undefined;
  /** The job that makes the request is a queued one, or descends from one. */
  readonly ofQueue?: boolean | undefined;
  /** See `Cast`. */
  readonly ofMap?: number | undefined;
  /** Called with the counters of its jobs whenever some were cast. */
  readonly onCast?: ((node: ClusterNode, counters: readonly number[]) => void) | undefined;
  /** Gets what a generator has returned. The bytes are valid only during the call. */
  readonly onReturn?: ((packed: Uint8Array) => void) | undefined;
  /** Milliseconds for everything; Infinity: none. */
  readonly timeout: number;
  /** Milliseconds that an awaited part may be silent; Infinity: no limit. */
  readonly messageTimeout: number;
  readonly race: boolean;
  /** For functions only. Streams use the constant `hedgeInit`. */
  readonly hedge?: Hedge | undefined;
  /** Never runs two attempts of a part at once. */
  readonly exclusive?: boolean | undefined;
  readonly retry?: RetryPolicy | undefined;
  readonly pin?: ReleasePin | undefined;
  /** Rows to skip at the beginning. */
  readonly skip?: number | undefined;
  /** Where the parts resume. */
  readonly startAfter?: Bookmark | undefined;
  /** Records how long each attempt took. */
  readonly times?: JobTimes | undefined;
  /** Absent: bare rows. With `partial`, missing parts are delivered too. */
  readonly replyFormat?: ReplyFormat<T> | undefined;
  /** Absent: rows are delivered as they arrive. Cannot be combined with `merge` and `replyFormat`. */
  readonly partBuffer?: PartBuffer<T> | undefined;
  /** Missing parts are reported instead of thrown. */
  readonly partial: boolean;
  /** At the timeout, the rows so far are the answer and the rest is missing. Otherwise the request fails. Default: `partial`. */
  readonly settles?: boolean | undefined;
  /** Whether errors describe one call, or a scatter with its parts. */
  readonly single: boolean;
  /** Receives the plan of the request when it is over. Absent: no plan is recorded. */
  readonly explain?: ((plan: RequestPlan) => void) | undefined;
  readonly onProgress?: ((value: unknown, part: number | string | undefined, from: NoticeSource) => void) | undefined;
  readonly onLog?: ((line: unknown, part: number | string | undefined, from: NoticeSource) => void) | undefined;
  /** The filter and order of a request for groups. They decide which warnings of the jobs apply. */
  readonly selection?: Selection | undefined;
  /** Receives the log lines that are warnings, in place of `onLog`. */
  readonly onWarning?: Coordinator['warnOfJob'] | undefined;
}

/** The statistics of a request so far. */
export interface GatherStats {
  readonly parts: number;
  /** Rows that the caller got, and rows that had arrived. */
  delivered: number;
  received: number;
  /** Attempts beyond the first one of each part. */
  replaced: number;
  /** Streams that were ended before they had sent all. */
  cancelled: number;
}

/**
 * Packed arguments of a request that a job made. They are forwarded unchanged, and their type marks the request as one
 * of a job.
 */
export class ChildArgs {
  readonly packed: Uint8Array;
  readonly ofQueue: boolean;
  readonly onCast: RequestSpec<never>['onCast'];
  readonly carrier: Carrier | undefined;
  /** The async context of the request for which its parent runs. */
  context: CallerContext | undefined;
  pin: ReleasePin | undefined;
  streams: readonly ByteStream[] = [];
  isNested = false;

  constructor(packed: Uint8Array, ofQueue: boolean, onCast: ChildArgs['onCast'], carrier?: Carrier) {
    this.carrier = carrier;
    this.packed = packed;
    this.ofQueue = ofQueue;
    this.onCast = onCast;
  }
}

/** The settings that an operation chooses, as opposed to its caller. */
export type RequestOverrides<T> = Pick<RequestSpec<T>, 'parts' | 'single' | 'limit'> & {
  readonly [
    Name in Exclude<
      keyof RequestSpec<T>,
      | 'job'
      | 'args'
      | 'escorts'
      | 'streams'
      | 'isChild'
      | 'isNested'
      | 'ofQueue'
      | 'onCast'
      | 'parent'
      | 'pin'
      | keyof RequestOptions
    >
  ]?: RequestSpec<T>[Name] | undefined;
};

/** The target of a request, if its options do not name it. */
export type RequestTarget = Pick<RequestSpec<unknown>, 'parts' | 'after' | 'isOrder' | 'isBackground' | 'ofMap'>;

/** Makes every field required, so that `specOf` cannot forget one. */
type Complete<T> = { readonly [Name in keyof Required<T>]: T[Name] };

/**
 * Packs the arguments and applies the defaults. Listing the fields takes a fraction of the time of copying them.
 * @throws ClusterError if the request cannot be made. The caller then holds its owned and borrowed objects again.
 */
export function specOf<T>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: RequestOptions & Pick<RequestSpec<T>, 'pin'>,
  overrides: RequestOverrides<T>,
): Complete<RequestSpec<T>> {
  let packed: Uint8Array | undefined;
  try {
    const { signal, trace, retry, exclusive = false, priority = 128, messageTimeout = Infinity } = options;
    const { onProgress, onLog, explain } = callbacksOf(options);
    const hasStream = overrides.stream !== false || (!overrides.single && overrides.replyFormat === undefined);
    if (explain === true && !hasStream) throw explainNeedsStream(job);
    const incarnation = coordinator.current();
    if (incarnation.nodes.length === 0) throw noNodes(coordinator.discovery);
    if (signal?.aborted === true) {
      const ref = overrides.single ? incarnation.ref(maxCounter) : undefined; // No job has it.
      throw new ClusterError('cancelled', 'The caller cancelled.', { job, trace, ref, cause: signal.reason });
    }
    const isChild = args instanceof ChildArgs;
    // A job passes on what is left of its own time. Orders, such as monitors and links, last as long as their actors.
    const defaultTimeout = isChild || overrides.isOrder === true ? undefined : coordinator.options.timeout;
    const codec = coordinator.codec.large();
    packed = isChild ? args.packed : codec.packPlain(args);
    const attachments = packed === undefined ? new Attachments('streams') : undefined;
    packed ??= handOver(() =>
      withConversion(true, () => withAttachments(attachments, () => codec.packSnapshot(codec.snapshot(args, 'args')))),
    );
    const streams = isChild ? args.streams : attachments?.streams;
    if (streams?.length && (!overrides.single || overrides.hedge !== undefined)) throw streamForMany(job);
    const escorts = escortsOf(job, packed, overrides.parts);
    const { jobs, up } = incarnation.members;
    const isNamed = 'node' in options && options.node !== undefined;
    // After a crash, an idempotent job goes to the other nodes. If there are none, its own node runs it once more.
    const repeatsCrash = (isNamed || up <= 1) && jobs.declares(job, 'idempotent') && !jobs.writes(job);
    const isHeld = escorts !== undefined && pinOf(packed) !== undefined;
    const isOwn = overrides.isOrder === true || ((hasTracer() || coordinator.callers !== undefined) && isOwnName(job));
    const parent = isOwn ? undefined : isChild ? remoteParent(trace, args.carrier) : activeParent(trace);
    const pin = (isChild ? args.pin : options.pin) ?? (options.release ? new ReleasePin(options.release) : undefined);
    const spec = {
      job,
      args: packed,
      escorts,
      streams: streams?.length ? streams : undefined,
      isChild,
      isNested: isChild && args.isNested,
      ofQueue: isChild && args.ofQueue,
      onCast: isChild ? args.onCast : undefined,
      onProgress,
      onLog,
      onWarning: coordinator.warnOfJob,
      explain: coordinator.explainer(explain),
      signal,
      trace:
        parent?.carrier === undefined || trace?.traceparent !== undefined ? trace : withSpan(trace, parent.carrier),
      parent,
      httpErrors: coordinator.options.httpErrors,
      context: isChild ? args.context : isOwn ? undefined : coordinator.callers && new CallerContext(),
      callers: coordinator.callers,
      retry: repeatsCrash ? { executor_lost: 1, ...retry } : retry,
      exclusive: exclusive || isHeld,
      priority,
      timeout: options.timeout ?? defaultTimeout ?? Infinity,
      messageTimeout,
      race: overrides.race === true && !isHeld,
      partial: overrides.partial ?? false,
      pin,
      parts: pin === undefined ? overrides.parts : coordinator.placement.onAllReleases(overrides.parts),
      stream: overrides.stream,
      single: overrides.single,
      limit: overrides.limit,
      skip: overrides.skip,
      onReturn: overrides.onReturn,
      startAfter: overrides.startAfter,
      after: overrides.after,
      isOrder: overrides.isOrder,
      isFirstTry: overrides.isFirstTry,
      isBackground: overrides.isBackground,
      isKeyed: overrides.isKeyed,
      isReducer: overrides.isReducer,
      ofMap: overrides.ofMap,
      inlineUpTo: overrides.inlineUpTo,
      merge: overrides.merge,
      replyFormat: overrides.replyFormat,
      partBuffer: overrides.partBuffer,
      selection: overrides.selection,
      settles: overrides.settles,
      hedge: overrides.hedge,
      times: overrides.times,
    };
    const reading = attachments?.isUnread === true ? readBlobs(spec, attachments) : undefined;
    const turn = staysInOrder(spec) && !isChild && !isOwn ? coordinator.sendOrder.after(reading) : reading;
    if (turn !== undefined) spec.after = Promise.all([turn, overrides.after]);
    // The request may end before it waits for this.
    if (turn !== undefined) spec.after?.catch(() => undefined);
    return spec;
  } catch (error) {
    for (const { value } of overrides.parts) takeBack(value);
    if (packed !== undefined) takeBack(packed);
    throw error;
  }
}

async function readBlobs(spec: { args: Uint8Array }, attachments: Attachments): Promise<void> {
  const filled = await attachments.fill(spec.args);
  spec.args = repack(spec.args, () => filled);
}

function streamForMany(job: string): ClusterError {
  const text = 'args has a stream, which only one job can read, but this request may run several. Pass a Blob instead.';
  return new ClusterError('not_serializable', text, { job, detail: 'args' });
}

/** Whether only this request has its packed arguments, and its node may spill them too. Escorts are found by the bytes' identity. */
export function maySpill<T>(spec: RequestSpec<T>): boolean {
  const { single, isChild, isFirstTry, escorts } = spec;
  return single && isChild !== true && isFirstTry !== true && escorts === undefined && !staysInOrder(spec);
}

function withSpan(trace: Trace | undefined, { traceparent, tracestate }: Carrier): Trace {
  return { ...trace, traceparent, ...(tracestate && { tracestate }) };
}

/** @throws ClusterError `bad_options` if an owned or borrowed object would reach several jobs */
function escortsOf(job: string, args: Uint8Array, parts: readonly PartSpec[]): TransferPin[] | undefined {
  const ofArgs = pinOf(args);
  if (ofArgs !== undefined && parts.length > 1) throw forOneJob(job, `the arguments go to ${parts.length} jobs`);
  let escorts = ofArgs && [ofArgs];
  for (const { value } of parts) {
    const escort = pinOf(value);
    if (escort !== undefined) (escorts ??= []).push(escort);
  }
  if (escorts !== undefined) TransferPin.assertSingle(escorts, job);
  return escorts;
}

type Callbacks = Pick<RequestOptions, 'onProgress' | 'onLog' | 'explain'>;

/** The caller's own functions, which run in the context in which the request is made. */
function callbacksOf({ onProgress, onLog, explain }: Callbacks): Callbacks {
  if (onProgress === undefined && onLog === undefined && explain === undefined) return {};
  const context = new CallerContext();
  return {
    ...(onProgress && { onProgress: context.bind(onProgress) }),
    ...(onLog && { onLog: context.bind(onLog) }),
    ...(explain && { explain: explain === true ? explain : context.bind(explain) }),
  };
}

export function explainNeedsStream(job: string): ClusterError {
  const text = 'explain is a function that takes the plan, where a request has no stream to keep it.';
  return new ClusterError('bad_options', text, { job });
}

export function hasSeveralShards({ parts }: { readonly parts: readonly { readonly shard: unknown }[] }): boolean {
  return parts.some(({ shard }) => shard !== parts[0]?.shard);
}
