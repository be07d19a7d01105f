// The pool of a node's executors. A request passes through these steps:
//
//   acquire, request   ask `decide`, and take an executor, wait in `Waiters` or are refused
//   #serve             gives free executors to waiting requests
//   release            an exclusive executor settles: it becomes a spare if its job left nothing behind, or ends
//
// `CpuAdmission` and `Demand` bound the pool's growth, `JobPrefetch` queues short jobs inside busy executors,
// `Suspensions` handles jobs that wait for children, `IdleEvictor` ends surplus executors, and `MemoryGuard`
// those for which the container has no memory.

import { totalmem } from 'node:os';
import { onAbort } from '@muster/base';
import { Registry } from '@muster/metrics';
import { ClusterError, systemClock } from '@muster/rexi';
import type {
  PendingJob,
  Ticket,
  Executor,
  Executors,
  JobEntry,
  RoomForParents,
  Suspension,
  ExecutorRequest,
} from '../contract/executor.ts';
import { capacity } from './capacity.ts';
import type { Decision, Occasion, Refusal } from './decide.ts';
import { decide } from './decide.ts';
import { Demand, keyOf } from './demand.ts';
import { JobPrefetch } from './job-prefetch.ts';
import { Launcher } from './launcher.ts';
import { CpuAdmission } from './cpu-admission.ts';
import { maxBusy, BuiltinActorQuota } from './builtin-actor-quota.ts';
import { processOf } from './pool-entry.ts';
import { StarvationGuard } from './starvation-guard.ts';
import { Priorities } from './priorities.ts';
import { ReplacementLog } from './replacement-log.ts';
import { ExecutorSpawner } from './executor-spawner.ts';
import { toErrorStream } from './error-stream.ts';
import { oneLine } from '../log/log.ts';
import type { PoolOptions, PoolSettings } from './pool-options.ts';
import { endSettings, growthSettings, poolSettings } from './pool-options.ts';
import { PoolMetrics } from './pool-metrics.ts';
import type { ExecutorListener, ExecutorSource, PooledExecutor, PoolEntry } from './pool-entry.ts';
import type { PoolRequest } from './requests.ts';
import { isExclusive, isForActor, takesTurns } from './requests.ts';
import { extraCapacity, freeCapacityOf, isIdle, isSuspended, tasksOf, willBeFree } from './entries.ts';
import { defaultSuspended, Suspensions } from './suspensions.ts';
import { IdleEvictor } from './idle-evictor.ts';
import { Waiter, Waiters } from './waiters.ts';
import type { Verdict } from '../wire/messages.ts';

/** How long an executor may take after its job until it is idle, in ms. Then it is replaced. */
const settleTimeoutMs = 1_000;

/** A stream without a shard may be a feed, which never ends. Other streams wait for its executor for this many ms. */
const feedMs = 3_000;

/** For a request that does not wait. */
const noReceiver: Waiter['receiver'] = { granted: () => undefined, refused: () => undefined };

/**
 * Starts a pool of executors with its reaper. Resolves when the first executor has loaded the jobs module and reported its
 * jobs.
 * @throws ClusterError `unavailable` if the module cannot be loaded; its `cause` is the executor's error. `bad_options` if a
 * running node uses the data directory.
 */
export async function startPool(options: PoolOptions): Promise<Executors> {
  const { jobs, node, spawnLimits = {}, clock = systemClock, metrics = new Registry() } = options;
  const settings = { ...poolSettings(options), ...growthSettings(options), ...endSettings(options) };
  const tell = options.warn ?? toErrorStream();
  const warn = (line: string): void => tell(oneLine(line));
  const launcher = await Launcher.open(options, { clock, warn });
  const pool = new Pool({ ...settings, jobs, node, spawnLimits, clock, warn, metrics }, launcher);
  try {
    await Promise.all([pool.open(), capacity.memory < totalmem() && pool.guardMemory()]);
    return pool;
  } catch (error) {
    await pool.close();
    throw error;
  }
}

/**
 * Lends executors to the jobs and actors of a node, and reuses or ends them afterwards. `decide` says which executor a request gets.
 * `ExecutorSpawner` starts as many as `Demand` asks for.
 */
export class Pool<E extends PooledExecutor = PooledExecutor> implements Executors {
  readonly #settings: PoolSettings;
  readonly #launcher: ExecutorSource<E>;
  readonly #spawner: ExecutorSpawner<E>;
  readonly #builtins: BuiltinActorQuota = new BuiltinActorQuota();
  readonly #entries: Set<PoolEntry> = new Set();
  readonly #byExecutor: Map<Executor, PoolEntry> = new Map();
  readonly #waiters: Waiters = new Waiters();
  readonly #suspensions: Suspensions;
  readonly #starvation: StarvationGuard;
  readonly #evictor: IdleEvictor;
  readonly #metrics: PoolMetrics;
  readonly #cpu: CpuAdmission;
  readonly #prefetch: JobPrefetch;
  readonly #priorities: Priorities;
  readonly #demand: Demand;
  readonly #replacements: ReplacementLog;
  #closing: Promise<void> | undefined;
  /** A suspended executor resumed, so there may be too many. */
  #mayExceed = false;
  /** Waiting jobs are about to get executors. */
  #serving = false;

  constructor(settings: PoolSettings, launcher: ExecutorSource<E>) {
    this.#settings = settings;
    this.#launcher = launcher;
    this.#replacements = new ReplacementLog(settings);
    this.#metrics = new PoolMetrics(settings.clock, this.#entries, settings.metrics);
    this.#cpu = new CpuAdmission({
      ...settings,
      waiters: this.#waiters,
      changed: () => this.#serveSoon(),
      stuck: (entry) => this.#prefetch.stuck(entry),
      report: () => {
        for (const request of this.#demand.waitingForProcessor())
          if (isExclusive(request)) request.waitsForProcessor?.();
      },
    });
    this.#prefetch = new JobPrefetch({
      cpu: this.#cpu,
      waiters: this.#waiters,
      isCrowded: () => this.#mayExceed || !this.#suspensions.isEmpty,
      changed: () => this.#serveSoon(),
    });
    this.#priorities = new Priorities(settings, this.#entries);
    this.#demand = new Demand(settings, this.#entries, this.#cpu, this.#waiters);
    this.#starvation = new StarvationGuard(settings.clock);
    this.#evictor = new IdleEvictor({
      ...settings,
      spares: (spawnKey) => this.#demand.sparesOf(spawnKey),
      isMemoryShort: () => this.#demand.isMemoryShort,
      entries: this.#entries,
      end: (entry, why) => this.#spawner.end(entry, why),
    });
    this.#suspensions = new Suspensions({
      ...settings,
      entries: this.#entries,
      freed: () => this.#serve(),
      resumed: () => {
        this.#mayExceed = true;
        this.#endUnused();
      },
    });
    this.#spawner = new ExecutorSpawner<E>({
      ...settings,
      launcher,
      entries: this.#entries,
      waiters: this.#waiters,
      demand: this.#demand,
      listener: (entry) => this.#listenerOf(entry),
      changed: () => this.#fill(),
      serve: () => {
        if (this.#serving) this.#serve();
      },
    });
  }

  get jobs(): ReadonlyMap<string, JobEntry> {
    return this.#spawner.jobs;
  }

  get jobsRelease(): string | undefined {
    return this.#spawner.jobsRelease;
  }

  get trouble(): string | undefined {
    return this.#spawner.trouble;
  }

  get processes(): NonNullable<Executors['processes']> {
    const all = [...this.#entries].flatMap((entry) => processOf(entry) ?? []);
    return { all, most: this.#settings.limits.executors };
  }

  /** Number of executors, including those that are starting or ending. */
  get size(): number {
    return this.#entries.size;
  }

  open(): Promise<void> {
    return this.#spawner.open();
  }

  /** Keeps the node's container from running out of memory. */
  async guardMemory(): Promise<void> {
    const { MemoryGuard } = await import('./memory-guard.ts'); // Loaded only when needed.
    if (this.#closing === undefined) this.#demand.guard = new MemoryGuard(this.#settings.clock, this.#entries);
  }

  reload(): Promise<void> {
    return this.#spawner.reload();
  }

  acquire(wanted: ExecutorRequest, getSignal?: () => AbortSignal): Executor | Promise<Executor> {
    const request = this.#toPoolRequest(wanted);
    if (!this.#admits(request)) return Promise.reject(this.#spawner.unavailable('The node is closing.'));
    const measured = request.kind === 'generator' ? this.#waiterFor(request, noReceiver) : undefined;
    const decision = this.#decide(request, 'arrival', measured);
    if (decision.do === 'take') {
      const { entry } = decision;
      const wasSpare = entry.state.is === 'spare';
      this.#waiters.served(request);
      const taken = this.#take(entry, request);
      if (measured !== undefined) this.#cpu.began(entry, measured);
      if (wasSpare) this.#fill();
      return taken;
    }
    if (decision.evict !== undefined) this.#evict(decision.evict);
    if (decision.do === 'refuse') return Promise.reject(this.#errorOf(decision));
    const signal = getSignal?.();
    if (signal?.aborted === true) return Promise.reject(signal.reason as Error);
    return new Promise((resolve, reject) => {
      const unlisten = signal && onAbort(signal, () => (waiter.abort(), reject(signal.reason as Error)));
      const granted = (executor: Executor): void => (unlisten?.(), resolve(executor));
      const waiter = this.#waiterFor(request, { granted, refused: (error) => (unlisten?.(), reject(error)) });
      this.#wait(waiter);
    });
  }

  request(job: PendingJob): Ticket {
    const { name, incarnation, priority, spawnLimits, waitsForProcessor } = job;
    const spawnKey = spawnLimits === undefined ? this.#demand.defaultSpawnKey : keyOf(spawnLimits);
    const request = { kind: 'function', name, incarnation, priority, spawnKey, waitsForProcessor } as const;
    const waiter = this.#waiterFor(request, job);
    if (!this.#admits(request)) {
      job.refused(this.#spawner.unavailable('The node is closing.'));
      return waiter;
    }
    const decision = this.#decide(request, 'arrival', waiter);
    if (decision.do === 'take') {
      this.#grant(decision.entry, waiter);
      this.#fill();
      return waiter;
    }
    if (decision.evict !== undefined) this.#evict(decision.evict);
    if (decision.do === 'refuse') job.refused(this.#errorOf(decision));
    else if (decision.prefetch === true && this.#prefetch.send(waiter, Infinity)) this.#cpu.pressed();
    else if (decision.for === 'prefetch') {
      this.#enqueue(waiter);
      this.#prefetch.joined(waiter);
    } else this.#wait(waiter);
    return waiter;
  }

  /** Adds the facts that only the pool knows. */
  #toPoolRequest(request: ExecutorRequest): PoolRequest {
    const spawnLimits = 'spawnLimits' in request ? request.spawnLimits : undefined;
    const spawnKey = spawnLimits === undefined ? this.#demand.defaultSpawnKey : keyOf(spawnLimits);
    if (request.kind === 'shared') {
      // Each shared call comes here, and a spread is slow.
      const { kind, incarnation, priority, leavesOneFree = false, group } = request;
      return { kind, incarnation, priority, leavesOneFree, group, spawnKey };
    }
    if (request.kind !== 'generator') return { spawnKey, ...request };
    const { name, isRead } = request;
    const isFinite = this.jobs.get(name)?.isFinite === true;
    return { spawnKey, ...request, isFinite, isRead: isFinite || isRead, mayRequest: isFinite && !isRead };
  }

  #waiterFor(request: PoolRequest, receiver: Waiter['receiver']): Waiter {
    const waiter = new Waiter(request, receiver, this.#withdraw);
    this.#cpu.classify(waiter);
    return waiter;
  }

  /** Prepares the pool for a new request. False: the node is closing. */
  #admits({ spawnKey }: PoolRequest): boolean {
    this.#demand.note(spawnKey);
    if (this.#closing !== undefined) return false;
    if (this.#launcher.wasReplaced?.() === true) this.#leaveInstalledBuild();
    return true;
  }

  /** Calls `decide` with the present state. `waiter` gives the request's flow, and `before` replaces the waiting requests. */
  #decide(
    request: PoolRequest,
    occasion: Occasion,
    waiter?: Waiter,
    before?: readonly PoolRequest[],
  ): Decision<PoolEntry> {
    const { limits } = this.#settings;
    return decide(request, {
      occasion,
      limits,
      entries: this.#entries,
      areSparesPromised: this.#serving && this.#waiters.size > 0,
      prefetch: occasion === 'arrival' && waiter !== undefined ? this.#prefetch.stateFor(waiter) : undefined,
      waiting: () => before ?? this.#waiters.requests,
      areProcessorsTaken: () => waiter !== undefined && this.#cpu.areProcessorsTaken(waiter),
      entriesWithMemory: () => this.#demand.usableBy(request),
      freeCapacity: () => this.#demand.freeCapacity,
      hasMemoryForGenerators: () => this.#demand.hasMemoryForGenerators,
      exceedsQuota: () => !this.#builtins.admits(request.incarnation, this.#waiters.requests, limits),
      cannotStart: () => this.#spawner.hopeless,
    });
  }

  #errorOf({ because }: Refusal<PoolEntry>): Error {
    if (because === 'full') return this.#overloaded();
    if (because === 'cannotStart') return this.#spawner.unavailable('No executor can be started.');
    const busy = maxBusy(this.#settings.limits);
    return this.#overloaded(
      `Queues, workflows or actors have ${busy} busy processes beside the executors of this node. Mend any handlers that never end, since each can leave one behind. Otherwise raise "executors", or add nodes.`,
    );
  }

  #evict(entry: PoolEntry): void {
    this.#spawner.end(entry, 'its slot is needed');
  }

  #wait(waiter: Waiter): void {
    this.#enqueue(waiter);
    if (isForActor(waiter.request)) this.#attempt(waiter, 'unblock');
    this.#prefetch.feed();
    this.#fill();
  }

  #enqueue(waiter: Waiter): void {
    waiter.since = this.#settings.clock.now();
    this.#waiters.add(waiter);
    this.#cpu.pressed();
  }

  readonly #withdraw = (waiter: Waiter): void => {
    const entry = waiter.sentTo && this.#byExecutor.get(waiter.sentTo);
    if (entry === undefined) this.#waiters.remove(waiter);
    else this.#prefetch.recall(entry);
  };

  /** Recalled jobs wait here again, before the later ones of their flow. */
  #returned(waiters: readonly Waiter[]): void {
    const later = [...(this.#waiters.flows.get(waiters[0]?.flow ?? '-') ?? [])];
    for (const waiter of later) this.#waiters.remove(waiter);
    for (const waiter of [...waiters, ...later]) {
      waiter.sentTo = undefined;
      this.#cpu.classify(waiter);
      if (waiter.isWithdrawn) waiter.receiver.refused(new ClusterError('cancelled', 'The job no longer waits.'));
      else if (this.#closing === undefined) this.#waiters.add(waiter);
      else waiter.receiver.refused(this.#spawner.unavailable('The node is closing.'));
    }
    this.#cpu.pressed();
    this.#serveSoon();
  }

  #lost(waiters: readonly Waiter[], cause: string): void {
    const error = new ClusterError('executor_lost', `The job's executor died: ${cause}.`, { detail: cause });
    for (const waiter of waiters) {
      waiter.sentTo = undefined;
      waiter.receiver.refused(error);
    }
  }

  release(executor: Executor): void {
    const entry = this.#byExecutor.get(executor);
    if (entry === undefined) return;
    const used = entry.executor?.used === true;
    if (used) this.#spawner.succeeded();
    entry.hasRunJobs ||= used;
    const { state } = entry;
    if (state.is === 'exclusive') return used ? this.#settle(entry) : this.#makeSpare(entry);
    if (state.is !== 'shared') return;
    if (state.tasks === 1 && !used && !state.retired) return this.#makeSpare(entry);
    state.tasks -= 1;
    if (tasksOf(entry) === 0) this.#evictor.idle(entry);
    if (entry.returning || (entry.isBuiltin && tasksOf(entry) === 0)) entry.acceptsJobs = false;
    this.#endIfDone(entry);
    // Other jobs may have waited to see whether an aborted one ends.
    if (this.#waiters.size > 0 || !this.#suspensions.isEmpty) this.#serve();
  }

  setRead(executor: Executor, isRead: boolean): void {
    const entry = this.#byExecutor.get(executor);
    if (entry?.state.is !== 'exclusive') return;
    entry.state = { ...entry.state, isRead };
    if (!isRead) this.#refuseHopeless();
  }

  suspend(executor: Executor): Suspension | undefined {
    const entry = this.#byExecutor.get(executor);
    return entry && this.#suspensions.suspend(entry);
  }

  roomForParents(): RoomForParents {
    const { suspended: most = defaultSuspended } = this.#settings.limits;
    const waiting = [...this.#entries].filter(isSuspended).length;
    return {
      most,
      waiting,
      isMemoryShort: this.#demand.isMemoryShort,
      isMemoryAmple: () => this.#demand.hasMemoryForGenerators,
      isMemoryFull: () => this.#demand.isMemoryFull,
    };
  }

  offer(executor: Executor, give: () => void): () => void {
    const entry = this.#byExecutor.get(executor);
    if (entry === undefined) return () => undefined;
    entry.offers.add(give);
    this.#builtins.changed(entry);
    if (this.#waiters.size > 0) this.#fill();
    return () => {
      if (!entry.offers.delete(give)) return;
      this.#builtins.changed(entry);
      if (this.#waiters.size === 0) return;
      this.#spawner.fill();
      this.#reviewActors();
    };
  }

  keep(executor: Executor): void {
    const entry = this.#byExecutor.get(executor);
    if (entry?.returning !== true) return;
    entry.returning = false;
    this.#builtins.changed(entry);
    this.#serve();
  }

  whenReplaced(executor: Executor, move: () => void): () => void {
    const entry = this.#byExecutor.get(executor);
    entry?.moves.add(move);
    if (entry?.isReplaced === true) this.#settings.clock.soon(() => this.#move(entry));
    return () => void entry?.moves.delete(move);
  }

  replace(executor: Executor, why: string): void {
    const entry = this.#byExecutor.get(executor);
    if (entry?.acceptsJobs === true) this.#fit(entry, 'spoiled', why);
  }

  whenClean(executor: Executor, then: () => void): void {
    const entry = this.#byExecutor.get(executor);
    if (entry?.state.is === 'settling' || entry?.state.is === 'ending') (entry.awaited ??= []).push(then);
    else then();
  }

  #cleaned(entry: PoolEntry): void {
    const { awaited } = entry;
    entry.awaited = undefined;
    if (awaited !== undefined) for (const then of awaited) then();
  }

  retire(incarnation: string): void {
    const error = this.#spawner.unavailable('The incarnation has ended.');
    this.#waiters.refuse(error, (request) => !isExclusive(request) && request.incarnation === incarnation);
    this.#stopReusing([...this.#entries].filter(({ clients }) => clients.has(incarnation)));
    for (const entry of this.#entries) {
      const { state } = entry;
      if (state.is !== 'shared' || state.incarnation !== incarnation) continue;
      entry.state = { ...state, retired: true };
      this.#endIfDone(entry);
    }
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#waiters.refuse(this.#spawner.unavailable('The node is closing.'));
    this.#cpu.stop();
    this.#demand.guard?.stop();
    this.#evictor.stop();
    this.#priorities.stop();
    await this.#spawner.stop();
    await Promise.all(Array.from(this.#entries, (entry) => this.#spawner.retire(entry, 'the node is closing')));
    await this.#launcher.close();
  }

  #take(entry: PoolEntry, request: PoolRequest): Executor {
    const { kind, incarnation } = request;
    const executor = entry.executor as PooledExecutor;
    const { state } = entry;
    // A prefetched job may have begun just before its executor died.
    if (state.is === 'ending') return executor;
    const isAlone = kind === 'function' || kind === 'generator';
    if (state.is !== 'shared') executor.lend(isAlone ? 'exclusive' : 'shared');
    entry.verdict = undefined;
    entry.job = isAlone ? request.name : undefined;
    entry.willOffer = kind === 'actor' || kind === 'builtin' ? request.willOffer : undefined;
    if (this.#settings.leftovers === 'keep' && this.#settings.outlivesClients === true) entry.clients.add(incarnation);
    if (kind === 'function') entry.state = { is: 'exclusive', parks: false };
    else if (kind === 'generator') {
      if (request.isFinite) entry.warmFor = request.name;
      if (request.isRead) entry.state = { is: 'exclusive', parks: true, isRead: true };
      else this.#markAsNewStream(entry);
    } else {
      const group = kind === 'shared' ? request.group?.() : undefined;
      if (state.is !== 'shared') entry.state = { is: 'shared', incarnation, tasks: 1, group, retired: false };
      else if ((state.tasks += 1) === 1) state.group = group;
    }
    if (kind === 'builtin') this.#builtins.add(entry);
    this.#priorities.lent(entry);
    return executor;
  }

  #markAsNewStream(entry: PoolEntry): void {
    const state = (entry.state = { is: 'exclusive', parks: true, isNew: true });
    this.#settings.clock.after(feedMs, () => {
      if (entry.state !== state) return;
      entry.state = { is: 'exclusive', parks: true };
      this.#refuseHopeless();
    });
  }

  /** A stream has got its turn. Those that wait behind it are not refused at once, since it will probably end soon. */
  #markTurn(entry: PoolEntry, request: PoolRequest): void {
    if (!takesTurns(request)) return;
    entry.turn?.cancel();
    entry.turn = this.#settings.clock.after(feedMs, () => {
      entry.turn = undefined;
      this.#refuseHopeless();
    });
  }

  /** Gives the executor to a job that bypasses the queue. */
  #grant(entry: PoolEntry, waiter: Waiter): void {
    const { request, receiver, isSent } = waiter;
    if (!isSent) this.#waiters.remove(waiter);
    this.#waiters.served(request);
    const executor = this.#take(entry, request);
    this.#began(entry, waiter);
    waiter.sentTo = undefined;
    receiver.granted(executor, isSent);
    this.#prefetch.feed();
  }

  /** Gives free executors to waiting jobs, in order. */
  #serve(): void {
    this.#suspensions.serve();
    this.#serveRound('serve');
    this.#prefetch.feed();
    this.#refuseHopeless();
    this.#fill();
  }

  /** Actors go before calls, since a steady load of calls would use every new executor first. Then the overtaken calls go first. */
  #serveActors(): void {
    const waiters = this.#waiters;
    if (waiters.others === 0 || !waiters.requests.some(isForActor)) return;
    // An executor may have started beyond the maximum for these.
    this.#serveRound('builtins');
    const { size } = waiters;
    if (this.#starvation.callsGoFirst) {
      this.#serveRound('calls');
      if (waiters.size < size) return this.#starvation.served();
    }
    this.#serveRound('actors');
    if (waiters.size < size) this.#starvation.passed(waiters.all);
  }

  #serveRound(occasion: Occasion): void {
    this.#waiters.serve(
      (waiter) => this.#attempt(waiter, occasion),
      (waiter) => isHeld(this.#decide(waiter.request, occasion, waiter)),
    );
  }

  /** Performs the decision for a waiting request. Returns its executor, or `held` if it waits for processors or memory. */
  #attempt(waiter: Waiter, occasion: Occasion): Executor | 'held' | undefined {
    const decision = this.#decide(waiter.request, occasion, waiter);
    if (decision.do === 'take') {
      const wasSpare = decision.entry.state.is === 'spare';
      const executor = this.#take(decision.entry, waiter.request);
      if (wasSpare && this.#waiters.size > 1) this.#markTurn(decision.entry, waiter.request);
      this.#began(decision.entry, waiter);
      return executor;
    }
    if (decision.evict !== undefined) this.#evict(decision.evict);
    return isHeld(decision) ? 'held' : undefined;
  }

  #began(entry: PoolEntry, waiter: Waiter): void {
    if (entry.state.is === 'ending') return;
    this.#cpu.began(entry, waiter);
    this.#prefetch.began(entry, waiter);
  }

  /** Refuses jobs that could only wait for an executor that may never be released. */
  #refuseHopeless(): void {
    if (this.#waiters.size === 0) return;
    if ([...this.#entries].some(willBeFree) && !this.#hasWaitingActor) return;
    const before: PoolRequest[] = [];
    this.#waiters.refuse(this.#overloaded(), (request) => {
      const decision = this.#decide(request, 'review', undefined, before);
      if (decision.do === 'refuse') return true;
      if (decision.do === 'wait' && decision.evict !== undefined) this.#evict(decision.evict);
      before.push(request);
      return false;
    });
  }

  /** When a suspended executor resumes, there may be too many. Then an unused one ends. */
  #endUnused(): void {
    const { limits } = this.#settings;
    this.#mayExceed &&=
      freeCapacityOf(this.#entries, limits) + extraCapacity(this.#entries, this.#waiters.requests, limits) < 0;
    if (!this.#mayExceed) return;
    // Ends the newest one, since the others have loaded more.
    const unused = [...this.#entries].findLast((entry) => entry.state.is === 'spare' || isIdle(entry));
    if (unused !== undefined) this.#evict(unused);
  }

  #fill(): void {
    this.#suspensions.serve();
    this.#spawner.fill();
  }

  #listenerOf(entry: PoolEntry): ExecutorListener {
    return {
      loaded: (table, unkept) => this.#loaded(entry, table, unkept),
      broken: (message, stack) => this.#spawner.broken(entry, message, stack),
      fit: (verdict, why, next) =>
        next === undefined ? this.#fit(entry, verdict, why) : this.#grantPrefetched(entry, next),
      timed: (fit) => this.#cpu.timed(entry, fit),
      delayed: (why) => (why === 'asks' ? this.#prefetch.stuck(entry) : this.#prefetch.recall(entry)),
      returned: (waiters) => this.#returned(waiters),
      lost: (waiters, cause) => this.#lost(waiters, cause),
      counted: (growth) => this.#metrics.counted(entry, growth),
      ending: (cause, killed) => {
        this.#metrics.ended(entry, killed);
        this.#prefetch.recall(entry);
        this.#cpu.ended(entry);
        this.#spawner.ending(entry, cause, killed);
        if (this.#waiters.size > 0) this.#serveSoon();
      },
      gone: () => this.#gone(entry),
    };
  }

  #loaded(entry: PoolEntry, jobs: readonly JobEntry[], unkept: string = ''): void {
    if (entry.state.is !== 'starting') return;
    this.#byExecutor.set(entry.executor as E, entry);
    if (entry.anew) this.#cpu.reset(entry);
    const isReload = this.#spawner.loaded(entry, jobs, unkept);
    // Executors with the old module end after their running jobs. So do those that were started before the outcome was known.
    if (isReload) this.#stopReusing([...this.#entries].filter((other) => other !== entry));
    this.#metrics.started(entry);
    this.#demand.loaded(entry);
    this.#makeSpare(entry);
  }

  /**
   * Another build of Muster was installed, so running executors can no longer load its unused parts. Replaces them with
   * executors that start from the kept files.
   */
  #leaveInstalledBuild(): void {
    // The executors of built-in actors stay: they never end, so they would leave no capacity to replace the others.
    const old = [...this.#entries].filter(({ isBuiltin }) => !isBuiltin);
    this.#stopReusing(old);
    for (const entry of old) if (entry.state.is === 'shared') this.#replace(entry);
  }

  #stopReusing(entries: readonly PoolEntry[]): void {
    for (const entry of entries) {
      entry.acceptsJobs = false;
      this.#prefetch.recall(entry);
      this.#endIfDone(entry);
    }
  }

  /** Its job has left nothing behind, and the next prefetched one begins. */
  #grantPrefetched(entry: PoolEntry, next: Waiter): void {
    this.#cleaned(entry);
    this.#grant(entry, next);
  }

  #fit(entry: PoolEntry, verdict: Verdict, why: string): void {
    entry.verdict = verdict;
    entry.why = why;
    if (verdict === 'spoiled') entry.acceptsJobs = false;
    if (verdict === 'spoiled' && why !== '') this.#blame(entry, why);
    if (entry.state.is === 'settling') this.#settled(entry);
    else if (!entry.acceptsJobs) this.#endIfDone(entry);
    if (verdict === 'spoiled' && entry.state.is === 'shared') this.#replace(entry);
  }

  #blame(entry: PoolEntry, why: string): void {
    entry.isUnclean = true;
    this.#replacements.add(why);
  }

  /**
   * Stops counting a spoiled shared executor, since its other jobs may run for hours, and new jobs must not be refused
   * for that long. So there may be twice as many executors.
   */
  #replace(entry: PoolEntry): void {
    const replaced = [...this.#entries].filter(({ isReplaced }) => isReplaced).length;
    entry.awaitsReplacement = !entry.isReplaced && replaced >= this.#settings.limits.executors;
    if (entry.awaitsReplacement) return;
    entry.isReplaced = true;
    this.#move(entry);
    this.#serve();
  }

  #move({ moves }: PoolEntry): void {
    const waiting = [...moves];
    moves.clear();
    for (const move of waiting) move();
  }

  /** Its job has ended. It is reused if the job left nothing behind. */
  #settle(entry: PoolEntry): void {
    entry.state = { is: 'settling' };
    // Even in an executor that accepts no jobs, a prefetched one may have begun.
    const isDecided =
      entry.verdict !== undefined || (!entry.acceptsJobs && (entry.executor?.prefetched?.size ?? 0) === 0);
    if (isDecided) return this.#settled(entry);
    const isWatched = entry.settlesBy !== undefined;
    entry.settlesBy = this.#settings.clock.now() + settleTimeoutMs;
    if (!isWatched) this.#watchSettling(entry, settleTimeoutMs);
  }

  /** Ends an executor that does not settle in time. One timer serves all of its jobs within a second. */
  #watchSettling(entry: PoolEntry, ms: number): void {
    const { clock } = this.#settings;
    clock.after(ms, () => {
      const left = (entry.settlesBy ?? 0) - clock.now();
      if (entry.state.is === 'settling' && left > 0) return this.#watchSettling(entry, left);
      entry.settlesBy = undefined;
      if (entry.state.is !== 'settling') return;
      // After a stall of the agent, the verdict may be unread, and the next job running.
      if ((entry.executor?.prefetched?.size ?? 0) > 0) return this.#settle(entry);
      entry.isUnclean = true;
      this.#spawner.end(entry, 'it was still busy after its job');
    });
  }

  #settled(entry: PoolEntry): void {
    const { executor, verdict, acceptsJobs } = entry;
    if (verdict === 'forked' && this.#launcher.hasDescendants(executor as E)) {
      this.#blame(entry, entry.why || 'a job left a program behind');
      return this.#spawner.end(entry, 'a job has left processes behind');
    }
    if (!acceptsJobs) return this.#spawner.end(entry, 'a job has left something behind');
    this.#cleaned(entry);
    if (this.#demand.isTooMuch(entry)) return this.#spawner.end(entry, 'memory is short');
    const burden = this.#demand.spareTooMuch();
    if (burden !== undefined) this.#spawner.end(burden, 'memory is short');
    const next = this.#prefetch.successor(entry);
    if (next === undefined) this.#makeSpare(entry);
    else this.#grant(entry, next);
  }

  /** The executor is free for any job. */
  #makeSpare(entry: PoolEntry): void {
    this.#evictor.returning(entry);
    entry.state = { is: 'spare' };
    entry.wasComputing = false;
    this.#prefetch.remove(entry);
    this.#cpu.ended(entry);
    this.#mayExceed ||= entry.isBuiltin;
    this.#builtins.remove(entry);
    this.#evictor.idle(entry);
    this.#endIfDone(entry);
    this.#endUnused();
    if (this.#waiters.size === 0) {
      this.#prefetch.spread();
      return this.#fill();
    }
    this.#serveActors();
    // The end of a job also frees a slot in its lane. The next job there may need this executor, and may come before
    // those that wait here.
    this.#serveSoon();
  }

  #serveSoon(): void {
    if (this.#serving) return;
    this.#serving = true;
    this.#settings.clock.soon(() => {
      this.#serving = false;
      this.#serve();
    });
  }

  /** Ends a spare that cannot be reused, and a shared one without tasks that cannot be reused or is retired. */
  #endIfDone(entry: PoolEntry): void {
    const { state, acceptsJobs } = entry;
    const retired = state.is === 'shared' && state.retired;
    const free = state.is === 'spare' || (state.is === 'shared' && tasksOf(entry) === 0);
    if (free && (!acceptsJobs || retired)) this.#spawner.end(entry, 'it cannot be reused');
  }

  #gone(entry: PoolEntry): void {
    this.#entries.delete(entry);
    this.#builtins.remove(entry);
    this.#metrics.gone(entry);
    const executor = entry.executor as E;
    this.#byExecutor.delete(executor);
    this.#cleaned(entry);
    this.#launcher.clear(executor).catch((error: unknown) => this.#settings.warn(String(error)));
    for (const other of this.#entries) if (other.awaitsReplacement && other.state.is === 'shared') this.#replace(other);
    for (const waiter of Array.from(this.#waiters.all)) this.#attempt(waiter, 'unblock');
    this.#fill();
    this.#reviewActors();
  }

  /** An actor may have waited for an executor that is no longer offered, or was beyond the maximum. It must be refused, so that it tries elsewhere. */
  #reviewActors(): void {
    if (this.#hasWaitingActor) this.#serveSoon();
  }

  get #hasWaitingActor(): boolean {
    return this.#waiters.others > 0 && this.#waiters.requests.some(({ kind }) => kind === 'actor');
  }

  #overloaded(message: string = `All ${this.#settings.limits.executors} executors are in use.`): ClusterError {
    return new ClusterError('overloaded', message, { node: this.#settings.node, detail: 'executors' });
  }
}

function isHeld(decision: Decision<PoolEntry>): boolean {
  return decision.do === 'wait' && decision.for === 'resources';
}
