import { wallClock } from '@muster/base';
import { memoryLogs } from '@muster/log';
import type { Cast, CastArgs, Clock, Constants, Recast } from '@muster/rexi';
import { ClusterError, formatRef, largeMemory, mapCallsPerNode, ValueCodec } from '@muster/rexi';
import { ActorLogs } from '../../actor/agent/journal/actor-logs.ts';
import type { ActorsOptions } from '../../actor/agent/actors-options.ts';
import { Actors } from '../../actor/agent/actors.ts';
import { Crash } from '../../actor/agent/life/crash.ts';
import type { Turn } from '../../actor/agent/life/message.ts';
import type { Snapshots } from '../../actor/agent/snapshots/snapshots.ts';
import { memorySnapshots } from '../../actor/agent/snapshots/snapshots.ts';
import type { Applicant, Executor, Executors } from '../../contract/executor.ts';
import { isSampled } from '../../contract/limits.ts';
import type { Log } from '../../log/log.ts';
import { noLog } from '../../log/log.ts';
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
import { queueKeyOf, releaseSlot, slotSignal, storyOf, taskAt, traced } from './job.ts';
import type { JobsPort } from './jobs-port.ts';
import { Limiter } from './limiter.ts';
import type { Limits } from './limits.ts';
import { MapPlaces } from './map-places.ts';
import { Outlets } from './outlets.ts';
import { Parents } from './parents.ts';
import type { Polling } from './polling.ts';
import type { QueueGate } from '../../queue/queue-gate.ts';
import { Streams, takesTurns } from './streams.ts';
import { Termination } from './termination.ts';

// A job from top to bottom:
//
//   cast          `Admission` makes a job of each part, or refuses it
//   place         gets a slot of its lane and an executor, or its turn in an actor
//   #run          sends the task to the executor
//   JobEvents     checks what the executor reports, and passes rows to `Streams`
//   Termination   replies, fails or kills, and frees what the job held
//
// Each stage knows only those before it in this list: `Limiter`, `Admission`, `Termination`, `Streams`, `JobEvents`, `Jobs`.

export interface JobsOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly executors: Executors;
  readonly lanes: Lanes;
  /** The limits of each job. Default: only those that jobs declare. */
  readonly limits?: Limits;
  /** Why the node accepts no jobs now. Undefined: it does. Default: always. */
  readonly room?: () => string | undefined;
  /** The store for actors' snapshots. Default: memory. */
  readonly snapshots?: Snapshots;
  /** Where the state of durable actors is. Default: in memory. */
  readonly logs?: ActorLogs;
  /** Makes the node's actors. Default: plain `Actors`. */
  readonly actors?: ((options: ActorsOptions) => Actors) | undefined;
  /** Where the node keeps what it knows of its shards. Default: in memory. */
  readonly holdings?: HoldingsStore;
  /** Milliseconds since the epoch. Default: the machine's. */
  readonly wallClock?: () => number;
  readonly port: JobsPort;
  /** Receives the log lines of jobs. Default: none. */
  readonly log?: Log;
  /** Default: its own. */
  readonly metrics?: JobMetrics;
  readonly polling?: Polling | undefined;
  readonly gate?: QueueGate | undefined;
  /** Whether failures show the arguments and last log lines of their jobs. Default: no. */
  readonly showJobData?: boolean | undefined;
}

const codec = new ValueCodec();
const nothing = new Uint8Array(0);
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
  readonly outlets: Outlets;
  readonly exits: Exits;
  readonly parents: Parents;
  readonly actors: Actors;
  readonly replicas: Replicas;
  readonly history: History;
  readonly metrics: JobMetrics;
  readonly polling: Polling | undefined;
  readonly #gate: QueueGate | undefined;
  readonly #maps: MapPlaces = new MapPlaces(this, (job) => this.#placeOrFail(job));
  /** The names of the jobs that change their shard. */
  readonly writers: () => string[];

  constructor(options: JobsOptions) {
    const { clock, constants, executors, port, log = noLog, actors = (given) => new Actors(given) } = options;
    this.clock = clock;
    this.constants = constants;
    this.executors = executors;
    this.lanes = options.lanes;
    this.port = port;
    this.admission = new Admission(this, options.limits, options.room);
    this.parents = new Parents(options.lanes, executors);
    this.writers = () => [...executors.jobs.values()].flatMap(({ name, writes }) => (writes ? name : []));
    this.replicas = new Replicas(
      () => this.all.flatMap(({ entry, task }) => (entry.actor ? [] : { part: task.shard, writes: entry.writes })),
      options.holdings,
      () => this.writers().length > 0,
    );
    this.limiter = new Limiter(this, (job, reason, grace) => this.termination.end(job, reason, grace));
    this.history = new History(clock);
    this.metrics = options.metrics ?? new JobMetrics(clock);
    this.exits = new Exits({ clock, port, executors, metrics: this.metrics, showsData: options.showJobData === true });
    this.polling = options.polling;
    this.#gate = options.gate;
    this.outlets = new Outlets({
      constants,
      tell: (job, message, left) => this.termination.sendOrEnd(job, message, left),
      said: (job, lines) => {
        recordLines(log, job, lines);
        this.exits.said(job, lines);
      },
    });
    this.actors = actors({
      clock,
      executors,
      snapshots: options.snapshots ?? memorySnapshots(),
      // Real nodes get theirs from tree.ts.
      logs: options.logs ?? new ActorLogs('', memoryLogs()),
      wallClock: options.wallClock ?? wallClock,
      sessions: () => port.sessions(),
      nextTask: () => this.admission.nextTask(),
      // Actors only hand back the jobs that `#toActor` gave them.
      answer: (job, down) => this.#answer(job as Job, down),
      fail: (job, { code, detail = '', text: message }) =>
        void ((job as Job).isOver || this.termination.end(job as Job, { code, detail, message })),
      note: (event, facts) => port.note(event, facts),
    });
  }

  /** All jobs that have not ended. */
  get all(): Job[] {
    return this.table.all;
  }

  /** The functions of which fewer can run at once than a map would send. */
  get places(): { job: string; most: number }[] {
    const { jobs, processes } = this.executors;
    return [...jobs.values()].flatMap(({ name, lane, isolation, stream, actor }) => {
      const executors = isolation === 'exclusive' ? processes?.most : undefined;
      const most = Math.min(this.lanes.settings([lane])[lane]?.concurrency ?? Infinity, executors ?? Infinity);
      return most < mapCallsPerNode && !stream && actor === undefined ? [{ job: name, most }] : [];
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
    const { args } = job.task;
    if (arrival.cast.following !== undefined && largeMemory.hold(args))
      job.exitListeners.push(() => void largeMemory.release(args));
    if (job.timedFrom === 'cast') this.#time(job);
    if (job.partKind === 'queued') this.#gate?.enter(job);
    const { ofMap } = arrival.cast;
    if (ofMap === undefined) this.#placeOrFail(job);
    else this.#maps.enter(job, ofMap);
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

  /** Its timeout counts from now. */
  #time(job: Job): void {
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
    if (job.entry.actor !== undefined) return this.#toActor(job);
    const slot = this.lanes.enter(queueKeyOf(job), () => slotSignal(job));
    return slot instanceof Promise ? slot.then((given) => this.#withSlot(job, given)) : this.#withSlot(job, slot);
  }

  #withSlot(job: Job, slot: Slot): void | Promise<void> {
    if (job.state !== 'queued') return slot();
    job.slot = slot;
    job.state = 'placing';
    return this.#acquire(job);
  }

  /** What the pool needs to know of a function that runs alone. */
  #applicantOf(job: Job): Applicant {
    return {
      name: job.entry.name,
      incarnation: job.session.incarnation,
      lane: job.entry.lane,
      priority: job.priority,
      map: job.map,
      make: this.limiter.makeFor(job),
      isMetered: isSampled(job.limits),
      isHeld: job.partKind === 'queued' ? () => this.#gate?.holds(job) === true : undefined,
      task: (executor) =>
        this.admission.recheck(job, executor) === undefined ? taskAt(job, this.clock.now()) : undefined,
      granted: (executor, wasSent) => this.#granted(job, executor, wasSent),
      refused: (error) => (job.state === 'dying' ? this.termination.finish(job) : this.#notPlaced(job, error)),
    };
  }

  #granted(job: Job, executor: Executor, wasSent: boolean): void {
    if (!this.#maps.admits(job, wasSent)) return this.executors.release(executor);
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
      const ticket = this.executors.request(this.#applicantOf(job));
      if (job.executor === undefined) job.slotWait = ticket;
      if (ticket.isWaiting === true) this.#offerSlot(job);
      return;
    }
    const executor = this.executors.acquire(job.isolation, job.session.incarnation, {
      name: job.isolation === 'exclusive' && job.entry.stream ? job.entry.name : undefined,
      left: () => slotSignal(job),
      parks: job.entry.stream,
      isRead: takesTurns(job),
      leavesRoom: job.leavesRoom,
      priority: job.priority,
      make: this.limiter.makeFor(job),
    });
    if (!(executor instanceof Promise)) return this.#withExecutor(job, executor);
    let asksAgain = false;
    this.#offerSlot(job, () => (asksAgain = true));
    return executor.then(
      (given) => (asksAgain ? this.executors.release(given) : this.#withExecutor(job, given)),
      (error: unknown) => (asksAgain ? undefined : Promise.reject(error as Error)),
    );
  }

  /** A stream keeps its executor while it waits for a slot. So a job must not keep its slot while it waits for an executor. */
  #offerSlot(job: Job, taken?: () => void): void {
    const { slot, entry } = job;
    if (slot === undefined) return;
    this.lanes.offer(entry.lane, slot, () => {
      if (job.state !== 'placing' || job.slotWait === undefined || job.slotWait.isWaiting === false) return false;
      taken?.();
      job.state = 'queued';
      releaseSlot(job);
      Promise.resolve(this.lanes.enterAgain(queueKeyOf(job), () => slotSignal(job)))
        .then((given) => this.#withSlot(job, given))
        .catch((error: unknown) => this.#notPlaced(job, error));
      return true;
    });
  }

  #withExecutor(job: Job, executor: Executor): void | Promise<void> {
    if (job.state !== 'placing') return this.executors.release(executor);
    // The executor may have been killed for another job in the meantime.
    if (executor.ending) return this.#acquire(job);
    if (!this.#maps.admits(job, false)) return this.executors.release(executor);
    const refusal = this.admission.recheck(job, executor);
    if (refusal === undefined) return this.#run(job, executor);
    this.executors.release(executor);
    throw refusal;
  }

  /** A message to an actor waits for its turn instead of a slot and an executor. */
  async #toActor(job: Job): Promise<void> {
    await new Promise<void>((entered, refuse) => {
      const turn = (given: Turn): void => {
        entered();
        // This must not be delayed, because the actor may crash.
        if (job.state === 'queued') this.#run(job, given.executor, given);
      };
      this.actors.enter(job, { turn, refuse });
    });
  }

  /** A question about an actor never runs in an executor. */
  #answer(job: Job, answer: unknown): void {
    if (job.state === 'dying' || job.isOver) return;
    const value = answer instanceof Uint8Array ? answer : codec.pack(answer);
    this.termination.sendOrEnd(job, { type: 'reply', counter: job.counter, value });
    this.termination.finish(job);
  }

  #askQueue(job: Job, executor: Executor): void {
    const begin = (): void => this.#placeOrFail(job, executor);
    this.#gate?.ask(job, begin, () => this.executors.release(executor));
  }

  #run(job: Job, executor: Executor, turn?: Turn): void {
    const { task, entry } = job;
    job.slotWait = undefined;
    if (this.#gate?.holds(job) === true) return this.#askQueue(job, executor);
    job.state = 'sent';
    this.table.assign(job, executor);
    this.backpressure.pauseIfFull(job);
    if (job.began === undefined) this.polling?.began();
    job.began = this.clock.now();
    if (job.timedFrom === 'run') this.#time(job);
    if (this.port.followsJobs())
      this.port.note('start', { ref: task.ref, job: entry.name, pid: executor.pid, ...traced(task) });
    this.history.started(job);
    this.limiter.began(job, executor);
    this.metrics.began(job);
    if (turn === undefined) return executor.run(taskAt(job, job.began), new JobEvents(this, job));
    const events = turn.hold?.(new JobEvents(this, job)) ?? new JobEvents(this, job, turn);
    // The part's value was only needed to find the actor.
    executor.run(
      { ...taskAt(job, job.began), actor: turn.actor, shard: turn.address ?? nothing, args: turn.args ?? task.args },
      events,
    );
  }
}
