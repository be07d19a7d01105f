// The implementation of `ctx`, the context that a job gets (see `JobContext`), with internal members for tasks and
// workflows.

import { shown } from '@muster/base';
import type { Queued, QueuedPart, ShuffleCommand, Trace, ValueCodec } from '@muster/rexi';
import {
  ClusterError,
  gatheredCodec,
  isQueuedPart,
  onlyBytes,
  queuedOf,
  withAttachments,
  withConversion,
} from '@muster/rexi';
import { FinalizedRefs, refHook, type ObjectRef } from '@muster/store';
import type { JobContext, JobShard, JobStore } from '../../job/context.ts';
import { ByteStreams } from '../../nested/byte-streams.ts';
import { JobCluster } from '../../nested/job-cluster.ts';
import { TaskCluster } from './task-cluster.ts';
import { packLine, packProgress } from '../../wire/notice.ts';
import type { FileCommand } from '../agent-connector.ts';
import type { HostedTask } from '../host.ts';
import { madeDataDir, makeTmpDir, removeTmpDir } from '../working-directory.ts';
import type { RunMessage, Traced } from '../../wire/messages.ts';
import type { Report } from '../../wire/report.ts';
import { shownLines } from '../../wire/report.ts';

interface CheckpointReport extends Pick<Report, 'is'>, Partial<Pick<Report, 'number' | 'series'>> {
  readonly lines?: readonly string[];
  readonly args?: string;
  readonly error?: Error;
}

/** The part of a request that a job handles. */
interface JobPart {
  readonly shard: JobShard | undefined;
  readonly part: unknown;
  /** The row after which it resumes. */
  readonly after: unknown;
  readonly groupLevel: number | undefined;
  readonly shuffle: ShuffleCommand | undefined;
  readonly takesBlocks: boolean;
}

function partOf(decoded: unknown): JobPart {
  const {
    after,
    groupLevel,
    part,
    shuffle,
    term: _,
    replicas: _replicas,
    ...rest
  } = decoded as Partial<JobPart> & { term?: number; replicas?: string };
  // A part without a shard only has options.
  const shard = 'id' in rest && rest.id !== undefined ? (rest as JobShard) : undefined;
  // Callers of `reduce` from earlier releases omit an undefined level, and cannot read blocks.
  const takesBlocks = groupLevel === undefined && Object.hasOwn(decoded as object, 'groupLevel');
  return { after, groupLevel, part, shard, shuffle, takesBlocks };
}

const answerCodecs: WeakMap<object, ValueCodec> = new WeakMap();

/**
 * The context of a job. Most jobs use little of it, and tens of thousands can start per second, so all members are
 * created on first use. They are functions that can be detached from the object.
 */
export class TaskContext implements JobContext {
  /** Makes `ctx.cluster`. */
  static readonly Cluster: typeof JobCluster = JobCluster;
  readonly ref: string;
  readonly deadline: number | undefined;
  readonly trace: Trace | undefined;
  readonly overShards: boolean;
  /** Whether its caller has the capability `attachments`. */
  readonly attaches: boolean;
  readonly #traced: Traced | undefined;
  /** For a job that supervises other code: called before an uncaught error ends the job. */
  declare onUncaught?: (error: unknown) => void;
  readonly #task: HostedTask;
  readonly #packedShard: Uint8Array;
  #part: JobPart | undefined;
  #queued: Queued | undefined;
  #controller: AbortController | undefined;
  #aborted: Error | undefined;
  #store: JobStore | undefined;
  #stored: FinalizedRefs | undefined;
  #tmpDir: string | undefined;
  #cluster: TaskCluster | undefined;
  #streams: ByteStreams | undefined;

  constructor(
    task: HostedTask,
    { ref, timeLeft, shard, trace, traced, overShards, attaches }: RunMessage,
    part?: unknown,
  ) {
    this.attaches = attaches === true;
    this.#task = task;
    this.ref = ref;
    this.trace = trace;
    this.overShards = overShards === true;
    this.#traced = traced;
    this.deadline = timeLeft < 0 ? undefined : task.host.clock.now() + timeLeft;
    this.#packedShard = shard;
    if (part !== undefined) this.#part = partOf(part);
  }

  get traced(): Traced | undefined {
    return this.#traced;
  }

  get node(): string {
    return this.#task.host.node;
  }

  get nodeDir(): string {
    return this.#task.host.dataDir;
  }

  get dataDir(): string {
    return madeDataDir(this.#task.host.dataDir);
  }

  get tmpDir(): string {
    return (this.#tmpDir ??= makeTmpDir());
  }

  get waitUntil(): JobContext['waitUntil'] {
    const task = this.#task;
    return (promise) => {
      if (typeof promise === 'function')
        throw new ClusterError(
          'bad_options',
          `ctx.waitUntil needs a promise; got ${shown(promise)}. Call it, and pass its result.`,
        );
      task.waitUntil(promise);
    };
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#aborted !== undefined) this.#controller.abort(this.#aborted);
    }
    return this.#controller.signal;
  }

  get shard(): JobShard | undefined {
    return this.#packedShard.length === 0 ? undefined : this.#unpacked.shard;
  }

  get part(): unknown {
    return this.#packedShard.length === 0 ? undefined : this.#unpacked.part;
  }

  get queued(): Queued | undefined {
    if (!isQueuedPart(this.#packedShard)) return undefined;
    return (this.#queued ??= queuedOf(this.#task.host.codec.unpack(this.#packedShard) as QueuedPart));
  }

  get startAfter(): unknown {
    return this.#packedShard.length === 0 ? undefined : this.#unpacked.after;
  }

  get groupLevel(): number | undefined {
    return this.#packedShard.length === 0 ? undefined : this.#unpacked.groupLevel;
  }

  /** The executor's step in a request of `groups`. */
  get shuffle(): ShuffleCommand | undefined {
    return this.#packedShard.length === 0 ? undefined : this.#unpacked.shuffle;
  }

  /** Whether the caller reads partial groups in blocks. */
  get takesBlocks(): boolean {
    return this.#packedShard.length > 0 && this.#unpacked.takesBlocks;
  }

  /** The decoded part: the shard and its options. */
  get #unpacked(): JobPart {
    return (this.#part ??= partOf(this.#task.host.codec.unpack(this.#packedShard)));
  }

  get store(): JobStore {
    const { host } = this.#task;
    return (this.#store ??= {
      put: async (value) => host.as(this.#task, () => host.store.put(value)).then((ref) => this.#collectable(ref)),
      ref: (from) => host.store.ref(from),
    });
  }

  /** For the stages of a statement, which pass files to each other. See `KeptFiles`. */
  get orderFile(): (order: FileCommand) => Promise<string> {
    const task = this.#task;
    return async (order) => {
      const operation = 'key' in order ? 'fetchFile' : 'keepFile';
      return Buffer.from(await task.host.ask(task, operation, Buffer.from(JSON.stringify(order)))).toString();
    };
  }

  /**
   * Lets the object be dropped when its reference is garbage-collected. A long job would otherwise keep all that it has
   * put.
   */
  #collectable<T>(ref: ObjectRef<T>): ObjectRef<T> {
    const task = this.#task;
    if (task.host.soleRefs === undefined) return ref;
    this.#stored ??= new FinalizedRefs(task.host.store, true, {
      collected: (key) =>
        void (task.state === 'open' && task.host.ask(task, 'evict', Buffer.from(key)).catch(() => {})),
    });
    return this.#stored.ref(ref.key) as ObjectRef<T>;
  }

  get cluster(): JobContext['cluster'] {
    const { Cluster } = this.constructor as typeof TaskContext;
    return (this.#cluster ??= new TaskCluster(this.#task, Cluster)).cluster as unknown as JobContext['cluster'];
  }

  /** Resolves when its messages to actors have left. Undefined: none waits for a blob. */
  get sending(): Promise<unknown> | undefined {
    return this.#cluster?.sendOrder.pending;
  }

  get waitsForClient(): boolean {
    return this.#streams?.isWaiting === true;
  }

  /** The byte streams in its arguments and its result. */
  streams(): ByteStreams {
    const task = this.#task;
    const { host } = task;
    // Its errors come whole.
    const codec = answerCodecs.get(host) ?? gatheredCodec(refHook(host.store));
    answerCodecs.set(host, codec);
    return (this.#streams ??= new ByteStreams(
      { codec, clock: host.clock, ask: (operation, payload) => host.ask(task, operation, payload) },
      0,
    ));
  }

  get log(): JobContext['log'] {
    const { host, notices } = this.#task;
    return (message, fields) => {
      if (!this.#task.isOver)
        notices.log(withConversion(true, () => packLine(host.plainCodec, String(message), fields)));
    };
  }

  get progress(): JobContext['progress'] {
    const { host, notices } = this.#task;
    return (value) => {
      if (!this.#open) return;
      const bytes = this.attaches ? onlyBytes : undefined;
      const { packed, keys } = withConversion(true, () =>
        withAttachments(bytes, () => packProgress(host.plainCodec, value)),
      );
      this.#task.keepObjects(keys);
      notices.progress(packed);
    };
  }

  get ping(): JobContext['ping'] {
    const { notices } = this.#task;
    return () => {
      if (this.#open) notices.ping();
    };
  }

  get local(): JobContext['local'] {
    const task = this.#task;
    return (key, load, options) => task.host.locals.get(task, key, load, options);
  }

  get dropLocal(): JobContext['dropLocal'] {
    const task = this.#task;
    return (key) => task.host.locals.drop(task, key);
  }

  /** For a job that supervises other code: no further job may run in this process. */
  spoilProcess(why: string): void {
    this.#task.host.spoil(why);
  }

  /** For a supervising job that has its process to itself: returns a function that describes the work still open. */
  watchWork(allowsPools: boolean): ((ownThreads?: number) => Promise<string>) | undefined {
    const watch = this.#task.host.watchWork(allowsPools);
    if (watch === undefined) return undefined;
    return async (ownThreads) =>
      [await watch(ownThreads), this.#cluster?.isWaiting === true && 'calls in flight'].filter(Boolean).join(', ');
  }

  /** For a supervising job, which returns its failures and keeps its lines, without their secrets. See `Report`. */
  report({ lines = [], args, error, ...rest }: CheckpointReport): void {
    const { plainCodec: codec } = this.#task.host;
    this.#task.report({
      ...rest,
      lines: lines.slice(-shownLines).map((line) => packLine(codec, line)),
      ...(args !== undefined && { given: codec.pack(args) }),
      ...(error && { detail: error.name, message: error.message, error: codec.pack(error) }),
    });
  }

  drained(): void {
    this.#task.host.inside(this.#task, () => this.#cluster?.drained.abort());
  }

  /** Whether the job has asked for its signal. */
  hasSignal(): boolean {
    return this.#controller !== undefined;
  }

  /** Aborts the signal, also if it is created later. */
  abort(reason: Error): void {
    this.#aborted ??= reason;
    const controller = this.#controller;
    if (controller !== undefined) this.#task.host.inside(this.#task, () => controller.abort(this.#aborted));
    if (this.#streams === undefined && this.#cluster === undefined) return;
    this.#task.host.inside(this.#task, () => {
      this.#streams?.close(reason);
      this.#cluster?.closeStreams(reason);
    });
  }

  /** Whether aborted work has thrown this: the signal's reason, or an `AbortError` of Node that has it as its cause. */
  isAbortError(error: unknown): boolean {
    const reason = this.#aborted;
    return reason !== undefined && (error === reason || (error instanceof Error && error.cause === reason));
  }

  /** The job has ended. Its later output is ignored. */
  close(): void {
    this.#store = undefined;
    this.#streams?.close(
      new ClusterError('closed', 'The job has ended, so its streams were released. Read them before it returns.'),
    );
    this.#cluster?.close();
  }

  /** Removes `tmpDir`, once the job and its late work have ended. */
  removeFiles(): void {
    if (this.#tmpDir !== undefined) removeTmpDir(this.#tmpDir);
  }

  get #open(): boolean {
    return this.#task.state !== 'ended';
  }
}
