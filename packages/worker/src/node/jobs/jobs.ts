import { wallClock } from '@muster/base';
import { memoryLogs } from '@muster/log';
import type { Cast, CastArgs, Clock, Constants, Last, Message, Recast, Reply } from '@muster/rexi';
import { ClusterError, formatRef, isBatchPart, isQueuedPart, ValueCodec } from '@muster/rexi';
import { ActorLogs } from '../../actor/journal/actor-logs.ts';
import { Actors } from '../../actor/actors.ts';
import { Crash } from '../../actor/life/crash.ts';
import type { Turn } from '../../actor/life/message.ts';
import type { Snapshots } from '../../actor/snapshots/snapshots.ts';
import { memorySnapshots } from '../../actor/snapshots/snapshots.ts';
import type { Executor, Executors } from '../../contract/executor.ts';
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
import { Backpressure, maxWaiting } from './backpressure.ts';
import { Exits } from './exits.ts';
import { Finishing } from './finishing.ts';
import { JobEvents } from './job-events.ts';
import { JobTable } from './job-table.ts';
import type { Job, Reason } from './job.ts';
import { isolationOf, queueKeyOf, releaseSlot, slotSignal, storyOf, succeededOf, taskAt, traced } from './job.ts';
import type { JobsPort } from './jobs-port.ts';
import { Kills } from './kills.ts';
import { Limiter } from './limiter.ts';
import type { Limits } from './limits.ts';
import { Outlets } from './outlets.ts';
import { Parents } from './parents.ts';
import type { Polling } from './polling.ts';
import { Stopping } from './stopping.ts';
import { Streams } from './streams.ts';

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
  /** Whether failures show the arguments and last log lines of their jobs. Default: no. */
  readonly showJobData?: boolean | undefined;
}

const codec = new ValueCodec();
const nothing = new Uint8Array(0);
const expired: Reason = { code: 'deadline', detail: '', message: 'The overall timeout has expired.' };

/**
 * Runs the jobs of a node. The methods follow a call from top to bottom: cast, slot, executor, run, reply, finish. Every
 * cast ends with exactly one `reply`, `last` or `exit`, or silently if its coordinator no longer wants it.
 */
export class Jobs {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly executors: Executors;
  readonly lanes: Lanes;
  readonly port: JobsPort;
  readonly table: JobTable = new JobTable();
  readonly admission: Admission;
  readonly backpressure: Backpressure = new Backpressure(this.table);
  readonly streams: Streams = new Streams(this);
  readonly kills: Kills = new Kills(this);
  readonly stopping: Stopping = new Stopping(this);
  readonly finishing: Finishing = new Finishing(this);
  readonly limiter: Limiter;
  readonly outlets: Outlets;
  readonly exits: Exits;
  readonly parents: Parents = new Parents(this);
  readonly actors: Actors;
  readonly replicas: Replicas;
  readonly history: History;
  readonly metrics: JobMetrics;
  readonly #polling: Polling | undefined;
  /** Attempts that have succeeded since the start of the node. */
  done = 0;

  constructor(options: JobsOptions) {
    const { clock, constants, executors, port, log = noLog } = options;
    this.clock = clock;
    this.constants = constants;
    this.executors = executors;
    this.lanes = options.lanes;
    this.port = port;
    this.admission = new Admission(this, options);
    const parts = (): Uint8Array[] => this.all.flatMap(({ entry, task }) => (entry.actor ? [] : [task.shard]));
    this.replicas = new Replicas(parts, options.holdings);
    this.limiter = new Limiter(this);
    this.history = new History(clock);
    this.metrics = options.metrics ?? new JobMetrics(clock);
    this.exits = new Exits({ clock, port, executors, metrics: this.metrics, showsData: options.showJobData === true });
    this.#polling = options.polling;
    this.outlets = new Outlets({
      constants,
      tell: (job, message, left) => this.send(job, message, left),
      said: (job, lines) => {
        recordLines(log, job, lines);
        this.exits.said(job, lines);
      },
    });
    this.actors = new Actors({
      clock,
      executors,
      snapshots: options.snapshots ?? memorySnapshots(),
      logs: options.logs ?? new ActorLogs('', memoryLogs()),
      wallClock: options.wallClock ?? wallClock,
      sessions: () => port.sessions(),
      nextTask: () => this.admission.nextTask(),
      // A question about an actor never runs in an executor.
      answer: (job: Job, down) => {
        if (job.state === 'dying' || job.isOver) return;
        this.send(job, { type: 'reply', counter: job.counter, value: codec.pack(down) });
        this.finish(job);
      },
      fail: (job: Job, { code, detail = '', text: message }) =>
        void (job.isOver || this.kills.end(job, { code, detail, message })),
      note: (event, facts) => port.note(event, facts),
    });
  }

  /** All jobs that have not ended. */
  get all(): Job[] {
    return this.table.all;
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
  }

  recast(session: Session, { counter, number, first }: Recast): void {
    const job = this.table.get(session, counter);
    const series = formatRef({ incarnation: session.incarnation, counter: first });
    if (job !== undefined) storyOf(job).attempt = { number, series };
  }

  #begin(arrival: Arrival, part: Cast['parts'][number]): void {
    const job = this.admission.admit(arrival, part);
    if (job === undefined) return;
    if (!isQueuedPart(job.task.shard)) this.#time(job);
    const notPlaced = (error: unknown): void => {
      if (job.state === 'dying') return; // It was killed while it waited.
      if (!(error instanceof ClusterError)) throw error;
      const { code, detail = '', message, cause } = error;
      this.fail(job, { code, detail, message, ...(cause instanceof Crash && { error: cause.thrown }) });
    };
    try {
      const waiting = this.place(job);
      if (waiting instanceof Promise) waiting.catch(notPlaced);
    } catch (error) {
      notPlaced(error);
    }
  }

  /** Its timeout counts from now. See `timedSince`. */
  #time(job: Job): void {
    const { timeLeft } = job.task;
    job.deadline?.cancel();
    if (timeLeft !== undefined) job.deadline = this.clock.after(timeLeft, () => this.kills.end(job, expired));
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

  #acquire(job: Job): void | Promise<void> {
    const executor = this.executors.acquire(isolationOf(job), job.session.incarnation, {
      left: () => slotSignal(job),
      parks: job.entry.stream,
      // A backlog keeps all its shared executors busy, and no job waits for those.
      leavesRoom: job.task.ofQueue === true || isQueuedPart(job.task.shard),
      make: this.limiter.makeFor(job),
    });
    if (executor instanceof Promise) return executor.then((given) => this.#withExecutor(job, given));
    return this.#withExecutor(job, executor);
  }

  #withExecutor(job: Job, executor: Executor): void | Promise<void> {
    if (job.state !== 'placing') return this.executors.release(executor);
    // The executor may have been killed for another job in the meantime.
    if (executor.ending) return this.#acquire(job);
    const refusal = this.admission.recheck(job) ?? refusalOfBatch(job, executor);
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

  /** `JobEvents` checks what the executor reports, and leads back to `reply`, `fail` or `finish`. */
  #run(job: Job, executor: Executor, turn?: Turn): void {
    const { task, entry } = job;
    job.slotWait = undefined;
    job.state = 'sent';
    this.table.assign(job, executor);
    this.backpressure.pauseIfFull(job);
    if (job.began === undefined) this.#polling?.began();
    job.began = this.clock.now();
    if (isQueuedPart(task.shard)) this.#time(job);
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

  /** Sends the job's value. `keys`: the objects that it refers to. Each step may end the job. */
  reply(job: Job, message: Reply | Last, keys: readonly string[]): void {
    if (job.state !== 'dying') this.limiter.allows(job, { bytes: message.value.length });
    if (job.state !== 'dying') this.outlets.flush(job);
    if (isQueuedPart(job.task.shard) && job.state !== 'dying' && job.executor?.isolation === 'exclusive')
      return this.#replyWhenClean(job, job.executor, message, keys);
    if (job.state !== 'dying' && this.send(job, message)) this.port.adopt(job.session, keys);
    if (this.table.count(job.session) === 1) this.port.hurry(job.session);
    this.finish(job);
  }

  /** The next job of its key may start as soon as its runner has the value. */
  #replyWhenClean(job: Job, executor: Executor, message: Reply | Last, keys: readonly string[]): void {
    const { session, counter, task } = job;
    const send = (): void => {
      try {
        this.port.send(session, message);
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        const reason: Reason = { code: 'not_serializable', detail: 'message', message: error.message };
        this.exits.add(task, reason);
        this.exits.send(session, counter, reason);
      }
    };
    this.port.adopt(session, keys);
    this.finish(job);
    if (this.executors.whenClean === undefined) send();
    else this.executors.whenClean(executor, send);
  }

  /** Reports the failure. Nothing of the job runs any more. */
  fail(job: Job, reason: Reason): void {
    if (job.state !== 'dying') this.outlets.flush(job);
    if (job.state !== 'dying') {
      this.exits.ended(job, reason, true);
      this.exits.send(job.session, job.counter, reason);
      this.#throttle(job); // The error may be as large as a value.
    }
    this.finish(job);
  }

  /**
   * Sends a message about a job. If it is too large, returns false and ends the job. It never throws, because a job
   * must not end the node.
   */
  send(job: Job, message: Message, left?: () => void): boolean {
    try {
      this.port.send(job.session, message, left);
      this.#throttle(job);
      return true;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.kills.end(job, { code: 'not_serializable', detail: 'message', message: error.message });
      return false;
    }
  }

  #throttle(job: Job): void {
    if (this.port.waiting(job.session) >= maxWaiting(this.constants)) this.backpressure.full(job);
  }

  /** The job has ended completely. */
  finish(job: Job): void {
    this.stopWaiting(job);
    if (job.isOver) return this.finishing.over(job);
    this.table.delete(job);
    this.done += succeededOf(job);
    this.history.ended(job);
    this.outlets.forget(job);
    this.metrics.over(job);
    if (job.began !== undefined) this.#polling?.ended();
    this.parents.over(job);
    this.backpressure.over(job);
    if (job.entry.actor !== undefined && !this.finishing.has(job)) this.actors.leave(job);
    if (job.entry.actor === undefined && job.executor !== undefined) this.executors.release(job.executor);
    this.stopping.over(job);
    this.port.release(job.task.id);
    if (this.port.followsJobs()) this.port.note('gone', { ref: job.task.ref });
    for (const listener of job.exitListeners) listener();
    this.kills.closeIfDone(job.session);
  }

  /** Cancels the job's timers, and gives up its slot. */
  stopWaiting(job: Job): void {
    job.wait?.cancel();
    job.deadline?.cancel();
    job.wait = job.deadline = undefined;
    this.limiter.over(job);
    releaseSlot(job);
  }
}

function refusalOfBatch({ task }: Job, executor: Executor): ClusterError | undefined {
  if (!isBatchPart(task.shard) || executor.understands?.('batches') !== false) return undefined;
  const text = 'The executors of the node run an older version without batches; install the version of the node.';
  return new ClusterError('version_mismatch', text);
}
