import type { ErrorContext, Trace } from '@muster/rexi';
import { ClusterError, isObject } from '@muster/rexi';
import { checkAll, checkBroadcast, checkHedged, checkQuorum } from '../contract/check-options.ts';
import type {
  AllOptions,
  BroadcastOptions,
  CallOptions,
  HedgedOptions,
  QuorumOptions,
  RequestOptions,
} from '../contract/options.ts';
import type { BroadcastResult, MissingPart, PartOutcome, PartReply, QuorumResult } from '../contract/results.ts';
import type { JobTimes } from '../limits/hedging.ts';
import { Hedging } from '../limits/hedging.ts';
import type { PartSpec, Placement } from '../placement/placement.ts';
import { areLasting, ScatterError } from '../request/exit-error.ts';
import type { ReplyFormat, RequestSpec } from '../request/request-spec.ts';
import type { Request } from '../request/request.ts';
import { QuorumError } from './quorum-error.ts';
import type { QuorumState } from './quorum.ts';
import { addOutcome, quorumOf, resultOf } from './quorum.ts';

/** Overrides for one kind of request. */
export type RequestOverrides<T> = Pick<RequestSpec<T>, 'parts' | 'single' | 'limit'> &
  Partial<Omit<RequestSpec<T>, 'job' | 'args' | 'isChild' | 'onCast' | keyof RequestOptions>>;

/** The target of a request, if its options do not name it. */
export type RequestTarget = Pick<RequestSpec<unknown>, 'parts' | 'after' | 'isOrder'>;

export interface OperationsOptions {
  readonly parts: () => Placement;
  readonly request: <T>(job: string, args: unknown, options: RequestOptions, rest: RequestOverrides<T>) => Request<T>;
  /** Runs a request for the value of one part. */
  readonly call: (
    job: string,
    args: unknown,
    options: RequestOptions,
    rest: RequestOverrides<unknown>,
  ) => Promise<unknown>;
}

/** Default share of second attempts. */
const defaultShare = 0.05;

/** Operations that ask functions at one or several replicas. Each one folds the outcomes of one request. */
export class Operations {
  readonly #options: OperationsOptions;
  readonly #hedging: Hedging = new Hedging();

  constructor(options: OperationsOptions) {
    this.#options = options;
  }

  times(job: string): JobTimes {
    return this.#hedging.of(job);
  }

  /** Returns one value. If the first replica is slow, a second one is asked as well. */
  hedged(job: string, args: unknown, options: HedgedOptions, inlineUpTo: number | undefined): Promise<unknown> {
    checkHedged(job, options);
    const times = this.#hedging.of(job);
    times.earn(options.share ?? defaultShare);
    const hedge = { after: options.after ?? times.p95 ?? Infinity, spend: () => times.spend() };
    return this.value(job, args, options, { inlineUpTo, hedge });
  }

  /** Returns one value of one part. @throws ClusterError at once if the request cannot be made */
  value(
    job: string,
    args: unknown,
    options: CallOptions,
    {
      parts,
      after,
      isOrder,
      inlineUpTo,
      hedge,
    }: Pick<RequestSpec<unknown>, 'inlineUpTo' | 'hedge'> & Partial<RequestTarget>,
  ): Promise<unknown> {
    return this.#options.call(job, args, options, {
      parts: parts ?? [this.#options.parts().single(options)],
      after,
      isOrder,
      inlineUpTo,
      hedge,
      stream: false,
      single: true,
      limit: 1,
      times: this.#hedging.of(job),
    });
  }

  async quorum<Value>(job: string, args: unknown, options: QuorumOptions<Value>): Promise<QuorumResult<Value>> {
    checkQuorum(job, options);
    const parts = this.#options.parts().replicas(options, options.copies);
    const { read = Math.floor(parts.length / 2) + 1, partial = false, trace } = options;
    // Without any node, the request says why there is none.
    if (parts.length > 0 && read > parts.length) throw tooFewReplicas(job, read, parts);
    const digest = digestOf(job, options.digest);
    const request = this.#outcomes<Value>(job, args, options, { parts, settles: partial });
    let state: QuorumState<Value> = quorumOf(parts.length, read);
    let decided: ReturnType<typeof addOutcome>[1];
    // With `partial`, waits for every reply.
    const isOver = (): boolean => decided === 'agreed' || (decided === 'impossible' && !partial);
    try {
      for (let batch = await request.pull(); batch !== undefined; batch = await request.pull()) {
        for (const outcome of batch) if (!isOver()) [state, decided] = addOutcome(state, outcome, digest);
        if (isOver()) break;
      }
    } finally {
      request.end();
    }
    const result = resultOf(state);
    const { onDiffering } = options;
    if (result !== undefined && result.differing.length > 0)
      callBack(() => onDiffering?.(result.differing, result), { job, trace });
    if (result !== undefined && (decided === 'agreed' || partial)) return result;
    throw new QuorumError(job, state, trace);
  }

  /** Returns one outcome per part, in the order of the parts. */
  async all<Value>(
    job: string,
    args: unknown,
    options: AllOptions,
    settles: boolean = options.partial === true,
  ): Promise<PartOutcome<Value>[]> {
    checkAll(job, options);
    const { partial = false, limit = Infinity, trace } = options;
    const parts = this.#options.parts().of(options);
    const request = this.#outcomes<Value>(job, args, options, { parts, limit, settles });
    const outcomes: PartOutcome<Value>[] = [];
    try {
      for (let batch = await request.pull(); batch !== undefined; batch = await request.pull()) {
        outcomes.push(...batch);
        const { missing } = request;
        if (!partial && missing.length > 0) throw new ScatterError(job, missing, trace);
      }
      assertAnswered(job, outcomes, trace);
    } finally {
      request.end();
    }
    const order = new Map(parts.map(({ shard }, i) => [shard, i]));
    return outcomes.sort((a, b) => (order.get(a.shard) ?? 0) - (order.get(b.shard) ?? 0));
  }

  /** Asks every node and waits for all of them, even if some fail. */
  async broadcast<Value>(job: string, args: unknown, options: BroadcastOptions): Promise<BroadcastResult<Value>> {
    checkBroadcast(job, options);
    const { partial = false, ...rest } = options;
    const outcomes = await this.all<Value>(job, args, { ...rest, over: 'nodes', partial: true }, partial);
    const { replies, missing } = separate(outcomes);
    if (!partial && missing.length > 0) throw new ScatterError(job, missing, options.trace);
    return { nodes: outcomes.length, replied: replies.length, replies, missing };
  }

  #outcomes<Value>(
    job: string,
    args: unknown,
    options: RequestOptions,
    { parts, limit = Infinity, settles }: Pick<RequestSpec<unknown>, 'parts' | 'settles'> & { readonly limit?: number },
  ): Request<PartOutcome<Value>> {
    const replyFormat: ReplyFormat<PartOutcome<Value>> = {
      reply: (value, shard, node) => ({ shard, node, value: value as Value }),
      missing: (missing) => missing,
    };
    return this.#options.request(job, args, options, {
      parts,
      stream: false,
      single: false,
      limit,
      replyFormat,
      partial: true,
      settles,
    });
  }
}

/** @throws ScatterError if all outcomes are errors that a retry cannot fix, because that is not a partial answer. */
function assertAnswered(job: string, outcomes: readonly PartOutcome<unknown>[], trace: Trace | undefined): void {
  const { replies, missing } = separate(outcomes);
  if (replies.length === 0 && areLasting(missing)) throw new ScatterError(job, missing, trace);
}

/** Returns a function that extracts what must be equal in two answers. */
function digestOf<Value>(job: string, digest: QuorumOptions<Value>['digest']): (value: Value) => unknown {
  if (typeof digest === 'function') return digest;
  if (digest === undefined) return (value) => value;
  return (value) => {
    // Empty answers may be equal. Without this check, objects that lack the field would all be equal.
    if (isObject(value) && !(digest in value))
      throw new ClusterError(
        'bad_options',
        `digest must name a field of every answer, but an answer has no "${digest}".`,
        {
          job,
        },
      );
    return (value as Partial<Value> | null | undefined)?.[digest];
  };
}

function tooFewReplicas(job: string, read: number, parts: readonly PartSpec[]): ClusterError {
  const text = `read must not exceed the number of replicas (${parts.length}); got ${read}.`;
  return new ClusterError('bad_options', text, { job, shard: parts[0]?.shard });
}

function callBack(call: () => void, context: ErrorContext): void {
  try {
    call();
  } catch (cause) {
    throw new ClusterError('cancelled', 'A callback of the caller threw.', { ...context, cause });
  }
}

/** Separates replies from missing parts. */
function separate<Value>(outcomes: readonly PartOutcome<Value>[]): {
  readonly replies: PartReply<Value>[];
  readonly missing: MissingPart[];
} {
  const replies: PartReply<Value>[] = [];
  const missing: MissingPart[] = [];
  for (const outcome of outcomes) {
    if (outcome.error === undefined) replies.push(outcome);
    else missing.push(outcome);
  }
  return { replies, missing };
}
