import type { ErrorContext, Trace } from '@muster/base';
import { badOptions, ClusterError, isObject } from '@muster/base';
import { shardMoved } from '@muster/rexi';
import { checkRequest } from '../contract/check-options.ts';
import type { AllOptions, BroadcastOptions, ByKey, QuorumOptions, RequestOptions } from '../contract/options.ts';
import { inlineUpToOf } from '../contract/options.ts';
import type { BroadcastResult, MissingPart, PartOutcome, PartReply, QuorumResult } from '../contract/results.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import type { PartSpec } from '../placement/placement.ts';
import { areLasting, ScatterError } from '../request/exit-error.ts';
import type { ReplyFormat, RequestSpec } from '../request/request-spec.ts';
import type { Request } from '../request/request.ts';
import { startRequest } from '../request/request.ts';
import { QuorumError } from './quorum-error.ts';
import type { QuorumState } from './quorum.ts';
import { addOutcome, quorumOf, resultOf } from './quorum.ts';

// Implements `quorum`, `all` and `broadcast`, which get one reply from each of several parts. Each of them folds the
// outcomes of one request.

/** Returns the value on which enough replicas agree. */
export async function quorum<Value>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: QuorumOptions<Value>,
): Promise<QuorumResult<Value>> {
  checkRequest('quorum', job, options);
  return askReplicas(coordinator, job, args, options);
}

/** A quorum whose options were checked. */
export async function askReplicas<Value>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: QuorumOptions<Value>,
): Promise<QuorumResult<Value>> {
  const { placement } = coordinator;
  const parts = placement.replicas(options, options.copies);
  const { read = Math.floor(parts.length / 2) + 1, partial = false, trace } = options;
  // Without any node, the request says why there is none.
  if (parts.length > 0 && read > parts.length) throw tooFewReplicas(job, read, parts);
  const digest = digestOf(job, options.digest);
  const request = requestOutcomes<Value>(coordinator, job, args, options, { parts, settles: partial });
  const { jobs } = coordinator.current().members;
  let state: QuorumState<Value> = quorumOf(parts.length, read);
  let decided: ReturnType<typeof addOutcome>[1];
  const writes = (): boolean => jobs.writes(job);
  // With `partial`, waits for every reply. So does a write, which would otherwise be cancelled at the slowest replica.
  const isOver = (): boolean => !writes() && (decided === 'agreed' || (decided === 'impossible' && !partial));
  const outcomes: PartOutcome<Value>[] = [];
  /** The values that the caller gets, in the result or in the error. */
  let given: readonly unknown[] = [];
  try {
    for (let batch = await request.pull(); batch !== undefined; batch = await request.pull()) {
      outcomes.push(...batch);
      for (const outcome of batch) if (!isOver()) [state, decided] = addOutcome(state, outcome, digest);
      if (isOver()) break;
    }
    request.end();
    if (writes() && state.missing.some(({ error }) => error.detail === shardMoved)) {
      if (coordinator.placement === placement) await coordinator.follower.refresh();
      const ranNowhere = outcomes.every(({ error }) => error?.detail === shardMoved || error?.code === 'unreachable');
      if (ranNowhere && coordinator.placement !== placement) return await askReplicas(coordinator, job, args, options);
    }
    if (writes() && !partial && options.read === undefined) {
      if (state.missing.length > 0) throw new ScatterError(job, state.missing, trace);
      if (state.groups.length > 1) [state, decided] = [{ ...state, read: parts.length }, 'impossible'];
    }
    const result = resultOf(state);
    const { onDiffering } = options;
    if (result !== undefined && result.differing.length > 0)
      callBack(() => onDiffering?.(result.differing, result), { job, trace });
    if (result !== undefined && (decided === 'agreed' || partial)) {
      given = [result.value, ...valuesOf(result.differing)];
      return result;
    }
    const error = new QuorumError(job, state, trace);
    given = valuesOf(error.replies);
    throw error;
  } finally {
    request.end();
    coordinator.unread.release(valuesOf(outcomes).filter((value) => !given.includes(value)));
  }
}

/** Returns one outcome per part, in the order of the parts. */
export async function all<Value>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: AllOptions,
  settles: boolean = options.partial === true,
): Promise<PartOutcome<Value>[]> {
  checkRequest('all', job, options);
  const { partial = false, limit = Infinity, trace } = options;
  const parts = coordinator.placement.of(options);
  const request = requestOutcomes<Value>(coordinator, job, args, options, { parts, limit, settles });
  const outcomes: PartOutcome<Value>[] = [];
  try {
    for (let batch = await request.pull(); batch !== undefined; batch = await request.pull()) {
      outcomes.push(...batch);
      const { missing } = request;
      if (!partial && missing.length > 0) throw new ScatterError(job, missing, trace);
    }
    assertAnswered(job, outcomes, trace);
  } catch (error) {
    coordinator.unread.release(valuesOf(outcomes));
    throw error;
  } finally {
    request.end();
  }
  const order = new Map(parts.map(({ shard }, i) => [shard, i]));
  return outcomes.sort((a, b) => (order.get(a.shard) ?? 0) - (order.get(b.shard) ?? 0));
}

/** Asks every node and waits for all of them, even if some fail. */
export async function broadcast<Value>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: BroadcastOptions,
): Promise<BroadcastResult<Value>> {
  checkRequest('broadcast', job, options);
  const { partial = false, ...rest } = options;
  const outcomes = await all<Value>(coordinator, job, args, { ...rest, over: 'nodes', partial: true }, partial);
  const { replies, missing } = separate(outcomes);
  if (partial || missing.length === 0) return { nodes: outcomes.length, replied: replies.length, replies, missing };
  coordinator.unread.release(valuesOf(replies));
  throw new ScatterError(job, missing, options.trace);
}

function requestOutcomes<Value>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: RequestOptions & Partial<ByKey>,
  { parts, limit = Infinity, settles }: Pick<RequestSpec<unknown>, 'parts' | 'settles'> & { readonly limit?: number },
): Request<PartOutcome<Value>> {
  const replyFormat: ReplyFormat<PartOutcome<Value>> = {
    reply: (value, shard, node) => ({ shard, node, value: value as Value }),
    missing: (missing) => missing,
  };
  const inlineUpTo = inlineUpToOf(options.result);
  const overrides = { parts, inlineUpTo, stream: false, single: false, limit, replyFormat, partial: true, settles };
  return startRequest(coordinator, job, args, options, overrides);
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
      throw badOptions(`digest must name a field of every answer, but an answer has no "${digest}".`, {
        job,
      });
    return (value as Partial<Value> | null | undefined)?.[digest];
  };
}

function tooFewReplicas(job: string, read: number, parts: readonly PartSpec[]): ClusterError {
  const text = `read must not exceed the number of replicas (${parts.length}); got ${read}.`;
  return badOptions(text, { job, shard: parts[0]?.shard });
}

function callBack(call: () => void, context: ErrorContext): void {
  try {
    call();
  } catch (cause) {
    throw new ClusterError('cancelled', 'A callback of the caller threw.', { ...context, cause });
  }
}

function valuesOf(outcomes: readonly PartOutcome<unknown>[]): unknown[] {
  return separate(outcomes).replies.map(({ value }) => value);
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
