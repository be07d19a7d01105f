// Helpers for the jobs module of the queue workload: they declare its queue, and make jobs note their start and end.
import { queue, type QueueDeclaration } from '@muster/queue';
import type { JobContext } from '@muster/worker/jobs';
import { note, type Where, type Who } from './notes.ts';

export type Run = (args: never, ctx: JobContext) => unknown;

/** The lease of the queue, in ms: the jobs of a lost node come back in the course of a run. */
export const lease = 4_000;
export const where: Where = process.env['MUSTER_EXECUTOR'] ?? process.pid;

export function whoIs({ queued }: JobContext): Who {
  return { id: queued?.id ?? '', fence: queued?.fence ?? 0, key: queued?.key };
}

/** Wraps a job so that its attempts in the queue `name` note their start and their end. */
export function recorded(job: Run | { readonly run: Run } | undefined, name: string): unknown {
  if (job === undefined) throw new Error('The module does not export the job that --job names.');
  if (typeof job !== 'function') return { ...job, run: recorded(job.run, name) };
  const begin = (ctx: JobContext): ((how: 'return' | 'leave') => void) => {
    if (ctx.queued?.queue !== name) return () => undefined;
    note({ do: 'begin', ...whoIs(ctx), where });
    return (how) => note({ do: how, ...whoIs(ctx), where });
  };
  if (job.constructor.name === 'AsyncGeneratorFunction')
    return async function* (args: never, ctx: JobContext) {
      const end = begin(ctx);
      let how: 'return' | 'leave' = 'leave';
      try {
        yield* job(args, ctx) as AsyncGenerator;
        how = 'return';
      } finally {
        end(how);
      }
    };
  return async (args: never, ctx: JobContext) => {
    const end = begin(ctx);
    let how: 'return' | 'leave' = 'leave';
    try {
      const result = await job(args, ctx);
      how = 'return';
      return result;
    } finally {
      end(how);
    }
  };
}

/** What planted bugs change. */
interface Options {
  readonly handlers: Readonly<Record<string, (state: object, message: object, ctx: object) => unknown>>;
}

/**
 * Declares the queue. It keeps all finished jobs, so that the audit misses none. `bug` plants a bug: the queue forgets
 * its log, or takes jobs back before they are dead.
 */
export function queueOf(bug?: 'forgetful' | 'hasty'): QueueDeclaration {
  const all = { count: Infinity };
  const real = queue({
    lease,
    perNode: 32,
    perKey: { concurrency: 1 },
    crashes: 100,
    backoff: { first: 10, max: 100 },
    keep: { completed: all, failed: all },
  });
  if (bug === undefined) return real;
  const { options } = real as { readonly options: Options };
  const { handlers } = options;
  const hasty: Options['handlers'] = {
    ...handlers,
    async 'work-off'(state, message, ctx) {
      const answer = (await handlers['work-off']?.(state, { ...message, dying: 0 }, ctx)) as { lease?: number };
      return { ...answer, lease: answer.lease && 10 * answer.lease };
    },
  };
  // A snapshot just before the crash would leave nothing to forget.
  const forgetful = { apply: () => undefined, snapshotMs: 3_600_000 };
  const planted = { ...options, ...(bug === 'hasty' ? { handlers: hasty } : forgetful) };
  return { ...real, options: planted } as QueueDeclaration;
}
