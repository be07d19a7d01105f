// The core of an executor: runs the jobs that the agent sends. serve.ts connects it to the process.
// `handle` receives the agent's messages. A `run` is decoded, validated, and started as a task from `tasks/`. Tasks
// call back through `Host`, and `ended` starts the leftover check. `blame` assigns uncaught errors to jobs.

import { hasTracer, SerialMap } from '@muster/base';
import type { Clock, Inflow } from '@muster/rexi';
import { isBatchPart, largeLimits, systemClock, ValueCodec, valueLimits, withInflows } from '@muster/rexi';
import { holdTokenHook, lazy, onGivenAway, Store, storeCodec, swapRefs, type FinalizedRefs } from '@muster/store';
import { lackedValues } from '../job/load.ts';
import type { SchemaResult } from '../job/standard-schema.ts';
import { describeIssues } from '../job/standard-schema.ts';
import { agentConnector } from './agent-connector.ts';
import type { Holder, Owner } from './job-contexts.ts';
import { JobContexts, noJob, outside } from './job-contexts.ts';
import { BatchTask } from './tasks/batch-task.ts';
import { type Blame, BlameTracker } from './blame.ts';
import type { Crowd } from './busy-heartbeat.ts';
import { BusyHeartbeat } from './busy-heartbeat.ts';
import type { Failure } from '../contract/executor.ts';
import { failure, thrown } from './tasks/failure.ts';
import { FunctionTask } from './tasks/function-task.ts';
import { HeldObjects, mayHold } from './held-objects.ts';
import type { Host, HostedTask, Resident, RunnableJob, RunOptions, Tasks } from './host.ts';
import type { LazyValues } from './lazy-values.ts';
import { Locals } from './locals.ts';
import { AgentRequests } from './agent-requests.ts';
import { MetricsReporter } from './metrics-reporter.ts';
import type { LeftoverCheck, Tenants } from './leftovers/leftover-check.ts';
import { MutedTimers } from './leftovers/muted-timers.ts';
import { RunningTask } from './tasks/running-task.ts';
import { StreamTask } from './tasks/stream-task.ts';
import type { TickScheduler } from './tick-scheduler.ts';
import type { FromExecutor, RunMessage, ToExecutor } from '../wire/messages.ts';
import type { AsyncResource } from 'node:async_hooks';
import { childResults } from './child-results.ts';
import { abandonIfWaiting } from '../contract/executor.ts';

/** A validation of arguments. The schema's code may be asynchronous and cause uncaught errors. */
class Validation implements Owner {
  readonly id: number;
  readonly host: object;
  scope: AsyncResource | undefined;
  /** Resolves with an uncaught error of the schema's code. */
  readonly failed: Promise<Failure>;
  /** The job was aborted meanwhile. */
  isAborted = false;
  fail: (failure: Failure) => void = () => undefined;

  constructor(id: number, host: object) {
    this.id = id;
    this.host = host;
    this.failed = new Promise((resolve) => (this.fail = resolve));
  }
}

export interface RuntimeOptions {
  readonly node: string;
  readonly dataDir: string;
  readonly clock: Clock;
  readonly tick: TickScheduler;
  readonly jobs: ReadonlyMap<string, RunnableJob>;
  readonly quiet: LeftoverChecker;
  /** Whether what a successful job leaves behind may stay. Default: no. */
  readonly keepsLeftovers?: boolean | undefined;
  /** Counts a job, and says whether the process is to be replaced now. Default: never. */
  readonly wears?: (() => boolean) | undefined;
  /** Only for jobs with lazy arguments that have their own executor. */
  readonly lazyValues?: LazyValues | undefined;
  /** Sends a request that arrives even if this process is killed right afterwards. */
  readonly tell?: ((task: number, operation: string, payload: Uint8Array) => void) | undefined;
  /** The CPU time of the process in ms. Default: the clock's time. */
  readonly cpuMs?: () => number;
  send(message: FromExecutor): void;
  /** Sends pending messages now. Default: they are sent automatically. */
  flush?(): void;
  readonly takesEarlyNotices?: Host['takesEarlyNotices'];
  congested(again: () => void): boolean;
}

/** Checks whether a job has left something behind. The optional functions are only needed if anyone uses the result. */
export type LeftoverChecker = Pick<LeftoverCheck, 'check'> &
  Partial<
    Pick<
      LeftoverCheck,
      | 'keeping'
      | 'hasConnections'
      | 'isLent'
      | 'awaitedBy'
      | 'ended'
      | 'watchWork'
      | 'hasPrograms'
      | 'endPrograms'
      | 'hasRequests'
      | 'afterRequests'
    >
  >;

/** After this number of ticks, promises of a single running stream are no longer tracked. */
const maxTrackedTicks = 8;

/** The maximum size of a buffer. */
const unlimited = { ...valueLimits, bytes: 2 ** 32, items: Number.MAX_SAFE_INTEGER };

/**
 * Runs the tasks of an executor: it starts them, passes the agent's messages to them, and holds the state that they
 * share.
 */
export class Runtime implements Host, Tasks, Tenants, Crowd {
  readonly node: string;
  readonly dataDir: string;
  readonly clock: Clock;
  readonly tick: TickScheduler;
  readonly store: Store;
  readonly soleRefs: FinalizedRefs | undefined;
  readonly locals: Locals;
  readonly mutedTimers: MutedTimers;
  readonly keepsLeftovers: boolean;
  readonly #wears: RuntimeOptions['wears'];
  readonly transmit: (message: FromExecutor) => void;
  readonly flush: () => void;
  readonly takesEarlyNotices: Host['takesEarlyNotices'];
  readonly cpuMs: () => number;
  readonly congested: (again: () => void) => boolean;
  /** Set before the store is created, which needs the codec for references. */
  codec!: ValueCodec;
  plainCodec!: ValueCodec;
  snapshotCodec!: ValueCodec;
  isSpoiled = false;
  /** The tasks in which other jobs run, such as actors, by id. */
  readonly residents: Map<number, Resident> = new Map();
  readonly #jobs: ReadonlyMap<string, RunnableJob>;
  readonly #leftovers: LeftoverChecker;
  readonly #lazyValues: LazyValues | undefined;
  protected readonly contexts: JobContexts = new JobContexts();
  readonly #agentRequests: AgentRequests = new AgentRequests();
  readonly #metricsReporter: MetricsReporter;
  readonly #heldObjects: HeldObjects;
  readonly #tasks: SerialMap<RunningTask> = new SerialMap();
  readonly #blame: BlameTracker = new BlameTracker(this.contexts);
  /** The last job that was not tracked all the time. */
  #untracked: RunningTask | undefined;
  /** Number of ticks of the single running stream. */
  #ticks = 0;
  readonly #heartbeat: BusyHeartbeat;
  #watchesStalls = false;
  /** Jobs whose arguments are being validated. */
  readonly #validations: Map<number, Validation> = new Map();

  constructor(options: RuntimeOptions) {
    const { node, dataDir, clock, tick, jobs, quiet, lazyValues, send, congested } = options;
    const { cpuMs = () => clock.now(), flush = () => undefined } = options;
    this.node = node;
    this.dataDir = dataDir;
    this.clock = clock;
    this.tick = tick;
    this.keepsLeftovers = options.keepsLeftovers ?? false;
    this.#wears = options.wears;
    this.transmit = send;
    this.flush = flush;
    this.takesEarlyNotices = options.takesEarlyNotices;
    this.cpuMs = cpuMs;
    this.congested = congested;
    this.#metricsReporter = new MetricsReporter(clock, (growth) => send({ type: 'counted', growth }));
    this.#heartbeat = new BusyHeartbeat(clock, this, (progress) => (send({ type: 'busy', progress }), flush()));
    this.#heldObjects = new HeldObjects(clock);
    this.#jobs = new Map([...[...jobs.values()].flatMap(({ kind }) => [...(kind?.jobs ?? [])]), ...jobs]);
    this.#leftovers = quiet;
    this.locals = new Locals(
      clock,
      (load, value) => quiet.keeping?.(load, value) ?? load(),
      (ms) => send({ type: 'warm', ms }),
    );
    this.mutedTimers = new MutedTimers(clock, () =>
      [...this.#tasks.values()].filter(({ id, state }) => state === 'open' && !this.residents.has(id)),
    );
    this.#lazyValues = lazyValues;
    const connector = agentConnector(
      (operation, payload) => this.#ask(operation, payload),
      () => (this.#asker?.state === 'open' ? this.#asker : undefined),
    );
    onGivenAway((keys) => this.#asker?.keepObjects(keys));
    this.store = new Store({
      name: node,
      measuredAs: 'node',
      connector,
      clock,
      codec: (refs) => {
        this.codec = new ValueCodec({ refs: holdTokenHook(refs, this.#heldObjects.take) });
        this.plainCodec = new ValueCodec({ refs });
        this.snapshotCodec = new ValueCodec({ refs, limits: unlimited });
        return storeCodec(refs, largeLimits);
      },
    });
    const tell = clock === systemClock ? options.tell : undefined;
    this.soleRefs =
      tell && childResults(this.store, (operation, key) => tell(this.#asker?.id ?? 0, operation, Buffer.from(key)));
  }

  send(message: FromExecutor): void {
    const task = this.residents.size > 0 && 'task' in message ? this.#tasks.get(message.task) : undefined;
    const output = task && (task.resident ?? this.residents.get(task.id))?.output;
    if (output !== undefined) output.send(message);
    else this.transmit(message);
  }

  handle(message: Exclude<ToExecutor, { readonly type: 'init' | 'exit' | 'flush' | 'hold' | 'drop' }>): void {
    switch (message.type) {
      case 'run':
        return this.#run(message);
      case 'start':
        return this.#stream(message.task)?.start(message);
      case 'credit':
        return this.#stream(message.task)?.credit(message);
      case 'abort':
        return this.#abort(message.task, message.reason);
      case 'drained':
        return this.#tasks.get(message.task)?.context.drained();
      case 'noted':
        return this.#tasks.get(message.task)?.notices.confirm(message.taken);
      case 'count':
        return this.#metricsReporter.ask();
      case 'answer':
        return this.#agentRequests.answer(message.request, message.ok, message.payload);
    }
  }

  /**
   * Handles an uncaught error. True: it belonged to one job, or affects none; the executor is replaced afterwards.
   * False: it may affect any job, so the executor must end.
   * `wasThrown`: it is no rejected promise, so it has cut short a thread or callback that other jobs may wait for.
   */
  blame(error: unknown, wasThrown = false): boolean {
    const owner = this.contexts.ownerOf(error);
    // No other job waits for what the signal of an ended one has aborted.
    if (owner instanceof RunningTask && [owner, owner.resident].some((task) => wasAborted(task, error))) return true;
    const holder = typeof owner === 'object' ? owner.holder : undefined;
    const blame =
      holder instanceof RunningTask && this.residents.get(holder.id)?.isEnding ? { job: holder } : this.#blameOf(owner);
    if (typeof blame === 'object') this.blameOn(blame.job, error);
    if (wasThrown && blame === 'nobody' && holder?.mayLeave === true && !this.#watchesStalls) {
      this.#watchesStalls = true;
      void outside(() => this.#watchStalls());
    }
    return blame !== 'anybody';
  }

  async #watchStalls(): Promise<void> {
    const { watchStalls } = await import('./stalls.ts'); // Loaded only when needed.
    watchStalls(
      this,
      () => this.#tasks.values(),
      (task) =>
        this.#agentRequests.isWaiting || this.waitsForCaller ? 'own' : (this.#leftovers.awaitedBy?.(task) ?? 'own'),
    );
  }

  protected blameOn(owner: Owner, error: unknown): void {
    if (owner instanceof Validation) return owner.fail(thrown(error, this.codec));
    if (!(owner instanceof RunningTask)) return;
    owner.blame(error);
    // It may have damaged the state of the task in which it runs.
    owner.resident?.blame(error);
  }

  /** The process exits. Sends what its jobs have logged. */
  exiting(): void {
    for (const task of this.#tasks.values()) task.exiting();
    this.flush();
  }

  /** The tasks that have a caller: all except residents. */
  get called(): RunningTask[] {
    return [...this.#tasks.values()].filter((task) => !this.residents.has(task.id));
  }

  /** Aborts all tasks that have a caller. Returns a function that says whether they have ended. */
  abortAll(reason: string): () => boolean {
    const { called } = this;
    for (const task of called) task.abort(reason);
    for (const validation of this.#validations.values()) validation.isAborted = true;
    return () => called.every(({ isOver }) => isOver);
  }

  /** Counts printed lines for the job that printed them, if known. */
  printed(lines: number): void {
    const blame = this.#blameOf(this.contexts.owner);
    if (typeof blame === 'object' && blame.job instanceof RunningTask) blame.job.print(lines);
  }

  get isIdle(): boolean {
    return this.#tasks.size + this.#validations.size === 0;
  }

  get isReleasing(): boolean {
    return this.#heldObjects.isReleasing || this.locals.isClosing;
  }

  spoil(why: string): void {
    this.send({ type: 'fit', verdict: 'spoiled', why });
    if (this.isSpoiled) return;
    this.isSpoiled = true;
    for (const resident of this.residents.values()) resident.offerMove();
  }

  watchWork(allowsPools: boolean): ((ownThreads?: number) => Promise<string>) | undefined {
    return this.#leftovers.watchWork?.(allowsPools);
  }

  hasRequests(task: HostedTask): boolean {
    return this.#leftovers.hasRequests?.(task) === true;
  }

  afterRequests(then: () => void): void {
    if (this.#leftovers.afterRequests === undefined) then();
    else this.#leftovers.afterRequests(then);
  }

  get untracked(): Holder | undefined {
    return this.#untracked?.isOver === false ? this.#untracked.holder : undefined;
  }

  get isCrowded(): boolean {
    return this.#tasks.size > Math.max(1, this.residents.size);
  }

  get current(): RunningTask | undefined {
    const { owner } = this.contexts;
    return owner instanceof RunningTask && !owner.isOver ? owner : undefined;
  }

  get waitsForCaller(): boolean {
    return [...this.#tasks.values()].some(
      (task) => task.context.waitsForClient || (task instanceof StreamTask && task.isAhead),
    );
  }

  get mayBeForJobs(): boolean {
    const { owner } = this.contexts;
    return owner === undefined
      ? this.#untracked?.state === 'open'
      : owner === noJob || (owner instanceof RunningTask && owner.isOver);
  }

  step(task?: HostedTask): void {
    this.#heartbeat.step(task);
  }

  inside<T>(task: RunningTask, run: () => T): T {
    this.step(task);
    const isLone = task instanceof StreamTask && this.#tasks.size === 1;
    this.#ticks = isLone ? this.#ticks + 1 : 0;
    if (this.#ticks > maxTrackedTicks && this.contexts.stopTrackingOf(task)) this.#untracked = task;
    return this.contexts.inside(task, run);
  }

  as<T>(task: RunningTask, run: () => T): T {
    return this.contexts.as(task, run);
  }

  release(task: RunningTask, then: () => void): void {
    const isRefused = task.hasFailed && lackedValues.has(task.context);
    const how = task.isAskedAgain ? 'left' : isRefused ? 'refused' : 'disposed';
    if (this.#endsPrograms(task)) this.#leftovers.endPrograms?.(task, () => this.#heldObjects.end(task.id, how, then));
    else this.#heldObjects.end(task.id, how, then);
  }

  /** A shared process outlives its jobs, and the next attempt of a queued one must not meet its programs, or those of its children. */
  #endsPrograms(task: RunningTask): boolean {
    if (task.alone || this.#leftovers.hasPrograms?.(task) !== true) return false;
    // Code that still runs after a return most likely works for a neighbour, through a library that they share.
    if (!task.hasFailed && (this.#tasks.size > 1 || task.hasLatePromises)) return false;
    return task.isBackground;
  }

  ended(task: RunningTask): void {
    this.#tasks.delete(task.id);
    if (this.residents.size > 0) this.residents.delete(task.id);
    this.#metricsReporter.over();
    this.locals.ended(task);
    // Resources that a job starts in a resident belong to the resident.
    if (task.resident === undefined) this.#leftovers.ended?.(task, task.alone);
    const isWorn = task.job.kind === undefined && this.#wears?.() === true;
    if (isWorn && !task.alone) this.spoil('');
    this.step(task);
    this.#ticks = 0;
    this.#blame.ended(task);
    // After the job's remaining work in this tick, and written together with its end.
    if (task.alone) this.tick.atEnd(() => this.#checkLeftovers(task, isWorn));
    else if (this.#tasks.size === 0) this.flush(); // No other job could share the write.
  }

  #checkLeftovers(task: RunningTask, isWorn: boolean): void {
    this.#leftovers.check((verdict, why, hasOpened) => {
      if (hasOpened) this.#blame.leftConnections(task);
      if (isWorn && verdict !== 'spoiled') return this.send({ type: 'fit', verdict: 'spoiled', why: '' });
      this.send({ type: 'fit', verdict, why: why && why.replace(/^a job/, () => task.title) });
    });
  }

  #blameOf(owner: Owner | typeof noJob | undefined): Blame<Owner> {
    const sharesPool = (): boolean =>
      owner instanceof RunningTask &&
      (owner.mayLeave ? this.#leftovers.isLent?.(owner) : !owner.alone && this.#leftovers.hasConnections) === true;
    const running = [...this.#tasks.values(), ...this.#validations.values()];
    return this.#blame.of(owner === noJob ? 'everybody' : owner, running, sharesPool);
  }

  #run(message: RunMessage): void {
    const job = this.#jobs.get(message.job);
    if (job === undefined) return this.#refuse(message, failure('unknown_job', `Unknown job "${message.job}".`));
    let args: unknown;
    let part: unknown;
    const inflows: Inflow[] = [];
    try {
      const special = job.kind?.codecOf(message, this);
      if (special !== undefined) args = special.unpack(message.args);
      else if (message.args.length > 0)
        args = this.#heldObjects.of(message.task, () =>
          withInflows(inflows, () => this.codec.large().unpack(message.args)),
        );
      if (mayHold(message.shard)) part = this.#heldObjects.of(message.task, () => this.codec.unpack(message.shard));
      if (job.refs === 'lazy') args = this.#withPlaceholders(message, args);
    } catch (error) {
      return this.#refuse(message, failure('protocol_error', `The arguments cannot be decoded: ${String(error)}`));
    }
    if (isBatchPart(message.shard) && !job.stream && job.kind === undefined)
      this.#startBatch({ host: this, message, job, args });
    else if (job.schema === undefined) this.#take({ host: this, message, job, args, inflows, part });
    else void this.#check({ host: this, message, job, args, inflows, part });
  }

  #startBatch(order: RunOptions): void {
    const { message, job } = order;
    const task = new BatchTask(order, (packed) => {
      const item = this.plainCodec.large().unpack(packed);
      const value = job.refs === 'lazy' ? this.#withPlaceholders(message, item) : item;
      return job.schema === undefined ? { value } : this.#validated(job, value);
    });
    this.add(task);
    this.begin(task);
  }

  /** Replaces references by placeholders. If the job has its own executor, they block on first use. */
  #withPlaceholders({ task, alone, timeLeft }: RunMessage, args: unknown): unknown {
    const deadline = timeLeft < 0 ? undefined : this.clock.now() + timeLeft;
    const waits = alone ? this.#lazyValues : undefined;
    return swapRefs(args, (ref) => waits?.of(ref, this.store, task, deadline) ?? lazy(ref));
  }

  /** Validates the arguments with the job's schema, which may be asynchronous. */
  async #check(order: RunOptions): Promise<void> {
    const { message, job, args } = order;
    const checking = new Validation(message.task, this);
    this.#validations.set(message.task, checking);
    const validated = this.contexts.inside(checking, () => this.#validated(job, args));
    const checked = await Promise.race([validated, checking.failed]);
    this.#validations.delete(message.task);
    if (checking.isAborted)
      this.#heldObjects.end(message.task, 'refused', () => this.send({ type: 'stopped', task: message.task }));
    else if ('code' in checked) this.#refuse(message, checked);
    else this.#take({ ...order, args: checked.value });
  }

  async #validated({ name, schema }: RunnableJob, args: unknown): Promise<Failure | { readonly value: unknown }> {
    try {
      const result = (await schema?.['~standard'].validate(args)) as SchemaResult<unknown>;
      if (result.issues === undefined) return result;
      const text = describeIssues(result.issues);
      return failure('invalid_args', `Invalid arguments for job "${name}". ${text}`, text);
    } catch (error) {
      return thrown(error, this.codec); // an error in the schema's own code
    }
  }

  #take(order: RunOptions): void {
    const { message, job } = order;
    if (job.kind !== undefined) {
      const refusal = job.kind.start(order, this);
      return refusal && this.#refuse(message, refusal);
    }
    const task = job.stream ? new StreamTask(order) : new FunctionTask(order);
    this.add(task);
    this.begin(task);
  }

  add(task: RunningTask): void {
    this.#tasks.set(task.id, task);
  }

  begin(task: RunningTask): void {
    this.send({ type: 'taken', task: task.id });
    if (hasTracer()) task.beginSpan();
    task.begin();
  }

  #refuse({ task, alone }: RunMessage, failed: Failure): void {
    this.#heldObjects.end(task, 'refused', () => {
      this.send({ type: 'failed', task, ...failed });
      if (alone) this.send({ type: 'fit', verdict: 'clean', why: '' });
    });
  }

  #stream(id: number): StreamTask | undefined {
    const task = this.#tasks.get(id);
    return task instanceof StreamTask ? task : undefined;
  }

  #abort(id: number, reason: string): void {
    const [checking, task] = [this.#validations.get(id), this.#tasks.get(id)];
    if (checking !== undefined) checking.isAborted = true;
    else task?.abort(reason);
    if (reason === abandonIfWaiting && task !== undefined && !this.#heartbeat.mayStarve(task)) task.skip();
    if (this.#validations.has(id) || this.#tasks.has(id)) this.send({ type: 'heard', task: id });
  }

  /** The job whose code is running, if known. Otherwise the only job. */
  get running(): RunningTask | undefined {
    const { owner } = this.contexts;
    if (owner instanceof RunningTask) return owner;
    const [only, other] = this.#tasks.values();
    return other === undefined ? only : undefined;
  }

  ask(task: RunningTask, operation: string, payload: Uint8Array): Promise<Uint8Array> {
    return this.#agentRequests.add((request) =>
      this.send({ type: 'request', task: task.id, request, operation, payload }),
    );
  }

  /** A request belongs to the job whose code is running. If that is unknown, it is sent for any job. */
  get #asker(): RunningTask | undefined {
    const [any] = this.#tasks.values();
    const { owner } = this.contexts;
    return owner instanceof RunningTask ? owner : any;
  }

  #ask(operation: string, payload: Uint8Array): Promise<Uint8Array> {
    const task = this.#asker;
    if (task === undefined) return Promise.reject(new Error('No job is running here any more.'));
    return this.ask(task, operation, payload);
  }
}

function wasAborted(task: unknown, error: unknown): boolean {
  return task instanceof RunningTask && task.isOver && task.context.isAbortError(error);
}
