/**
 * Runs one attempt of a workflow's step inside its executor, and reports its progress, log lines and result.
 *
 * The interfaces are the messages between the engine and the step's job. `perform` builds the step's context, captures
 * its output in a file (the spool), runs its function, and waits for work that it did not await. `Notices` sends
 * progress and new lines to the engine meanwhile.
 */
import { shortened } from '@muster/base/text';
import { orUndefined, systemClock, systemEntropy, type Entropy, type Timer } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { types } from 'node:util';
import type { Draft } from '../document/owner.ts';
import { ReadSet, type PackedReadSet } from '../document/read-set.ts';
import type { Scope } from '../document/scope.ts';
import { Transaction } from '../document/transaction.ts';
import { EngineError } from '../errors.ts';
import type { FailureText } from './failure.ts';
import { shown, textOf } from './failure.ts';
import { awaitLateWork, lateMs, unlessAwaitingInput } from './late-work.ts';
import type { Level } from './lines.ts';
import { formsOf, masked } from './mask.ts';
import { Output } from './output.ts';
import type { WithActors } from './owner-client.ts';
import { OwnerClient } from './owner-client.ts';
import type { Reporting } from './reports.ts';
import { reportedLines, reportFailure, reportLines } from './reports.ts';
import type { Attempt, Cursor, SpooledLine } from './spool.ts';
import { readSpool, Spool } from './spool.ts';

export { textOf };

/** The context of a checkpoint: that of a job, and the document. */
export interface CheckpointContext extends Omit<
  JobContext,
  'log' | 'progress' | 'part' | 'startAfter' | 'groupLevel' | 'waitUntil'
> {
  /** The document of the run. Changes become visible to others when the checkpoint completes, all or none. */
  readonly document: Transaction;
  /** Nothing of what the document gets will be kept. Change nothing outside of it either. */
  readonly isDryRun: boolean;
  /** Counted from 1. */
  readonly attempt: number;
  /** The secrets of the run, by name. The log shows `***` in the place of their values. */
  readonly secrets: Readonly<Record<string, string>>;
  /** Writes a line to the log of the run. It is there even if the process is killed a moment later. */
  log(message: string, fields?: Readonly<Record<string, unknown>>, level?: Level): void;
  /** Reports the progress in percent, and a description of the current work. */
  progress(percent: number, text?: string): void;
}

/** Asks the job of a checkpoint for one attempt. */
export interface RunRequest {
  readonly do: 'run';
  readonly attempt: Attempt;
  readonly args: unknown;
  readonly scope: Scope;
  readonly isDryRun: boolean;
  /** A node of 0.6 needs this list. */
  readonly before: readonly [];
  /** The engine does not need the function's return value. */
  readonly dropsValue?: boolean;
  /** The engine has not asked the checkpoint's `check`, since it knows of none. */
  readonly isUnchecked?: boolean;
  readonly secrets?: Readonly<Record<string, string>>;
  /** If it fails, it says so in a notice and waits to be killed. Work that it has begun must not go on beside what undoes it. */
  readonly awaitsKill?: boolean;
  /** The engine accepts lines that earlier attempts have left on the node, which name their attempt in `of`. */
  readonly takesLeft?: boolean;
  /** Milliseconds after which it is killed. The wait for an idle timer must not use them up. */
  readonly timeout?: number;
}

/** Asks the job of a checkpoint for the lines that an attempt has left on its node. */
export interface LinesRequest extends Cursor {
  readonly do: 'lines';
  readonly attempt: Attempt;
  readonly isLast: boolean;
  /** The engine asks again until it gets no lines. */
  readonly asksAgain?: boolean;
}

export interface Outcome {
  /** Its changes of the document. `undefined`: it failed. */
  readonly draft: Draft | undefined;
  readonly value: unknown;
  readonly error: FailureText | undefined;
  /** Its read set. */
  readonly read?: PackedReadSet;
  /** The code that has run. */
  readonly ran?: { readonly parsed: string | undefined; readonly version: string | undefined };
  /** Its last lines. */
  readonly lines: readonly SpooledLine[];
}

/** A report of a running checkpoint to the engine. */
export interface Notice {
  readonly percent?: number;
  readonly text?: string;
  /** Number of lines that it has written. */
  readonly lines?: number;
  /** The lines since the notice before. A later notice may replace this one on its way. */
  readonly news?: readonly SpooledLine[];
  /** The next notice comes within this many milliseconds, unless the process is blocked. */
  readonly nextMs?: number;
  /** It has failed, and waits to be killed. */
  readonly error?: FailureText;
}

/** Milliseconds between two polls for new lines, and the number of polls after which a notice is sent in any case. */
const pollMs = 100;
const quietPolls = 5;

/** The maximum number of characters in a text about progress. */
const maxTextLength = 1_000;

/** The maximum bytes of one checkpoint's read set that a run keeps. */
const maxReadBytes = 32_768;

export async function linesOf(request: LinesRequest, ctx: JobContext): Promise<readonly SpooledLine[]> {
  return await readSpool(spoolsOf(ctx), request.attempt, request, request.isLast);
}

/** The context of a job whose process can be kept from further jobs. */
export type Spoiling = JobContext & { spoilProcess?(why: string): void };

/** The context of a job that can ask what it still has open. */
type Asking = Spoiling &
  Reporting & { watchWork?(allowsPools: boolean): ((ownThreads?: number) => Promise<string>) | undefined };

/** Runs the function of a checkpoint once. `runsScripts`: its process ends with it, so an open connection is no pool for later jobs. */
export async function perform(
  run: (args: unknown, ctx: CheckpointContext) => unknown,
  request: RunRequest,
  ctx: Asking,
  runsScripts: boolean,
): Promise<Outcome> {
  const { attempt, args, scope, isDryRun, dropsValue = false, secrets = {}, takesLeft = false } = request;
  const spool = new Spool(spoolsOf(ctx), { ...attempt, isDryRun }, formsOf(secrets));
  ctx.report?.({ is: 'began', number: attempt.attempt, series: `${attempt.run}/${attempt.checkpoint}` });
  if (takesLeft) await spool.takeLeft();
  const output = Output.capture(spool, () => ctx.watchWork?.(false));
  const killedAt = systemClock.now() + (request.timeout ?? Infinity);
  const notices = new Notices(spool, (notice) => {
    reportLines(ctx, notice.news ?? []);
    ctx.progress(notice);
  });
  const tellNode = (failure: FailureText): void => {
    output?.flush();
    reportLines(ctx, spool.unread(reportedLines));
    reportFailure(ctx, failure, args, spool.forms);
  };
  ctx.onUncaught = (error) => tellNode(textOf(error, spool.forms));
  // The handle is made on first use, and many steps ask nothing. `muster/jobs` gives it its methods.
  const actor: WithActors['actor'] = (kind, key) => (ctx.cluster as unknown as WithActors).actor(kind, key);
  const port = new OwnerClient({ actor }, attempt.run);
  let isUsed = false;
  const onUse = (): void => void (isUsed = true);
  const asked = new Set<Promise<unknown>>();
  const onAsk = (reply: Promise<unknown>): void => {
    const forget = (): void => void asked.delete(reply);
    asked.add(reply);
    reply.then(forget, forget);
  };
  const watch = (allowsPools: boolean) => {
    const unfinished = output && ctx.watchWork?.(allowsPools);
    return async (): Promise<string> => {
      const open = await unfinished?.(output?.threads);
      const use = asked.size > 0 || isUsed ? 'a use of the document' : '';
      isUsed = false;
      return [open, use].filter(Boolean).join(', ');
    };
  };
  const [lateWork, anyWork] = [watch(!runsScripts), watch(false)];
  const readSet = new ReadSet();
  const options = { readSet, port, newId: ids(systemEntropy), scope, isOfCheckpoint: true, onUse, onAsk };
  const document = new Transaction(options);
  const { signal, ref, trace, node, shard, deadline, store } = ctx;
  signal.addEventListener('abort', () => output?.flush(), { once: true });
  const context: CheckpointContext = {
    signal,
    ref,
    trace,
    node,
    shard,
    deadline,
    store,
    document,
    isDryRun,
    attempt: attempt.attempt,
    get dataDir() {
      return ctx.dataDir;
    },
    get tmpDir() {
      return ctx.tmpDir;
    },
    get cluster() {
      return ctx.cluster;
    },
    secrets,
    log: (message, fields, level = 'info') => {
      output?.flush();
      spool.write(level, message, fields);
    },
    progress: (percent, text) => notices.progress(percent, text),
    ping: () => ctx.ping(),
    local: (key, load, options) => ctx.local(key, output?.sparing(load) ?? load, options),
    dropLocal: (key) => ctx.dropLocal(key),
  };
  let left = '';
  let result: Omit<Outcome, 'lines'>;
  try {
    // The first notice leaves at the end of this tick. It tells the engine where to look if the function blocks.
    if (output !== undefined) await nextTurn();
    signal.throwIfAborted();
    const work = run(args, context);
    const value = await (output === undefined ? work : unlessAwaitingInput(work, anyWork));
    if (types.isGeneratorObject(value))
      throw new EngineError('bad_options', {
        detail: 'a checkpoint cannot be a generator; make it an async function, and report with `ctx.progress`',
      });
    if (output !== undefined) {
      isUsed = false;
      // Node reports a rejection only at the end of a tick.
      await nextTurn();
      left = await awaitLateWork(lateWork, Math.min(lateMs, (killedAt - systemClock.now()) / 2));
    }
    if (output !== undefined && output.exitCode !== 0)
      throw new EngineError('failed', { detail: `the checkpoint has set process.exitCode to ${output.exitCode}` });
    const read = readSet.pack(maxReadBytes) ?? '[]';
    result = { draft: document.draft(true), read, value: dropsValue ? undefined : value, error: undefined };
  } catch (error) {
    result = { draft: undefined, value: undefined, error: textOf(error, spool.forms) };
  }
  if (result.error !== undefined) tellNode(result.error);
  const error = request.awaitsKill === true ? result.error : undefined;
  if ((signal.aborted || error !== undefined) && output !== undefined) {
    output.flush(true);
    if (error !== undefined) notices.fail(error);
    // It may have left commands behind. The node kills a job that does not return, and confirms that only when they have ended too.
    await new Promise<never>(() => undefined);
  }
  await output?.end();
  if (output?.hasRead === true) ctx.spoilProcess?.('a checkpoint has read standard input, which ends only once');
  notices.end();
  output?.stopHiding();
  if (left)
    spool.write(
      'warn',
      'The checkpoint has returned while work of it was going on, and the node kills such work. Check what it has done, and await all that must finish.',
      { left },
    );
  return { ...result, lines: spool.end(signal.aborted) };
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => systemClock.soon(resolve));
}

/** Tells the engine about progress and lines. Each notice has all of the progress, since it may replace the one before. */
class Notices {
  readonly #spool: Spool;
  readonly #send: (notice: Notice) => void;
  #progress: Pick<Notice, 'percent' | 'text' | 'error'> = {};
  #count: number = 0;
  #timer: Timer | undefined;
  #quiet: number = 0;
  /** The last notice has lines, and none may replace it before the next poll. */
  #hasNews: boolean = false;

  constructor(spool: Spool, send: (notice: Notice) => void) {
    this.#spool = spool;
    this.#send = send;
    this.#sendNotice();
    this.#schedulePoll();
  }

  progress(percent: unknown, text: unknown): void {
    if (this.#timer === undefined) return;
    const isNumber = typeof percent === 'number' && !Number.isNaN(percent);
    this.#progress = {
      ...this.#progress,
      ...(isNumber && { percent: Math.min(100, Math.max(0, percent)) }),
      ...(text !== undefined && { text: shortened(masked(shown(text), this.#spool.forms), maxTextLength) }),
    };
    if (!this.#hasNews) this.#sendNotice();
  }

  fail(error: FailureText): void {
    this.#progress = { ...this.#progress, error };
    this.#sendNotice();
  }

  /** Sends the last lines, so that they arrive even if the result cannot be serialized. */
  end(): void {
    this.#poll();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedulePoll(): void {
    this.#timer = systemClock.after(pollMs, () => {
      this.#quiet += 1;
      this.#poll();
      this.#schedulePoll();
    });
  }

  #poll(): void {
    const { lines, count } = this.#spool.news();
    const isDue = count > this.#count || this.#hasNews || this.#quiet >= quietPolls;
    this.#count = count;
    this.#hasNews = lines.length > 0;
    if (isDue) this.#sendNotice(lines);
  }

  #sendNotice(news: readonly SpooledLine[] = []): void {
    this.#quiet = 0;
    this.#send({ ...this.#progress, lines: this.#count, news, nextMs: pollMs * quietPolls });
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

/**
 * The directory for spools. A spool is needed only while its node lives, so a temporary directory is enough if the node
 * has no other.
 */
function spoolsOf(ctx: JobContext): string {
  return orUndefined(() => ctx.dataDir) ?? ctx.nodeDir ?? ctx.dataDir;
}
