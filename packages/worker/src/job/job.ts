// The public function `job()`, which declares a job with options, and the types of its options, input and result.

import type { ObjectRef } from '@muster/store';
import type { Isolation } from '../contract/executor.ts';
import type { JobContext } from './context.ts';
import type { JobLimits } from '../contract/limits.ts';
import type { StandardSchema } from './standard-schema.ts';

/** Marks what `job()` returns. A registered symbol, so that two copies of this package understand each other. */
export const jobMark: unique symbol = Symbol.for('muster.job');

/**
 * A job with options. `Input` is what callers pass; a schema may turn it into something else for `run`. `Result` is what `run` returns: a promise
 * of a value, or an async generator of rows. `Args` and `Context` are what `run` takes.
 */
export interface Job<Input = unknown, Result = unknown, Args = never, Context = JobContext> {
  readonly [jobMark]: true;
  /** For inference only: never there at run time. */
  readonly '~types'?: { readonly input: Input; readonly result: Result };
  readonly args: StandardSchema | RefArgs | undefined;
  readonly isolation: Isolation | undefined;
  readonly lane: string | undefined;
  readonly limits: JobLimits | undefined;
  readonly idempotent: boolean | undefined;
  readonly resumable: boolean | undefined;
  readonly ranged: boolean | undefined;
  readonly writes?: boolean | 'commutative' | undefined;
  readonly stream: boolean | undefined;
  /** The job's own function, for unit tests. It checks no schema, and fetches no references. */
  readonly run: (args: Args, ctx: Context) => Result;
}

/** How a job receives references in its arguments: the references, lazy values, or the values. */
export type RefArgs = 'refs' | 'lazy' | 'values';

interface JobRunOptions {
  /**
   * Which jobs share a process. `exclusive`, the default for functions, has one to itself. `shared` shares it with other jobs. By default,
   * a generator shares only with the parts of its request, as long as the node has room.
   * `inline` runs in the node's own process if the node allows it: only for tiny, trusted jobs, since nothing can kill them.
   */
  readonly isolation?: Isolation;
  /** The queue in which the job waits. `muster-worker --lane images=4` runs four of a lane at a time. Default `default`. */
  readonly lane?: string;
  /**
   * The resources that one run may use. A job that exceeds a limit is killed and fails with `limit`. Default: none.
   * @example
   * limits: { memory: 512 * 2 ** 20, wall: 60_000 }
   */
  readonly limits?: JobLimits;
  /** The job may run more than once for one request, so Muster repeats it after a crash or the loss of its node. Default: false. */
  readonly idempotent?: boolean;
  /**
   * The generator yields the same order on every replica, and continues after the row `ctx.startAfter`. So another replica can resume if its node
   * is lost, and callers can continue later from a bookmark. Default: false.
   */
  readonly resumable?: boolean;
  /** The job answers only for the keys in `ctx.shard.range`, which may be a part of the node's shard. Default: false. */
  readonly ranged?: boolean;
  /**
   * The job changes its shard. A move waits for such jobs before it copies the shard, and until it has switched, new ones wait.
   * A shard with several replicas takes only `'commutative'` jobs, through `quorum` or `map` with a key. Each replica runs them on its own,
   * so they must give the same result in any order and at any time. A call without a shard is refused while any shard of its node moves. Default: no.
   */
  readonly writes?: boolean | 'commutative';
  /**
   * Whether the job yields rows. Set it to `true` if `run` is not an `async function*` but returns an async generator, such as after a
   * decorator or an older compiler. Default: inferred from the function.
   */
  readonly stream?: boolean;
}

/** Options of `job` with checked arguments. */
export interface CheckedJobOptions<Input, Args, Result, Context = JobContext> extends JobRunOptions {
  /** Any Standard Schema (Zod, Valibot, ArkType, …). Arguments that do not fit end the call with `invalid_args` before the job runs. */
  readonly args: StandardSchema<Input, Args>;
  readonly run: (args: Args, ctx: Context) => Result;
}

/** Options of `job`. */
export interface JobOptions<Args, Result, Context = JobContext> extends JobRunOptions {
  /** The job gets references in its arguments as they are. */
  readonly args?: 'refs' | undefined;
  readonly run: (args: Args, ctx: Context) => Result;
}

/** Options of `job` for jobs that expect plain values, and whose callers may pass references instead. */
export interface JobOfValues<Args, Result, Context = JobContext> extends JobRunOptions {
  /** `values` fetches them before the job runs, `lazy` when the job first uses one. */
  readonly args: 'lazy' | 'values';
  readonly run: (args: Args, ctx: Context) => Result;
}

/** Each argument, or a reference to it. */
export type OrRefs<Args> = { [K in keyof Args]: Args[K] | ObjectRef<Args[K]> };

/**
 * Adds options to a job. Export the result from your jobs module; plain async functions and async generators are jobs too.
 * @example
 * export const resize = job({
 *   args: z.object({ image: z.string(), width: z.number() }),
 *   lane: 'images',
 *   async run({ image, width }, ctx) {
 *     return { image, width, on: ctx.node };
 *   },
 * });
 */
export function job<Input, Args, Result, Context extends JobContext = JobContext>(
  options: CheckedJobOptions<Input, Args, Result, Context>,
): Job<Input, Result, Args, Context>;
export function job<Args, Result, Context extends JobContext = JobContext>(
  options: JobOptions<Args, Result, Context>,
): Job<Args, Result, Args, Context>;
export function job<Args, Result, Context extends JobContext = JobContext>(
  options: JobOfValues<Args, Result, Context>,
): Job<OrRefs<Args>, Result, Args, Context>;
// `ReturnType<typeof job>` takes the last of these, and every job must fit that type.
export function job<Args, Result>(options: JobOfValues<Args, Result>): Job<OrRefs<Args>, Result>;
export function job<Args, Result>(
  options: CheckedJobOptions<unknown, Args, Result> | JobOptions<Args, Result> | JobOfValues<Args, Result>,
): Job<unknown, Result> {
  const { args, isolation, lane, limits, idempotent, resumable, ranged, writes, stream, run, ...rest } = options;
  // Unknown options stay in the object. The node that loads the module rejects them, and can name the job.
  return Object.freeze({
    ...rest,
    [jobMark]: true as const,
    args,
    isolation,
    lane,
    limits,
    idempotent,
    resumable,
    ranged,
    writes,
    stream,
    run,
  });
}

/** The arguments that a caller passes to a job, whether bare or made by `job()`. */
export type InputOf<J> = J extends { readonly '~types'?: { readonly input: infer Input; readonly result: unknown } }
  ? Input
  : J extends (args: infer Args, ctx: never) => unknown
    ? Args
    : never;

type Returned<J> = J extends { readonly '~types'?: { readonly input: unknown; readonly result: infer Result } }
  ? Result
  : J extends (args: never, ctx: never) => infer Result
    ? Result
    : never;

/** A row of a streaming job; `never` for a function. */
export type RowOf<J> = Returned<J> extends AsyncGenerator<infer Row, unknown, unknown> ? Row : never;

/** The final value: a function's result, or a generator's return value. */
export type ResultOf<J> =
  Returned<J> extends AsyncGenerator<unknown, infer Last, unknown> ? Last : Awaited<Returned<J>>;
