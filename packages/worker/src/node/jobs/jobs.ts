import type { Cast, CastArgs, Clock, Constants, Recast } from '@muster/rexi';
import { ClusterError, formatRef, largeMemory, mapCallsPerNode, spill } from '@muster/rexi';
import { Crash } from '../../contract/crash.ts';
import type {
  PendingJob,
  Executor,
  ExecutorEvents,
  ExecutorRequest,
  Executors,
  Task,
} from '../../contract/executor.ts';
import { isSampled } from '../../contract/limits.ts';
import type { Log } from '../../log/log.ts';
import { noLog } from '../../log/log.ts';
import type { Extension, KeptState } from '../extension.ts';
import { History } from '../history/history.ts';
import type { Slot } from '../lanes/lane.ts';
import type { Lanes } from '../lanes/lanes.ts';
import { JobMetrics } from '../metrics/job-metrics.ts';
import { recordLines } from '../record.ts';
import type { Session } from '../sessions.ts';
import type { HoldingsStore } from '../shards/holdings-file.ts';
import { Replicas } from '../shards/replicas.ts';
import type { Arrival } from './admission.ts';
import { Admission } from './admission.ts';
import { Backpressure } from './backpressure.ts';
import type { JobsContext } from './context.ts';
import { Exits } from './exits.ts';
import { JobEvents } from './job-events.ts';
import { JobTable } from './job-table.ts';
import type { Job, Reason } from './job.ts';
import { isHandedOver, queueKeyOf, releaseSlot, slotSignal, storyOf, taskAt, traced } from './job.ts';
import type { JobsPort } from './jobs-port.ts';
import { Limiter } from './limiter.ts';
import type { Limits } from './limits.ts';
import { MapLimiter } from './map-limiter.ts';
import { NoticeSender } from './notice-sender.ts';
import { ParentAdmission } from './parent-admission.ts';
import { Parents } from './parents.ts';
import { SlowClients } from './slow-clients.ts';
import { Floods } from './floods.ts';
import type { Polling } from './polling.ts';
import { Streams, takesTurns } from './streams.ts';
import { Termination } from './termination.ts';

// Runs the jobs of a node, from cast to end. A job passes through these stages:
//
//   cast          `Admission` makes a job of each part, or refuses it
//   place         gets a slot of its lane and an executor
//   #run          sends the task to the executor
//   JobEvents     checks what the executor reports, and passes rows to `Streams`
//   Termination   replies, fails or kills, and frees what the job held
//
// Each stage knows only those before it in this list: `Limiter`, `Admission`, `Termination`, `Streams`, `JobEvents`, `Jobs`.
// None knows an `Extension` by name. They ask the job's `JobKind` where it may differ from a plain one.

export interface JobsOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly executors: Executors;
  readonly lanes: Lanes;
  /** The limits of each job. Default: only those that jobs declare. */
  readonly limits?: Limits;
  /** Why the node accepts no jobs now. Undefined: it does. Default: always. */
  readonly room?: () => string | undefined;
  /** Where the node stores the state of its shards. Default: in memory. */
  readonly holdings?: HoldingsStore;
  readonly port: JobsPort;
  /** Receives the log lines of jobs. Default: none. */
  readonly log?: Log;
  /** Default: a new instance. */
  readonly metrics?: JobMetrics;
  readonly polling?: Polling | undefined;
  /** Whether failures show the arguments and last log lines of their jobs. Default: no. */
  readonly showJobData?: boolean | undefined;
}

const expired: Reason = { code: 'deadline', detail: '', message: 'The overall timeout has expired.' };

/** Runs the jobs of a node. */
export class Jobs implements JobsContext {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly executors: Executors;
  readonly lanes: Lanes;
  readonly port: JobsPort;
  readonly table: JobTable = new JobTable();
  readonly admission: Admission;
  readonly backpressure: Backpressure = new Backpressure(this.table);
  readonly streams: Streams = new Streams(this);
  readonly termination: Termination = new Termination(this);
  readonly limiter: Limiter;
  readonly noticeSender: NoticeSender;
  readonly exits: Exits;
  readonly parents: Parents;
  /** Extensions are added before the first cast. */
  readonly extensions: Extension[] = [];
  readonly replicas: Replicas;
  readonly history: History;
  readonly metrics: JobMetrics;
  readonly polling: Polling | undefined;
  readonly slowClients: SlowClients = new SlowClients(this, (job) => this.#placeAgain(job));
  readonly #floods: Floods = new Floods();
  readonly #maps: MapLimiter = new MapLimiter(this, (job) => this.#placeOrFail(job));
  /** The names of the jobs that change their shard. */
  readonly writers: () => string[];

  constructor(options: JobsOptions) {
    const { clock, constants, executors, port, log = noLog } = options;
    this.clock = clock;
    this.constants = constants;
    this.executors = executors;
    this.lanes = options.lanes;
    this.port = port;
    this.admission = new Admission(this, options.limits, options.room);
    const parentAdmission = new ParentAdmission({
      clock,
      executors,
      table: this.table,
      isWaiting: (job) => this.parents.isWaiting(job),
      place: (job) => this.#placeAgain(job),
      ping: (job) => this.#ping(job),
    });
    this.parents = new Parents(options.lanes, executors, parentAdmission, this.slowClients);
    this.writers = () => [...executors.jobs.values()].flatMap(({ name, writes }) => (writes ? name : []));
    this.replicas = new Replicas(
      () => this.all.flatMap(({ kind, entry, task }) => (kind.host ? [] : { part: task.shard, writes: entry.writes })),
      options.holdings,
      () => this.writers().length > 0,
    );
    this.limiter = new Limiter(this, (job, reason, grace) => this.termination.end(job, reason, grace));
    this.history = new History(clock);
    this.metrics = options.metrics ?? new JobMetrics(clock);
    this.exits = new Exits({ clock, port, executors, metrics: this.metrics, showsData: options.showJobData === true });
    this.polling = options.polling;
    this.noticeSender = new NoticeSender({
      constants,
      tell: (job, message, left) => this.termination.sendOrEnd(job, message, left),
      said: (job, lines) => {
        recordLines(log, job, lines);
        this.exits.said(job, lines);
      },
    });
  }

  /** All jobs that have not ended. */
  get all(): Job[] {
    return this.table.all;
  }

  get keptStates(): KeptState[] {
    return this.extensions.flatMap(({ state }) => state ?? []);
  }

  /** The functions whose concurrency here (`most`) is below the number of calls that a map would send. */
  get places(): { job: string; most: number }[] {
    const { jobs, processes } = this.executors;
    return [...jobs.values()].flatMap((entry) => {
      const { name, lane, isolation, stream } = entry;
      const executors = isolation === 'exclusive' ? processes?.most : undefined;
      const most = Math.min(this.lanes.settings([lane])[lane]?.concurrency ?? Infinity, executors ?? Infinity);
      return most < mapCallsPerNode && !stream && !this.admission.kindOf(entry).host ? [{ job: name, most }] : [];
    });
  }

  cast(session: Session, cast: Cast): void {
    const arrival = this.admission.arrival(session, cast);
    if (cast.following !== undefined) return this.admission.awaitArgs(arrival);
    for (const part of cast.parts) if (this.admission.isWanted(arrival, part)) this.#begin(arrival, part);
  }

  /** The arguments of an earlier cast have arrived. */
  castArgs(session: Session, message: CastArgs): void {
    const arrival = this.admission.withArgs(session, message);
    if (arrival !== undefined) for (const part of arrival.cast.parts) this.#begin(arrival, part);
    largeMemory.release(message.args);
  }

  recast(session: Session, { counter, number, first }: Recast): void {
    const job = this.table.get(session, counter);
    const series = formatRef({ incarnation: session.incarnation, counter: first });
    if (job !== undefined) storyOf(job).attempt = { number, series };
  }

  #begin(arrival: Arrival, part: Cast['parts'][number]): void {
    const job = this.admission.admit(arrival, part);
    if (job === undefined) return;
    if (job.entry.spreads === true) this.#spread(job, (arrival.cast.parts[0] ?? part).counter);
    const holdsArgs = arrival.cast.following !== undefined && largeMemory.hold(job.task.args);
    if (holdsArgs) job.exitListeners.push(() => spill.release(job.task));
    if (!job.kind.isBackground) this.#startTimeout(job);
    job.kind.gate?.enter(job);
    if (arrival.cast.isChild === true) this.parents.admission.addChild(job);
    const { ofMap } = arrival.cast;
    if (ofMap === undefined) this.#placeOrFail(job);
    else this.#maps.enter(job, ofMap);
    if (holdsArgs && !job.isOver && !isHandedOver(job)) spill.offer(job.task);
  }

  /** The parts of a request come in one cast, so the first counter of that identifies the `request`. */
  #spread(job: Job, request: number): void {
    const { name } = job.entry;
    this.#floods.enter(name, request);
    job.group = () => this.#floods.groupOf(name, request, this.clock.now());
    job.exitListeners.push(() => this.#floods.leave(name, request, job.began, this.clock.now()));
  }

  #placeOrFail(job: Job, executor?: Executor): void {
    try {
      const waiting = executor === undefined ? this.place(job) : this.#withExecutor(job, executor);
      if (waiting instanceof Promise) waiting.catch((error: unknown) => this.#notPlaced(job, error));
    } catch (error) {
      this.#notPlaced(job, error);
    }
  }

  #notPlaced(job: Job, error: unknown): void {
    if (job.state === 'dying') return; // It was killed while it waited.
    if (!(error instanceof ClusterError)) throw error;
    const { code, detail = '', message, cause } = error;
    this.termination.fail(job, { code, detail, message, ...(cause instanceof Crash && { error: cause.thrown }) });
  }

  /** Starts the job's timeout. */
  #startTimeout(job: Job): void {
    const { timeLeft } = job.task;
    job.deadline?.cancel();
    if (timeLeft !== undefined) job.deadline = this.clock.after(timeLeft, () => this.termination.end(job, expired));
  }

  /**
   * Gets a slot and an executor, and runs the job. It may be killed while it waits for either. A job that gets both at
   * once needs no promise, which would be a fifth of a short job.
   * @throws ClusterError `overloaded`, `unavailable`, `unknown_job`, `poisoned`, or rejects with it
   */
  place(job: Job): void | Promise<void> {
    if (job.kind.host !== undefined) return job.kind.host.place(job);
    const slot = this.lanes.enter(queueKeyOf(job), () => slotSignal(job));
    return slot instanceof Promise ? slot.then((given) => this.#withSlot(job, given)) : this.#withSlot(job, slot);
  }

  #withSlot(job: Job, slot: Slot): void | Promise<void> {
    if (job.state !== 'queued') return slot();
    job.slot = slot;
    if (this.#holds(job)) return;
    job.state = 'placing';
    return this.#acquire(job);
  }

  /** The pool's view of a function that runs alone. */
  #pendingJobOf(job: Job): PendingJob {
    return {
      name: job.entry.name,
      incarnation: job.session.incarnation,
      lane: job.entry.lane,
      priority: job.priority,
      map: job.map,
      spawnLimits: this.limiter.spawnLimitsFor(job),
      isMetered: isSampled(job.limits),
      isRationed: job.kind.isBackground,
      isHeld: job.kind.gate && (() => job.kind.gate?.holds(job) === true),
      waitsForProcessor: () => this.#ping(job),
      task: (executor) =>
        this.admission.recheck(job, executor) === undefined ? taskAt(job, this.clock.now()) : undefined,
      granted: (executor, wasSent) => this.#granted(job, executor, wasSent),
      refused: (error) => (job.state === 'dying' ? this.termination.finish(job) : this.#notPlaced(job, error)),
    };
  }

  #requestOf(job: Job): ExecutorRequest {
    const { isolation, entry, priority } = job;
    const { incarnation } = job.session;
    const spawnLimits = this.limiter.spawnLimitsFor(job);
    if (isolation !== 'exclusive') {
      const prefersInline = isolation === 'inline';
      const leavesOneFree = job.kind.leavesOneFree === true;
      return { kind: 'shared', incarnation, priority, spawnLimits, prefersInline, leavesOneFree, group: job.group };
    }
    if (!entry.stream) return { kind: 'function', incarnation, priority, spawnLimits };
    return {
      kind: 'generator',
      name: entry.name,
      incarnation,
      priority,
      spawnLimits,
      isRead: takesTurns(job),
      waitsForProcessor: () => this.#ping(job),
    };
  }

  /**
   * Pings the caller, so that a wait for a processor does not trigger its `messageTimeout`. A stalled link gets one
   * ping at a time.
   */
  #ping(job: Job): void {
    if (job.isPinging || job.kind.isBackground) return;
    job.isPinging = true;
    this.termination.sendOrEnd(job, { type: 'ping', counter: job.counter }, () => (job.isPinging = false));
  }

  /** The job has got an executor. False: it must give that back, and is placed again later. */
  #admits(job: Job, wasSent: boolean): boolean {
    return this.#maps.admits(job, wasSent) && (wasSent || !this.#holds(job));
  }

  #holds(job: Job): boolean {
    return this.slowClients.diverts(job) || this.parents.admission.holds(job);
  }

  #granted(job: Job, executor: Executor, wasSent: boolean): void {
    if (!this.#admits(job, wasSent)) return this.executors.release(executor);
    job.wasSentAhead = wasSent;
    if (job.state === 'dying') {
      this.table.assign(job, executor);
      executor.run(job.task, new JobEvents(this, job));
      return this.termination.notRecalled(job, executor);
    }
    const refusal = wasSent ? undefined : this.admission.recheck(job, executor);
    if (refusal === undefined) return this.#run(job, executor);
    this.executors.release(executor);
    this.#notPlaced(job, refusal);
  }

  #acquire(job: Job): void | Promise<void> {
    if (job.isolation === 'exclusive' && !job.entry.stream && this.executors.request !== undefined) {
      const ticket = this.executors.request(this.#pendingJobOf(job));
      if (job.executor === undefined) job.slotWait = ticket;
      if (ticket.isWaiting === true) this.#offerSlot(job);
      return;
    }
    const executor = this.executors.acquire(this.#requestOf(job), () => slotSignal(job));
    if (!(executor instanceof Promise)) return this.#withExecutor(job, executor);
    let asksAgain = false;
    this.#offerSlot(job, () => (asksAgain = true));
    return executor.then(
      (given) => (asksAgain ? this.executors.release(given) : this.#withExecutor(job, given)),
      (error: unknown) => (asksAgain ? undefined : Promise.reject(error as Error)),
    );
  }

  /**
   * Lets other jobs take the slot while this job waits for an executor. A stream keeps its executor while it waits for
   * a slot, so the two could deadlock.
   */
  #offerSlot(job: Job, taken?: () => void): void {
    const { slot, entry } = job;
    if (slot === undefined) return;
    this.lanes.offer(entry.lane, slot, () => {
      if (job.state !== 'placing' || job.slotWait === undefined || job.slotWait.isWaiting === false) return false;
      taken?.();
      job.state = 'queued';
      releaseSlot(job);
      this.#placeAgain(job);
      return true;
    });
  }

  /** The job has given its slot back. */
  #placeAgain(job: Job): void {
    Promise.resolve(this.lanes.enterAgain(queueKeyOf(job), () => slotSignal(job)))
      .then((given) => this.#withSlot(job, given))
      .catch((error: unknown) => this.#notPlaced(job, error));
  }

  #withExecutor(job: Job, executor: Executor): void | Promise<void> {
    if (job.state !== 'placing') return this.executors.release(executor);
    // The executor may have been killed for another job in the meantime.
    if (executor.ending) return this.#acquire(job);
    if (!this.#admits(job, false)) return this.executors.release(executor);
    const refusal = this.admission.recheck(job, executor);
    if (refusal === undefined) return this.#run(job, executor);
    this.executors.release(executor);
    throw refusal;
  }

  #run(job: Job, executor: Executor): void {
    const { gate } = job.kind;
    job.slotWait = undefined;
    this.parents.admission.begins(job);
    if (gate?.holds(job) !== true) return this.run(job, executor, new JobEvents(this, job));
    const begin = (): void => this.#placeOrFail(job, executor);
    gate.ask(job, begin, () => this.executors.release(executor));
  }

  /** Sends the job to its executor. `changes`: how its task differs there. */
  run(job: Job, executor: Executor, events: ExecutorEvents, changes?: Partial<Task>): void {
    const { task, entry } = job;
    job.state = 'sent';
    if (job.release !== executor.jobsRelease)
      this.port.send(job.session, { type: 'runs-on', counter: job.counter, release: executor.jobsRelease ?? '' });
    job.release = executor.jobsRelease;
    this.table.assign(job, executor);
    this.backpressure.pauseIfFull(job);
    if (job.began === undefined) this.polling?.began();
    job.began = this.clock.now();
    if (job.kind.isBackground) this.#startTimeout(job);
    if (this.port.followsJobs())
      this.port.note('start', { ref: task.ref, job: entry.name, pid: executor.pid, ...traced(task) });
    this.history.started(job);
    this.limiter.began(job, executor);
    this.metrics.began(job);
    const timed = taskAt(job, job.began);
    executor.run(changes === undefined ? timed : { ...timed, ...changes }, events);
  }
}
