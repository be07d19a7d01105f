import type { Span } from '@muster/base';
import { AsyncResource } from 'node:async_hooks';
import type { Takes } from '@muster/rexi';
import { Attachments, ClusterError, droppedResult, isQueuedPart, withAttachments, withConversion } from '@muster/rexi';
import { pinOf, handOver, isHoldToken, isObjectRef, soleMark } from '@muster/store';
import type { Thrown } from './failure.ts';
import { asError, failure, notSerializable, thrown } from './failure.ts';
import type { Failure } from '../../contract/executor.ts';
import type { Host, HostedTask, Resident, RunnableJob, RunOptions } from '../host.ts';
import type { Holder } from '../job-contexts.ts';
import { LateWork } from './late-work.ts';
import { Notices } from './notices.ts';
import { TaskContext } from './task-context.ts';
import type { FromExecutor, Last, Reply } from '../../wire/messages.ts';
import type { Report } from '../../wire/report.ts';
import { afterNotices, emptyReport } from '../../wire/report.ts';
import { asNoJob, outside } from '../job-contexts.ts';
import { endSpan, startSpan } from './task-span.ts';

// The base class of all jobs that run in an executor. It holds a job's state from its start to its reported end:
//
//   begin      calls it, as a `FunctionTask`, `StreamTask` or `BatchTask`, with the `ctx` of task-context.ts
//   abort      asks it to end early
//   conclude   packs its value and sends it
//   fail       sends its error, as failure.ts describes it
//   #answer    sends its value early, if `LateWork` goes on

/** Maximum number of printed lines before the agent is informed, because a job may print forever within one tick. */
const maxUnreportedLines = 256;

/** The timers of a concurrent handler fire for this many ms after its abort, or for `finishMs` if that is longer. */
const muteMs = 10_000;

/** A job whose `Context` class builds its `ctx`, with the members that extensions add. */
export type ExtendedJob = RunnableJob & { readonly Context?: typeof TaskContext };

const none: readonly never[] = [];

/** A packed value with the keys of its objects. */
interface Packed {
  readonly keys: readonly string[];
  readonly value: Uint8Array;
  /** Absent: the value is ready to be sent. */
  readonly attachments?: Attachments;
}

/** A running job. It ends once, and later output is ignored. */
export abstract class RunningTask implements HostedTask {
  readonly id: number;
  readonly alone: boolean;
  readonly host: Host;
  readonly job: RunnableJob;
  readonly context: TaskContext;
  scope: AsyncResource | undefined;
  readonly resident: Resident | undefined;
  state: 'open' | 'aborting' | 'ended' = 'open';
  steppedAt = -1;
  /** See `MutedTimers`. */
  waitsFrom: number | undefined;
  hasFailed = false;
  isCutOff = false;
  /** It was called for a value but returned rows, so its caller may send the same arguments again for a stream. */
  isAskedAgain = false;
  /** See `Asker`. */
  room = 0;
  /** It is a queued job or descends from one, so another attempt may follow it. */
  readonly isBackground: boolean;
  protected readonly inlineUpTo: number | undefined;
  /** Dropped at the end, since a timer that the job has left keeps the task. */
  protected args: unknown;
  #notices: Notices | undefined;
  /** Printed lines that the agent does not know about yet. */
  #unreportedLines = 0;
  /** How it has ended, while its owned and borrowed objects are being released. */
  #outcome: FromExecutor | undefined;
  #late: LateWork | undefined;
  #span: Span | undefined;
  /** It has succeeded, but its late work may still run, and does not count as a leftover yet. */
  #isFinishing = false;
  /** It is a workflow step, which reports its own attempts, and has its own rules for leftovers. */
  #isCheckpoint = false;
  #hasFailedItem = false;
  /** From when its timers are muted, unless its code ends before. */
  #mutedAt = Infinity;

  constructor({ host, message, job, args, inflows, part, resident }: RunOptions) {
    this.host = host;
    this.resident = resident;
    this.id = message.task;
    this.alone = message.alone;
    this.isBackground = message.ofQueue === true || isQueuedPart(message.shard);
    this.inlineUpTo = message.inlineUpTo;
    this.job = job;
    this.args = args;
    const { Context = TaskContext }: ExtendedJob = job;
    this.context = new Context(this, message, part);
    if (inflows?.length) void this.context.streams().receive(inflows);
  }

  /** Resources that it starts belong to it, or to its resident. */
  get holder(): Holder {
    return this.resident ?? this;
  }

  get title(): string {
    return this.job.kind?.title ?? `the job "${this.job.name}"`;
  }

  get handler(): string | undefined {
    const { actor, name } = this.job;
    return actor?.concurrent === true ? name.slice(actor.kind.length + 1) : undefined;
  }

  mutes(ms: number, timer?: object): boolean {
    const now = this.host.clock.now();
    // A handler that polls waits for nobody else.
    this.waitsFrom = now + ms;
    return now >= this.#mutedAt && (timer === undefined || this.resident?.keeps(timer) !== true);
  }

  get isOver(): boolean {
    return this.state === 'ended' && !this.#isFinishing;
  }

  /** The next attempt of a queued job or a step must not meet the work of this one. */
  get keepsLeftovers(): boolean {
    const isPlain = this.job.kind === undefined && !this.isBackground && !this.#isCheckpoint && !this.#hasFailedItem;
    return this.host.keepsLeftovers && isPlain;
  }

  get mayLeave(): boolean {
    return this.isOver && !this.hasFailed && this.keepsLeftovers;
  }

  get hasLatePromises(): boolean {
    return this.#late?.hasPromises === true;
  }

  waitUntil(promise: PromiseLike<unknown>): void {
    (this.#late ??= new LateWork(this)).add(promise);
  }

  /** Reports besides its rows and value. */
  get notices(): Notices {
    const { host, id } = this;
    return (this.#notices ??= new Notices({
      codec: host.codec,
      send: (notice, dropped) => host.send({ type: 'notice', task: id, ...notice, dropped }),
      atEnd: (run) => host.tick.atEnd(run),
      early: {
        clock: host.clock,
        isOpen: () => host.takesEarlyNotices?.() === true,
        send: (notice, dropped) => {
          host.send({ type: 'notice', task: id, ...notice, early: true, dropped });
          host.flush();
        },
      },
    }));
  }

  /** The job has printed this number of lines. */
  print(lines: number): void {
    if (lines === 0 || this.state === 'ended') return;
    if (this.#unreportedLines === 0) this.host.tick.atEnd(() => this.#reportPrinted());
    this.#unreportedLines += lines;
    if (this.#unreportedLines < maxUnreportedLines) return;
    this.#reportPrinted();
    this.host.flush();
  }

  #reportPrinted(): void {
    if (this.#unreportedLines > 0) this.host.send({ type: 'printed', task: this.id, lines: this.#unreportedLines });
    this.#unreportedLines = 0;
  }

  /** Begins its span, which is active in all its code. Needs a tracer. */
  beginSpan(): void {
    const span = (this.#span = outside(() => startSpan(this.job, this.context)));
    // The end of any span may start the timer of an exporter, which works for all jobs.
    span?.endAllIn(asNoJob);
    if (span !== undefined) this.scope = this.host.inside(this, () => span.run(() => new AsyncResource('MusterJob')));
  }

  /** Starts the job after it was taken. */
  abstract begin(): void;
  /** Ends the running code if possible, then calls `finish`. */
  protected abstract unwind(): void;

  /** Aborts the job. However it ends, it is reported as `stopped`. */
  abort(reason: string): void {
    if (this.#isFinishing) return this.#abortLateWork(new ClusterError('cancelled', reason));
    if (this.state !== 'open') return;
    this.state = 'aborting';
    this.#mutedAt = this.host.clock.now() + Math.max(muteMs, this.job.actor?.rules.finishMs ?? 0);
    this.#signal(new ClusterError('cancelled', reason));
    if (this.resident?.keepsWaiting(this) === true) this.skip();
    else this.unwind();
  }

  /** Reports it as stopped without waiting for its code, which has not started or is abandoned. */
  skip(): void {
    const mutedAt = this.#mutedAt;
    this.finish({ type: 'stopped', task: this.id });
    this.#mutedAt = mutedAt;
  }

  /** The job fails because something that it needs is gone. Its later output is ignored. */
  lose(lost: Failure | Thrown): void {
    // The end of a resident must not overtake the outcome of its job.
    if (this.state === 'ended') return this.#reportOutcome();
    this.#end(this.#failed(lost));
    this.#signal(new ClusterError('executor_lost', lost.message));
    this.unwind();
  }

  /** The job fails because of an uncaught error. Its later output is ignored. */
  blame(error: unknown): void {
    if (this.#isFinishing) return this.#late?.failed(error);
    if (this.state === 'ended') return;
    this.context.onUncaught?.(error);
    this.fail(thrown(error, this.host.codec));
    this.#signal(asError(error));
    this.unwind();
  }

  /** Aborts its late work. */
  #abortLateWork(reason: Error): void {
    this.#isFinishing = false;
    this.hasFailed = this.isCutOff = true;
    this.#signal(reason);
    this.#late?.end();
  }

  /** Aborts the job's signal. The listeners are code of the job. */
  #signal(reason: Error): void {
    this.host.inside(this, () => this.context.abort(reason));
  }

  protected fail(failure: Failure | Thrown): void {
    this.finish(this.#failed(failure));
  }

  #failed(failure: Failure | Thrown): FromExecutor {
    if ('keys' in failure) this.keepObjects(failure.keys);
    return { type: 'failed', task: this.id, ...failure };
  }

  /** The job has passed on these objects outside its rows and value. They outlive it like those. */
  keepObjects(keys: readonly string[]): void {
    if (keys.length > 0 && this.state === 'open')
      this.host.send({ type: 'rowKeys', task: this.id, keys: [...new Set(keys)] });
  }

  /** Nothing is reported after an abort, which is no failure. */
  report(report: Pick<Report, 'is'> & Partial<Report>): void {
    this.#isCheckpoint ||= report.is === 'began';
    this.#hasFailedItem ||= report.is === 'item';
    this.isCutOff ||= report.is === 'failed';
    if (this.state === 'open') this.host.send({ type: 'report', task: this.id, ...emptyReport, ...report });
  }

  /** The lines that it has logged last, since the call before. */
  protected recentLines(): readonly Uint8Array[] {
    return this.#notices?.takeRecent() ?? none;
  }

  /** Its process exits, so there is no end of this tick at which its lines would be sent. */
  exiting(): void {
    if (this.state !== 'open' || this.#notices === undefined) return;
    const { hasDropped } = this.#notices;
    this.#notices.close();
    if (hasDropped) this.#reportLastLines();
  }

  #reportLastLines(): void {
    this.report({ is: 'lines', detail: afterNotices, lines: this.recentLines() });
  }

  /** Reports the end, once. Messages to actors outlive their job, so those whose blobs are being read leave first. */
  protected finish(message: FromExecutor): void {
    const sending = this.state === 'open' ? this.context.sending : undefined;
    if (sending === undefined) this.#end(message);
    else void sending.then(() => this.#end(message));
  }

  #end(message: FromExecutor): void {
    // Resources that a handler has started belong to its actor once it has ended, however late.
    this.#mutedAt = Infinity;
    if (this.state === 'ended') return;
    // Scheduled notices would otherwise arrive after the end.
    const hasDropped = this.#notices?.hasDropped === true;
    if (this.state === 'open') this.#notices?.close();
    else this.#notices?.abort();
    if (hasDropped && message.type === 'failed') this.#reportLastLines();
    this.#reportPrinted();
    this.#outcome = this.state === 'aborting' ? { type: 'stopped', task: this.id } : message;
    this.hasFailed = this.#outcome.type !== 'reply' && this.#outcome.type !== 'last';
    const isAborted = this.#outcome.type === 'stopped' && this.job.kind === undefined;
    this.isCutOff ||= isAborted || (this.hasFailed && (this.isBackground || this.#isCheckpoint));
    this.state = 'ended';
    if (this.#span) endSpan(this.#span, this.#outcome, this.context.queued !== undefined, this.host.plainCodec);
    // Resources that a job starts in a resident belong to the resident.
    this.#isFinishing = !this.hasFailed && this.job.kind === undefined && !this.#isCheckpoint;
    this.context.close();
    const report = (): void => this.#reportOutcome();
    this.host.release(this, this.#isFinishing ? () => this.host.afterRequests(report) : report);
  }

  #reportOutcome(): void {
    const outcome = this.#outcome;
    if (outcome === undefined) return;
    this.#outcome = undefined;
    if (this.#isFinishing && (this.hasLatePromises || this.host.hasRequests(this)))
      this.#answer(outcome as Reply | Last);
    else this.#leave(outcome);
  }

  #answer({ task, keys, value }: Reply | Last): void {
    this.host.send({ type: 'answered', task, keys, value });
    // Late work may compute for long.
    this.host.flush();
    this.#notices?.reopen();
    (this.#late ??= new LateWork(this)).wait(() => this.#leave({ type: 'stopped', task }));
  }

  #leave(outcome: FromExecutor): void {
    this.#isFinishing = false;
    if (this.job.kind === undefined) this.args = undefined;
    this.#notices?.close();
    this.context.removeFiles();
    this.host.send(outcome);
    this.host.ended(this);
    this.resident?.left(this);
  }

  /** Ends with a value, or with a reference if the value stays in the store. */
  protected conclude(type: 'reply' | 'last', value: unknown): void {
    if (this.state !== 'open') return this.finish({ type: 'stopped', task: this.id });
    const { host, inlineUpTo } = this;
    if (inlineUpTo === undefined || isObjectRef(value) || isHoldToken(value)) return this.#sendResult(type, value);
    const small = inlineUpTo === 0 ? undefined : this.#packed(value, inlineUpTo);
    if (small !== undefined) return this.finish({ type, task: this.id, ...small });
    const kept = host.as(this, () => withConversion(this.converts, () => host.store.put(value)));
    kept.then(
      (ref) => this.#sendResult(type, ref, true),
      (error: unknown) => this.#notStored(error),
    );
  }

  /** `isExclusive`: the value is a reference that the job has never seen. The agent learns that from a mark behind its key. */
  #sendResult(type: 'reply' | 'last', value: unknown, isExclusive = false): void {
    try {
      const takes = type === 'reply' && this.context.queued === undefined ? 'streams' : 'blobs';
      const { keys, value: packed, attachments } = this.pack(value, takes);
      if (attachments !== undefined) {
        this.#sendAttached(type, { keys, value: packed }, attachments).catch((error: unknown) =>
          this.fail(thrown(error, this.host.codec)),
        );
        return;
      }
      this.finish({ type, task: this.id, keys: isExclusive ? [...keys, soleMark] : keys, value: packed });
    } catch (error) {
      const failed = notSerializable(error);
      if (this.context.queued === undefined) this.fail(failed);
      else this.finish({ type, task: this.id, ...this.pack({ [droppedResult]: failed.message }) });
    }
  }

  /** A value with streams goes ahead of them, and the job's reply only says that they have ended. */
  async #sendAttached(type: 'reply' | 'last', { keys, value }: Packed, attachments: Attachments): Promise<void> {
    const filled = attachments.isUnread ? attachments.fill(value) : Promise.resolve(value);
    if (attachments.streams.length === 0) return this.finish({ type, task: this.id, keys, value: await filled });
    const streams = this.context.streams();
    this.keepObjects(keys);
    await streams.send(
      attachments.streams,
      filled.then((result) => streams.open(result, this.resident !== undefined)),
    );
    this.finish({ type, task: this.id, ...this.pack(undefined) });
  }

  protected pack(value: unknown, takes: Takes = 'bytes', mayBeLarge = true): Packed {
    // Muster's own callers ask for smaller pages when one is refused.
    const codec = mayBeLarge && this.job.kind?.isOwn !== true ? this.host.codec.large() : this.host.codec;
    const plain = codec.packPlain(value);
    if (plain !== undefined) return { keys: none, value: plain };
    const encode = (): Packed => {
      const attachments = this.context.attaches ? new Attachments(takes) : undefined;
      const snapshot = withConversion(this.converts, () =>
        withAttachments(attachments, () => codec.snapshot(value, 'result')),
      );
      const keys = snapshot.refs.length === 0 ? snapshot.refs : [...new Set(snapshot.refs)];
      const packed = { keys, value: codec.packSnapshot(snapshot) };
      return attachments?.isUnread || attachments?.streams.length ? { ...packed, attachments } : packed;
    };
    return handOver(encode, this.unsent, true);
  }

  /** Whether instances in its output become plain data. That of a checkpoint is stored, and must come back as it was. */
  protected get converts(): boolean {
    return !this.#isCheckpoint;
  }

  /** Decides what becomes of owned and borrowed objects in a value that cannot be sent. Only a resident can still use them. */
  protected get unsent(): 'keep' | 'release' {
    return this.resident === undefined ? 'release' : 'keep';
  }

  /** The packed value if it is small enough, or has objects that no stored value can have. A value too large for any message may still fit into the store. */
  #packed(value: unknown, max: number): Packed | undefined {
    try {
      const packed = this.pack(value, 'bytes', false);
      return packed.value.length <= max || pinOf(packed) !== undefined ? packed : undefined;
    } catch {
      return undefined; // The store reports the error, if any.
    }
  }

  /** The value could not be packed or stored. */
  #notStored(error: unknown): void {
    const { code } = error as { readonly code?: unknown };
    if (code === 'not_serializable') return this.fail(notSerializable(error));
    if (code === 'full') return this.fail(failure('overloaded', asError(error).message, 'objects'));
    this.fail(thrown(error, this.host.codec));
  }
}
