import type { JobContext, JobLimits } from '@muster/worker/jobs';
import { job } from '@muster/worker/jobs';
import type { CheckpointContext, LinesOrder, RunOrder } from './attempt.ts';
import { linesOf, perform, textOf } from './attempt.ts';
import { callerFile, codeHash, rememberSource } from './code.ts';

/** Options of `checkpoint`; the first three are those of `job`. */
export interface CheckpointSettings {
  readonly lane?: string;
  readonly limits?: JobLimits;
  /** Checks the arguments before anything runs: returns or throws what is wrong with them. */
  readonly check?: (args: never) => string | undefined | void;
}

/** A request of the engine to the job of a checkpoint. */
export type CheckpointOrder =
  /** Asks for the hash of its code, and checks these arguments. */
  { readonly do: 'describe'; readonly args: readonly unknown[] } | RunOrder | LinesOrder;

export interface Description {
  readonly code: string;
  readonly problems: readonly (string | undefined)[];
}

/** A checkpoint as its module exports it. */
export type CheckpointJob = ReturnType<typeof job<CheckpointOrder, Promise<unknown>>>;

/**
 * Makes a checkpoint of a function. Export it from your jobs module.
 * @example
 * export const migrate = checkpoint(async ({ to }, ctx) => {
 *   const database = await ctx.document.one('/database');
 *   ctx.log('migrating', { to });
 *   ctx.document.set(database, { version: to });
 * });
 */
export function checkpoint<Args>(
  run: (args: Args, ctx: CheckpointContext) => unknown,
  { lane, limits, check }: CheckpointSettings = {},
): CheckpointJob {
  const source = run.toString();
  const file = callerFile(checkpoint);
  rememberSource(file, source);
  return job<CheckpointOrder, Promise<unknown>>({
    isolation: 'exclusive',
    ...(lane !== undefined && { lane }),
    ...(limits !== undefined && { limits }),
    // oxlint-disable-next-line require-await -- a job is an async function
    async run(order: CheckpointOrder, ctx: JobContext): Promise<unknown> {
      if (order.do === 'describe') {
        const problems = order.args.map((args) => problemOf(check, args));
        return { code: codeHash(file, source), problems } satisfies Description;
      }
      if (order.do === 'lines') return linesOf(order, ctx);
      return perform(run as (args: unknown, ctx: CheckpointContext) => unknown, order, ctx);
    },
  });
}

function problemOf(check: CheckpointSettings['check'], args: unknown): string | undefined {
  try {
    return check?.(args as never) ?? undefined;
  } catch (error) {
    return textOf(error).message;
  }
}
