import { onAbort } from '@muster/base';
import { Registry } from '@muster/metrics';
import { ClusterError, systemClock } from '@muster/rexi';
import type {
  Applicant,
  Ticket,
  Executor,
  Executors,
  Isolation,
  JobEntry,
  RoomForParents,
  Suspension,
  AcquireOptions,
} from '../contract/executor.ts';
import { Demand, keyOf } from './demand.ts';
import { HotExecutors } from './hot-executors.ts';
import { Launcher } from './launcher.ts';
import { Load } from './load.ts';
import { maxBusy, OwnPlaces } from './own-places.ts';
import { processOf } from './pool-slot.ts';
import { Overtaken } from './overtaken.ts';
import { Priorities } from './priorities.ts';
import { ReplacementLog } from './replacement-log.ts';
import { Starts } from './starts.ts';
import { toErrorStream } from './error-stream.ts';
import { oneLine } from '../log/log.ts';
import type { PoolOptions, PoolSettings } from './pool-options.ts';
import { endSettings, growthSettings, poolSettings } from './pool-options.ts';
import { PoolMetrics } from './pool-metrics.ts';
import type { ExecutorListener, ExecutorSource, PooledExecutor, PoolSlot } from './pool-slot.ts';
import type { ExecutorRequest } from './slots.ts';
import {
  choose,
  extraRoom,
  willBeFree,
  isActor,
  isIdle,
  isStream,
  isSuspended,
  findSlot,
  openTo,
  roomOf,
  tasksOf,
} from './slots.ts';
import { defaultSuspended, Suspensions } from './suspensions.ts';
import { Trim } from './trim.ts';
import { Waiter, Waiters } from './waiters.ts';
import type { Verdict } from '../wire/messages.ts';

/** How long an executor may take after its job until it is idle, in ms. Then it is replaced. */
const settleTimeoutMs = 1_000;

/** A stream without a shard may be a feed, which never ends. Other streams wait for its executor for so many ms. */
const feedMs = 3_000;

/** For a request that was served at once. */
const unheard: Waiter['applicant'] = { granted: () => undefined, refused: () => undefined };

/**
 * Starts a pool of executors with its reaper. Resolves when the first executor has loaded the jobs module and reported its
 * jobs.
 * @throws ClusterError `unavailable` if the module cannot be loaded; its `cause` is the executor's error. `bad_options` if a
 * running node uses the data directory.
 */
export async function startPool(options: PoolOptions): Promise<Executors> {
  const { jobs, node, make = {}, clock = systemClock, metrics = new Registry() } = options;
  const settings = { ...poolSettings(options), ...growthSettings(options), ...endSettings(options) };
  const tell = options.warn ?? toErrorStream();
  const warn = (line: string): void => tell(oneLine(line));
  const launcher = await Launcher.open(options, { clock, warn });
  const pool = new Pool({ ...settings, jobs, node, make, clock, warn, metrics }, launcher);
  try {
    await pool.open();
    return pool;
  } catch (error) {
    await pool.close();
    throw error;
  }
}

/** Assigns executors to jobs, and reuses or ends them afterwards. `Starts` adds as many as `Demand` asks for. */
export class Pool<E extends PooledExecutor = PooledExecutor> implements Executors {
  readonly #settings: PoolSettings;
  readonly #launcher: ExecutorSource<E>;
  readonly #starts: Starts<E>;
  readonly #own: OwnPlaces = new OwnPlaces();
  readonly #slots: Set<PoolSlot> = new Set();
  readonly #bySlot: Map<Executor, PoolSlot> = new Map();
  readonly #waiters: Waiters = new Waiters();
  readonly #suspensions: Suspensions;
  readonly #overtaken: Overtaken;
  readonly #trim: Trim;
  readonly #metrics: PoolMetrics;
  readonly #load: Load;
  readonly #hot: HotExecutors;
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
    this.#metrics = new PoolMetrics(settings.clock, this.#slots, settings.metrics);
    this.#load = new Load({
      ...settings,
      waiters: this.#waiters,
      changed: () => this.#serveSoon(),
      stuck: (slot) => this.#hot.stuck(slot),
      report: () => {
        for (const request of this.#demand.waitingForProcessor()) request.waitsForProcessor?.();
      },
    });
    this.#hot = new HotExecutors({
      load: this.#load,
      waiters: this.#waiters,
      isCrowded: () => this.#mayExceed || !this.#suspensions.isEmpty,
      changed: () => this.#serveSoon(),
    });
    this.#priorities = new Priorities(settings, this.#slots);
    this.#demand = new Demand(settings, this.#slots, this.#load, this.#waiters);
    this.#overtaken = new Overtaken(settings.clock);
    this.#trim = new Trim({
      ...settings,
      spares: (make) => this.#demand.sparesOf(make),
      isMemoryShort: () => this.#demand.isMemoryShort,
      slots: this.#slots,
      end: (slot, why) => this.#starts.end(slot, why),
    });
    this.#suspensions = new Suspensions({
      ...settings,
      slots: this.#slots,
      freed: () => this.#serve(),
      resumed: () => {
        this.#mayExceed = true;
        this.#endUnused();
      },
    });
    this.#starts = new Starts<E>({
      ...settings,
      launcher,
      slots: this.#slots,
      waiters: this.#waiters,
      demand: this.#demand,
      keeper: (slot) => this.#keeperOf(slot),
      changed: () => this.#fill(),
      serve: () => {
        if (this.#serving) this.#serve();
      },
    });
  }

  get jobs(): ReadonlyMap<string, JobEntry> {
    return this.#starts.jobs;
  }

  get jobsRelease(): string | undefined {
    return this.#starts.jobsRelease;
  }

  get trouble(): string | undefined {
    return this.#starts.trouble;
  }

  get processes(): NonNullable<Executors['processes']> {
    const all = [...this.#slots].flatMap((slot) => processOf(slot) ?? []);
    return { all, most: this.#settings.limits.executors };
  }

  /** Number of executors, including those that are starting or ending. */
  get size(): number {
    return this.#slots.size;
  }

  open(): Promise<void> {
    return this.#starts.open();
  }

  reload(): Promise<void> {
    return this.#starts.reload();
  }

  acquire(
    isolation: Isolation,
    incarnation: string,
    {
      name,
      left,
      parks = true,
      isRead,
      fresh = false,
      aside = false,
      leavesRoom = false,
      yields,
      isPatient = false,
      make,
      priority,
      waitsForProcessor,
    }: AcquireOptions = {},
  ): Executor | Promise<Executor> {
    const isFinite = name !== undefined && this.jobs.get(name)?.isFinite === true;
    const wish: ExecutorRequest = {
      name,
      isolation: isolation === 'exclusive' ? isolation : 'shared',
      incarnation,
      parks,
      isRead: isFinite || isRead,
      isFinite,
      mayRequest: isFinite && isRead !== true,
      fresh,
      aside,
      leavesRoom,
      yields,
      isPatient,
      priority,
      waitsForProcessor,
      make: make === undefined ? this.#demand.defaultMake : keyOf(make),
    };
    const isHeld = isFinite && this.#holdsBack(this.#waiterFor(wish, unheard));
    const found = this.#admit(wish) ?? (isHeld ? undefined : this.#find(wish));
    if (found instanceof Error) return Promise.reject(found);
    if (found !== undefined) {
      const wasSpare = found.state.is === 'spare';
      this.#waiters.served(wish);
      const taken = this.#take(found, wish);
      if (name !== undefined) this.#load.began(found, this.#waiterFor(wish, unheard));
      if (wasSpare) this.#fill();
      return taken;
    }
    const signal = left?.();
    if (signal?.aborted === true) return Promise.reject(signal.reason as Error);
    return new Promise((resolve, reject) => {
      const unlisten = signal && onAbort(signal, () => (waiter.abort(), reject(signal.reason as Error)));
      const granted = (executor: Executor): void => (unlisten?.(), resolve(executor));
      const waiter = this.#waiterFor(wish, { granted, refused: (error) => (unlisten?.(), reject(error)) });
      this.#wait(waiter);
    });
  }

  request(applicant: Applicant): Ticket {
    const { name, incarnation, priority, waitsForProcessor } = applicant;
    const make = applicant.make === undefined ? this.#demand.defaultMake : keyOf(applicant.make);
    const waiter = this.#waiterFor(
      { name, isolation: 'exclusive', incarnation, parks: false, make, priority, waitsForProcessor },
      applicant,
    );
    const refusal = this.#admit(waiter.wish);
    const isDecided = this.#hot.willTake(waiter);
    const found = refusal ?? (isDecided || this.#holdsBack(waiter) ? undefined : this.#find(waiter.wish));
    if (found instanceof Error) applicant.refused(found);
    else if (found !== undefined) {
      this.#grant(found, waiter);
      this.#fill();
    } else if (this.#hot.sendAhead(waiter)) this.#load.pressed();
    else if (isDecided) {
      this.#joinLine(waiter);
      this.#hot.joined(waiter);
    } else this.#wait(waiter);
    return waiter;
  }

  #holdsBack(waiter: Waiter): boolean {
    return this.#load.holdsBack(waiter) || this.#demand.lacksMemory(waiter.wish);
  }

  #waiterFor(wish: ExecutorRequest, applicant: Waiter['applicant']): Waiter {
    const waiter = new Waiter(wish, applicant, this.#withdraw);
    this.#load.classify(waiter);
    return waiter;
  }

  /** Returns the reason if the request cannot even wait. */
  #admit({ make, aside, incarnation }: ExecutorRequest): Error | undefined {
    const { limits } = this.#settings;
    this.#demand.note(make);
    if (this.#closing !== undefined) return this.#starts.unavailable('The node is closing.');
    if (this.#launcher.wasReplaced?.() === true) this.#leaveInstalledBuild();
    if (aside !== true || this.#own.admits(incarnation, this.#waiters.wishes, limits)) return undefined;
    const text = `Runs and catalogs have ${maxBusy(limits)} busy processes on this node. Raise --executors, or add nodes.`;
    return this.#overloaded(text);
  }

  /** The executor to take now, or why none will come. Undefined: the request has to wait. */
  #find(wish: ExecutorRequest): PoolSlot | Error | undefined {
    const choice = choose(this.#demand.usableBy(wish), () => this.#waiters.wishes, wish, this.#settings.limits);
    if (choice.do === 'refuse') return this.#overloaded();
    const isPromised = this.#serving && this.#waiters.size > 0;
    if (choice.do === 'take' && !(isPromised && choice.slot.state.is === 'spare')) return choice.slot;
    if (choice.do === 'evict') this.#starts.end(choice.slot, 'its slot is needed');
    return this.#starts.hopeless ? this.#starts.unavailable('No executor can be started.') : undefined;
  }

  #wait(waiter: Waiter): void {
    this.#joinLine(waiter);
    this.#makeRoomForFresh(waiter.wish);
    this.#hot.feed();
    this.#fill();
  }

  #joinLine(waiter: Waiter): void {
    waiter.since = this.#settings.clock.now();
    this.#waiters.add(waiter);
    this.#load.pressed();
  }

  readonly #withdraw = (waiter: Waiter): void => {
    const slot = waiter.sentTo && this.#bySlot.get(waiter.sentTo);
    if (slot === undefined) this.#waiters.remove(waiter);
    else this.#hot.cool(slot);
  };

  /** Jobs that were sent ahead wait here again, before the later ones of their flow. */
  #returned(waiters: readonly Waiter[]): void {
    const later = [...(this.#waiters.flows.get(waiters[0]?.flow ?? '-') ?? [])];
    for (const waiter of later) this.#waiters.remove(waiter);
    for (const waiter of [...waiters, ...later]) {
      waiter.sentTo = undefined;
      this.#load.classify(waiter);
      if (waiter.isWithdrawn) waiter.applicant.refused(new ClusterError('cancelled', 'The job no longer waits.'));
      else if (this.#closing === undefined) this.#waiters.add(waiter);
      else waiter.applicant.refused(this.#starts.unavailable('The node is closing.'));
    }
    this.#load.pressed();
    this.#serveSoon();
  }

  #lost(waiters: readonly Waiter[], cause: string): void {
    const error = new ClusterError('executor_lost', `The job's executor died: ${cause}.`, { detail: cause });
    for (const waiter of waiters) {
      waiter.sentTo = undefined;
      waiter.applicant.refused(error);
    }
  }

  release(executor: Executor): void {
    const slot = this.#bySlot.get(executor);
    if (slot === undefined) return;
    const used = slot.executor?.used === true;
    if (used) this.#starts.succeeded();
    slot.hasRunJobs ||= used;
    const { state } = slot;
    if (state.is === 'exclusive') return used ? this.#settle(slot) : this.#makeSpare(slot);
    if (state.is !== 'shared') return;
    if (state.tasks === 1 && !used && !state.retired) return this.#makeSpare(slot);
    state.tasks -= 1;
    if (tasksOf(slot) === 0) this.#trim.idle(slot);
    slot.spoiled ||= slot.returning || (slot.isAside && tasksOf(slot) === 0);
    this.#endIfDone(slot);
    // Other jobs may have waited to see whether an aborted one ends.
    if (this.#waiters.size > 0 || !this.#suspensions.isEmpty) this.#serve();
  }

  setRead(executor: Executor, isRead: boolean): void {
    const slot = this.#bySlot.get(executor);
    if (slot?.state.is !== 'exclusive') return;
    slot.state = { ...slot.state, isRead };
    if (!isRead) this.#refuseHopeless();
  }

  suspend(executor: Executor): Suspension | undefined {
    const slot = this.#bySlot.get(executor);
    return slot && this.#suspensions.suspend(slot);
  }

  roomForParents(): RoomForParents {
    const { suspended: most = defaultSuspended } = this.#settings.limits;
    const waiting = [...this.#slots].filter(isSuspended).length;
    return { most, waiting, isMemoryShort: this.#demand.isMemoryShort };
  }

  offer(executor: Executor, give: () => void): () => void {
    const slot = this.#bySlot.get(executor);
    if (slot === undefined) return () => undefined;
    slot.offers.add(give);
    this.#own.changed(slot);
    if (this.#waiters.size > 0) this.#fill();
    return () => {
      if (!slot.offers.delete(give)) return;
      this.#own.changed(slot);
      if (this.#waiters.size === 0) return;
      this.#starts.fill();
      this.#reviewActors();
    };
  }

  keep(executor: Executor): void {
    const slot = this.#bySlot.get(executor);
    if (slot?.returning !== true) return;
    slot.returning = false;
    this.#own.changed(slot);
    this.#serve();
  }

  whenReplaced(executor: Executor, move: () => void): () => void {
    const slot = this.#bySlot.get(executor);
    slot?.moves.add(move);
    if (slot?.isReplaced === true) this.#settings.clock.soon(() => this.#move(slot));
    return () => void slot?.moves.delete(move);
  }

  replace(executor: Executor, why: string): void {
    const slot = this.#bySlot.get(executor);
    if (slot !== undefined && !slot.spoiled) this.#fit(slot, 'spoiled', why);
  }

  whenClean(executor: Executor, then: () => void): void {
    const slot = this.#bySlot.get(executor);
    if (slot?.state.is === 'settling' || slot?.state.is === 'ending') (slot.awaited ??= []).push(then);
    else then();
  }

  #cleaned(slot: PoolSlot): void {
    const { awaited } = slot;
    slot.awaited = undefined;
    if (awaited !== undefined) for (const then of awaited) then();
  }

  retire(incarnation: string): void {
    const error = this.#starts.unavailable('The incarnation has ended.');
    this.#waiters.refuse(error, (wish) => wish.isolation === 'shared' && wish.incarnation === incarnation);
    this.#spoil([...this.#slots].filter(({ clients }) => clients.has(incarnation)));
    for (const slot of this.#slots) {
      const { state } = slot;
      if (state.is !== 'shared' || state.incarnation !== incarnation) continue;
      slot.state = { ...state, retired: true };
      this.#endIfDone(slot);
    }
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#waiters.refuse(this.#starts.unavailable('The node is closing.'));
    this.#load.stop();
    this.#trim.stop();
    this.#priorities.stop();
    await this.#starts.stop();
    await Promise.all(Array.from(this.#slots, (slot) => this.#starts.retire(slot, 'the node is closing')));
    await this.#launcher.close();
  }

  #take(slot: PoolSlot, wish: ExecutorRequest): Executor {
    const { isolation, incarnation, parks, isRead, aside, yields } = wish;
    const executor = slot.executor as PooledExecutor;
    const { state } = slot;
    // A job that was sent ahead may have begun just before its executor died.
    if (state.is === 'ending') return executor;
    if (state.is !== 'shared') executor.lend(isolation);
    slot.verdict = undefined;
    slot.job = wish.name;
    if (wish.isFinite === true) slot.warmFor = wish.name;
    slot.yields = yields;
    if (this.#settings.leftovers === 'keep' && this.#settings.outlivesClients === true) slot.clients.add(incarnation);
    if (isolation === 'exclusive') slot.state = { is: 'exclusive', parks, isRead };
    else if (state.is === 'shared') state.tasks += 1;
    else slot.state = { is: 'shared', incarnation, tasks: 1, retired: false };
    if (isStream(wish) && isRead !== true) this.#awaitEnd(slot);
    if (aside === true) this.#own.add(slot);
    this.#priorities.lent(slot);
    return executor;
  }

  #awaitEnd(slot: PoolSlot): void {
    const state = (slot.state = { is: 'exclusive', parks: true, isNew: true });
    this.#settings.clock.after(feedMs, () => {
      if (slot.state !== state) return;
      slot.state = { is: 'exclusive', parks: true };
      this.#refuseHopeless();
    });
  }

  /** Gives the executor to a job without a turn in the line. */
  #grant(slot: PoolSlot, waiter: Waiter): void {
    const { wish, applicant, isSent } = waiter;
    if (!isSent) this.#waiters.remove(waiter);
    this.#waiters.served(wish);
    const executor = this.#take(slot, wish);
    this.#began(slot, waiter);
    waiter.sentTo = undefined;
    applicant.granted(executor, isSent);
    this.#hot.feed();
  }

  /** Gives free executors to waiting jobs, in order. */
  #serve(): void {
    this.#suspensions.serve();
    this.#waiters.serve(
      (waiter) => this.#executorFor(waiter),
      (waiter) => this.#holdsBack(waiter),
    );
    this.#hot.feed();
    this.#refuseHopeless();
    this.#fill();
  }

  /** Actors go before calls, since a steady load of those would use every new executor first. Then the calls have a turn. */
  #serveFresh(): void {
    const waiters = this.#waiters;
    if (waiters.others === 0 || !waiters.wishes.some(({ fresh }) => fresh)) return;
    // An executor may have started beyond the maximum for these.
    waiters.serve((waiter) => (waiter.wish.aside === true ? this.#executorFor(waiter) : undefined));
    const { size } = waiters;
    if (this.#overtaken.haveTurn) {
      waiters.serve(
        (waiter) => (waiter.wish.fresh === true ? undefined : this.#executorFor(waiter)),
        (waiter) => this.#holdsBack(waiter),
      );
      if (waiters.size < size) return this.#overtaken.served();
    }
    waiters.serve((waiter) => (waiter.wish.fresh === true ? this.#executorFor(waiter) : undefined));
    if (waiters.size < size) this.#overtaken.passed(waiters.all);
  }

  #executorFor(waiter: Waiter): Executor | undefined {
    const { wish } = waiter;
    const { limits } = this.#settings;
    const slot = findSlot(openTo([...this.#demand.usableBy(wish)], wish, limits), wish, limits);
    if (slot === undefined) {
      this.#makeRoomForFresh(wish);
      return undefined;
    }
    const executor = this.#take(slot, wish);
    this.#began(slot, waiter);
    return executor;
  }

  #began(slot: PoolSlot, waiter: Waiter): void {
    if (slot.state.is === 'ending') return;
    this.#load.began(slot, waiter);
    this.#hot.began(slot, waiter);
  }

  /** On a full node, a used spare gives its place to a new one. */
  #makeRoomForFresh({ fresh }: ExecutorRequest): void {
    if (fresh !== true || this.#demand.room > 0) return;
    const slots = [...this.#slots];
    if (slots.some(({ state }) => state.is === 'starting' || state.is === 'ending')) return;
    const used = slots.find((slot) => slot.hasRunJobs && slot.state.is === 'spare');
    if (used !== undefined) this.#starts.end(used, 'its slot is needed');
  }

  /** Refuses jobs that could only wait for an executor that may never be released. */
  #refuseHopeless(): void {
    if (this.#waiters.size === 0) return;
    if ([...this.#slots].some(willBeFree) && !this.#hasWaitingActor) return;
    const left: ExecutorRequest[] = [];
    this.#waiters.refuse(this.#overloaded(), (wish) => {
      const choice = choose(this.#slots, () => left, wish, this.#settings.limits);
      if (choice.do === 'refuse') return true;
      if (choice.do === 'evict') this.#starts.end(choice.slot, 'its slot is needed');
      left.push(wish);
      return false;
    });
  }

  /** When a suspended executor resumes, there may be too many. Then an unused one ends. */
  #endUnused(): void {
    const { limits } = this.#settings;
    this.#mayExceed &&= roomOf(this.#slots, limits) + extraRoom(this.#slots, this.#waiters.wishes, limits) < 0;
    if (!this.#mayExceed) return;
    // The newest, since the others have loaded more.
    const unused = [...this.#slots].findLast((slot) => slot.state.is === 'spare' || isIdle(slot));
    if (unused !== undefined) this.#starts.end(unused, 'its slot is needed');
  }

  #fill(): void {
    this.#suspensions.serve();
    this.#starts.fill();
  }

  #keeperOf(slot: PoolSlot): ExecutorListener {
    return {
      loaded: (table, unkept) => this.#loaded(slot, table, unkept),
      broken: (message, stack) => this.#starts.broken(slot, message, stack),
      fit: (verdict, why, next) => (next === undefined ? this.#fit(slot, verdict, why) : this.#goOn(slot, next)),
      timed: (fit) => this.#load.timed(slot, fit),
      delayed: (why) => (why === 'asks' ? this.#hot.stuck(slot) : this.#hot.cool(slot)),
      returned: (waiters) => this.#returned(waiters),
      lost: (waiters, cause) => this.#lost(waiters, cause),
      counted: (growth) => this.#metrics.counted(slot, growth),
      ending: (cause, killed) => {
        this.#metrics.ended(slot, killed);
        this.#hot.cool(slot);
        this.#load.ended(slot);
        this.#starts.ending(slot, cause, killed);
        if (this.#waiters.size > 0) this.#serveSoon();
      },
      gone: () => this.#gone(slot),
    };
  }

  #loaded(slot: PoolSlot, entries: readonly JobEntry[], unkept: string = ''): void {
    if (slot.state.is !== 'starting') return;
    this.#bySlot.set(slot.executor as E, slot);
    if (slot.anew) this.#load.reset(slot);
    const isReload = this.#starts.loaded(slot, entries, unkept);
    // Executors with the old module end after their running jobs. So do those that were started before the outcome was known.
    if (isReload) this.#spoil([...this.#slots].filter((other) => other !== slot));
    this.#metrics.started(slot);
    this.#demand.loaded(slot);
    this.#makeSpare(slot);
  }

  /** Executors could not load the parts of Muster that they have not used yet. New ones start from the kept files. */
  #leaveInstalledBuild(): void {
    // Those of queues and runs never end, so they would leave no room to replace the others.
    const old = [...this.#slots].filter(({ isAside }) => !isAside);
    this.#spoil(old);
    for (const slot of old) if (slot.state.is === 'shared') this.#replace(slot);
  }

  #spoil(slots: readonly PoolSlot[]): void {
    for (const slot of slots) {
      slot.spoiled = true;
      this.#hot.cool(slot);
      this.#endIfDone(slot);
    }
  }

  /** Its job has left nothing behind, and the one that was sent behind it has its turn. */
  #goOn(slot: PoolSlot, next: Waiter): void {
    this.#cleaned(slot);
    this.#grant(slot, next);
  }

  #fit(slot: PoolSlot, verdict: Verdict, why: string): void {
    slot.verdict = verdict;
    slot.why = why;
    slot.spoiled ||= verdict === 'spoiled';
    if (verdict === 'spoiled' && why !== '') this.#blame(slot, why);
    if (slot.state.is === 'settling') this.#settled(slot);
    else if (slot.spoiled) this.#endIfDone(slot);
    if (verdict === 'spoiled' && slot.state.is === 'shared') this.#replace(slot);
  }

  #blame(slot: PoolSlot, why: string): void {
    slot.isUnclean = true;
    this.#replacements.add(why);
  }

  /** Its other jobs may run for hours, and new ones must not be refused for that long. So there may be twice as many executors. */
  #replace(slot: PoolSlot): void {
    const replaced = [...this.#slots].filter(({ isReplaced }) => isReplaced).length;
    slot.awaitsReplacement = !slot.isReplaced && replaced >= this.#settings.limits.executors;
    if (slot.awaitsReplacement) return;
    slot.isReplaced = true;
    this.#move(slot);
    this.#serve();
  }

  #move({ moves }: PoolSlot): void {
    const waiting = [...moves];
    moves.clear();
    for (const move of waiting) move();
  }

  /** Its job has ended. It is reused if the job left nothing behind. */
  #settle(slot: PoolSlot): void {
    slot.state = { is: 'settling' };
    // Even in a spoiled executor, a job that was sent ahead may have begun.
    const isDecided = slot.verdict !== undefined || (slot.spoiled && (slot.executor?.ahead?.size ?? 0) === 0);
    if (isDecided) return this.#settled(slot);
    const isWatched = slot.settlesBy !== undefined;
    slot.settlesBy = this.#settings.clock.now() + settleTimeoutMs;
    if (!isWatched) this.#watchSettling(slot, settleTimeoutMs);
  }

  /** One timer serves all jobs of a second. */
  #watchSettling(slot: PoolSlot, ms: number): void {
    const { clock } = this.#settings;
    clock.after(ms, () => {
      const left = (slot.settlesBy ?? 0) - clock.now();
      if (slot.state.is === 'settling' && left > 0) return this.#watchSettling(slot, left);
      slot.settlesBy = undefined;
      if (slot.state.is !== 'settling') return;
      // After a stall of the agent, the verdict may be unread, and the next job running.
      if ((slot.executor?.ahead?.size ?? 0) > 0) return this.#settle(slot);
      slot.isUnclean = true;
      this.#starts.end(slot, 'it was still busy after its job');
    });
  }

  #settled(slot: PoolSlot): void {
    const { executor, verdict, spoiled } = slot;
    if (verdict === 'forked' && this.#launcher.hasDescendants(executor as E)) {
      this.#blame(slot, slot.why || 'a job left a program behind');
      return this.#starts.end(slot, 'a job has left processes behind');
    }
    if (spoiled) return this.#starts.end(slot, 'a job has left something behind');
    this.#cleaned(slot);
    if (this.#demand.isTooMuch(slot)) return this.#starts.end(slot, 'memory is short');
    const burden = this.#demand.spareTooMuch();
    if (burden !== undefined) this.#starts.end(burden, 'memory is short');
    const next = this.#hot.successor(slot);
    if (next === undefined) this.#makeSpare(slot);
    else this.#grant(slot, next);
  }

  /** The executor is free for any job. */
  #makeSpare(slot: PoolSlot): void {
    this.#trim.returning(slot);
    slot.state = { is: 'spare' };
    slot.wasComputing = false;
    this.#hot.remove(slot);
    this.#load.ended(slot);
    this.#mayExceed ||= slot.isAside;
    this.#own.remove(slot);
    this.#trim.idle(slot);
    this.#endIfDone(slot);
    this.#endUnused();
    if (this.#waiters.size === 0) {
      this.#hot.spread();
      return this.#fill();
    }
    this.#serveFresh();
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
  #endIfDone(slot: PoolSlot): void {
    const { state, spoiled } = slot;
    const retired = state.is === 'shared' && state.retired;
    const free = state.is === 'spare' || (state.is === 'shared' && tasksOf(slot) === 0);
    if (free && (spoiled || retired)) this.#starts.end(slot, 'it cannot be reused');
  }

  #gone(slot: PoolSlot): void {
    this.#slots.delete(slot);
    this.#own.remove(slot);
    this.#metrics.gone(slot);
    const executor = slot.executor as E;
    this.#bySlot.delete(executor);
    this.#cleaned(slot);
    this.#launcher.clear(executor).catch((error: unknown) => this.#settings.warn(String(error)));
    for (const other of this.#slots) if (other.awaitsReplacement && other.state.is === 'shared') this.#replace(other);
    for (const wish of this.#waiters.wishes) this.#makeRoomForFresh(wish);
    this.#fill();
    this.#reviewActors();
  }

  /** An actor may have waited for a place that is no longer offered, or was beyond the maximum. It must be refused, to look elsewhere. */
  #reviewActors(): void {
    if (this.#hasWaitingActor) this.#serveSoon();
  }

  get #hasWaitingActor(): boolean {
    return this.#waiters.others > 0 && this.#waiters.wishes.some(isActor);
  }

  #overloaded(message: string = `All ${this.#settings.limits.executors} executors are in use.`): ClusterError {
    return new ClusterError('overloaded', message, { node: this.#settings.node, detail: 'executors' });
  }
}
