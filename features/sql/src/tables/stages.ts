// The body of the job that `declareTables` returns: passes each request to its stage, and turns errors into replies.
// Only processes that run it load this file and what it imports.
import { badOptions, ClusterError, isObject } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import type { Declaration } from './declaration.ts';
import { describeStage, storageOf } from './describe-stage.ts';
import { lastStage } from './last-stage.ts';
import { failed, type LastRequest, type Reply, type Request, Stale } from './messages.ts';
import { runTasks } from './part-stage.ts';
import { answerForGroup } from './shard-stage.ts';

export async function* runStage(
  declaration: Declaration,
  request: Request,
  ctx: JobContext,
): AsyncGenerator<Reply, void> {
  // The lost node had already sent the last reply.
  if ((ctx.startAfter as { isLast?: boolean } | undefined)?.isLast) return;
  const stage = isObject(request) ? request.stage : undefined;
  try {
    if (stage === undefined) throw badOptions('This job answers statements; send one with query of muster/sql.');
    if (request.stage === 'last') yield* answerCaller(declaration, request, ctx);
    else if (request.stage === 'parts') yield* runTasks(declaration, request, ctx);
    else if ('storageOf' in request) yield await storageOf(declaration, request.storageOf, ctx);
    else yield* answerForGroup(declaration, request, ctx);
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (error instanceof Stale && stage !== 'last') return yield { is: 'stale', knowsLists: true, isLast: true };
    // Another replica may have what this one lacks.
    const isFinal =
      stage === 'last' ||
      stage === 'parts' ||
      (error instanceof ClusterError && /^(bad_options|limit)$/.test(error.code));
    if (!isFinal) throw error;
    yield { ...failed(error), isLast: true };
  }
}

function answerCaller(declaration: Declaration, request: LastRequest, ctx: JobContext): AsyncGenerator<Reply, void> {
  const { purpose } = request;
  if (purpose?.is === 'describe') return describeStage(declaration, request, purpose.only, ctx);
  const { texts, values } = purpose ?? request;
  return lastStage(declaration, { ...request, texts, values }, ctx);
}
