/** One attempt of a checkpoint, in the process that runs it. */
import { isObject, systemEntropy, type Entropy } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import type { Operation } from '../document/operations.ts';
import type { Draft } from '../document/owner.ts';
import type { Scope } from '../document/scope.ts';
import { Transaction } from '../document/transaction.ts';
import { EngineError } from '../errors.ts';
import type { JobLine, Level } from './lines.ts';
import type { WithActors } from './owner-client.ts';
import { OwnerClient } from './owner-client.ts';
import type { Attempt } from './spool.ts';
import { readSpool, Spool } from './spool.ts';

/** The context of a checkpoint: that of a job, and the document. */
export interface CheckpointContext extends Omit<JobContext, 'log' | 'progress' | 'part' | 'startAfter' | 'groupLevel'> {
  /** The document of the run. Changes become visible to others when the checkpoint completes, all or none. */
  readonly document: Transaction;
  /** Nothing of what the document gets will be kept. Change nothing outside of it either. */
  readonly isDryRun: boolean;
  /** Counted from 1. */
  readonly attempt: number;
  /** Writes a line to the log of the run. It is there even if the process is killed a moment later. */
  log(message: string, fields?: Readonly<Record<string, unknown>>, level?: Level): void;
  /** Reports the progress in percent, and a text about the current work. */
  progress(percent: number, text?: string): void;
}

/** Asks the job of a checkpoint for one attempt. */
export interface RunOrder {
  readonly do: 'run';
  readonly attempt: Attempt;
  readonly args: unknown;
  readonly scope: Scope;
  readonly isDryRun: boolean;
  /** The changes that earlier checkpoints of the same dry run have made. */
  readonly before: readonly Operation[];
  /** Nobody needs what the function returns. */
  readonly dropsValue?: boolean;
  readonly secrets?: Readonly<Record<string, string>>;
}

/** Asks the job of a checkpoint for the lines that an attempt has left on its node. */
export interface LinesOrder {
  readonly do: 'lines';
  readonly attempt: Attempt;
  readonly after: number;
  readonly isLast: boolean;
}

export interface Outcome {
  /** Its changes of the document. `undefined`: it failed. */
  readonly draft: Draft | undefined;
  readonly value: unknown;
  readonly error: FailureText | undefined;
  /** The hash of its code as parsed. */
  readonly parsed?: string;
  /** Its last lines. */
  readonly lines: readonly JobLine[];
}

/** An error as the log has it. */
export interface FailureText {
  readonly message: string;
  readonly code: string | undefined;
  readonly stack: string;
  readonly todo: string | undefined;
}

/** A report of a running checkpoint to the engine. */
export interface Notice {
  readonly percent?: number;
  readonly text?: string;
  /** Number of lines that it has written. */
  readonly lines?: number;
}

export function linesOf({ attempt, after, isLast }: LinesOrder, ctx: JobContext): unknown {
  return readSpool(ctx.dataDir, attempt, after, isLast);
}

export async function perform(
  run: (args: unknown, ctx: CheckpointContext) => unknown,
  { attempt, args, scope, isDryRun, before }: RunOrder,
  ctx: JobContext,
): Promise<Outcome> {
  const spool = new Spool(ctx.dataDir, attempt, (lines) => ctx.progress({ lines } satisfies Notice));
  const cluster: unknown = ctx.cluster; // `muster/jobs` gives it its methods
  const port = new OwnerClient(cluster as WithActors, attempt.run);
  const document = new Transaction({ port, newId: ids(systemEntropy), scope }, before);
  const { signal, ref, trace, node, shard, deadline, dataDir, store } = ctx;
  const context: CheckpointContext = {
    ...{ signal, ref, trace, node, shard, deadline, dataDir, store, document, isDryRun, attempt: attempt.attempt },
    get cluster() {
      return ctx.cluster;
    },
    log: (message, fields, level = 'info') => spool.write(level, message, fields),
    progress: (percent, text) => ctx.progress({ percent, ...(text !== undefined && { text }) } satisfies Notice),
    ping: () => ctx.ping(),
    local: (key, load, options) => ctx.local(key, load, options),
    dropLocal: (key) => ctx.dropLocal(key),
  };
  try {
    const value = await run(args, context);
    return { draft: document.draft(true), value, error: undefined, lines: spool.end() };
  } catch (error) {
    return { draft: undefined, value: undefined, error: textOf(error), lines: spool.end() };
  }
}

function ids(entropy: Entropy): () => string {
  const prefix = Buffer.from(entropy.bytes(9)).toString('base64url');
  let count = 0;
  return () => {
    count += 1;
    return prefix + count.toString(36);
  };
}

export function textOf(error: unknown): FailureText {
  if (error instanceof EngineError)
    return { message: error.text, code: error.code, stack: error.stack ?? '', todo: error.todo };
  const { message, code, stack, todo } = (isObject(error) ? error : {}) as Record<string, unknown>;
  return {
    message: typeof message === 'string' ? message : String(error),
    code: typeof code === 'string' ? code : undefined,
    stack: typeof stack === 'string' ? stack : '',
    todo: typeof todo === 'string' ? todo : undefined,
  };
}
