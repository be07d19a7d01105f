import type { Ack, Cast, CastArgs, Clock, Constants, ErrorCode, Kill, Message, Ref, StreamStart } from '@muster/rexi';
import { CloseCode, ClusterError, formatRef, ProtocolError, traceOf, ValueCodec } from '@muster/rexi';
import { memoryLogs } from '@muster/log';
import { ActorLogs } from '../../actor/actor-logs.ts';
import { Actors } from '../../actor/actors.ts';
import type { ActorDown } from '../../actor/orders.ts';
import type { Snapshots } from '../../actor/snapshots.ts';
import { memorySnapshots } from '../../actor/snapshots.ts';
import type { Executors, Failure, Fault, JobEntry } from '../../executor/executor.ts';
import type { Log } from '../../log/log.ts';
import { noLog } from '../../log/log.ts';
import type { Failures } from '../failures.ts';
import { History } from '../history/history.ts';
import type { Subject } from './exits.ts';
import { Exits } from './exits.ts';
import type { JobsPort, Reason } from './jobs-port.ts';
import type { Job } from './job.ts';
import { hasBegun, newJob, traced } from './job.ts';
import { JobEvents } from './job-events.ts';
import type { Table } from './job-tables.ts';
import { JobTables } from './job-tables.ts';
import type { Lanes } from '../lanes/lanes.ts';
import { LateCasts } from './late-casts.ts';
import { JobMetrics } from '../metrics/job-metrics.ts';
import { Limiter } from './limiter.ts';
import { Limits } from './limits.ts';
import { Outlets } from './outlets.ts';
import { recordLines } from '../record.ts';
import { Parents } from './parents.ts';
import type { Polling } from './polling.ts';
import { Placing } from './placing.ts';
import type { EndedBy, Session, SessionEndCode } from '../sessions.ts';
import type { StopOptions } from './stopping.ts';
import { Stopping } from './stopping.ts';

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
  readonly port: JobsPort;
  /** Receives the log lines of jobs. Default: none. */
  readonly log?: Log;
  /** Default: its own. */
  readonly metrics?: JobMetrics;
  /** Default: the agent never polls. */
  readonly polling?: Polling | undefined;
}

const codec = new ValueCodec();

/**
 * Body bytes that may wait for a link until no more is read for it. All windows of a coordinator fit, so that answers
 * never wait in an executor's socket because of rows.
 */
export function mostWaiting({ inFlight, windowBudget }: Constants): number {
  // Not below the limit at which the link reports `drained`, because the executors would never continue.
  return Math.max(inFlight, windowBudget);
}

/** Early ends that are recorded as failures. Those that the coordinator requested are not. */
const recorded: ReadonlySet<ErrorCode> = new Set(['limit', 'deadline', 'timeout', 'maintenance']);

/**
 * A kill for an expired timeout may arrive this long before the timeout, in ms, because the cast was delayed on its
 * way.
 */
const maxCastDelay = 100;
const overdue: Reason = { code: 'deadline', detail: '', message: 'The time of its request is over.' };

/**
 * The job table of a node. Every cast ends with exactly one `reply`, `last` or `exit`, or silently if its coordinator
 * no longer wants it.
 */
export class Jobs {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly executors: Executors;
  readonly port: JobsPort;
  readonly failures: Failures;
  /** What observers are told of the recent past. */
  readonly history: History;
  readonly outlets: Outlets;
  readonly limiter: Limiter;
  readonly metrics: JobMetrics;
  readonly #limits: Limits;
  readonly actors: Actors;
  /** Jobs that wait for jobs which they have requested. */
  readonly parents: Parents;
  readonly stopping: Stopping;
  readonly #room: () => string | undefined;
  readonly #tables: JobTables = new JobTables();
  readonly #exits: Exits;
  readonly #placing: Placing;
  readonly #polling: Polling | undefined;
  readonly #late: LateCasts = new LateCasts();
  readonly #idle: (() => void)[] = [];
  /** Rows of all jobs since the start of the node. */
  rowsSent = 0;
  /** Jobs that have ended with a value since the start of the node. */
  done = 0;
  readonly #lanes: Lanes;
  #draining = false;
  #tasks = 0;

  constructor(options: JobsOptions) {
    const { clock, constants, executors, lanes, limits = new Limits(), port, log = noLog } = options;
    const { room = () => undefined, snapshots = memorySnapshots(), logs = new ActorLogs('', memoryLogs()) } = options;
    this.clock = clock;
    this.constants = constants;
    this.executors = executors;
    this.port = port;
    this.#lanes = lanes;
    this.#limits = limits;
    this.#room = room;
    this.#polling = options.polling;
    this.#exits = new Exits(clock, port);
    this.failures = this.#exits.failures;
    this.history = new History(clock);
    this.metrics = options.metrics ?? new JobMetrics(clock);
    this.limiter = new Limiter({
      clock,
      end: (job, grace, reason) => this.end(job, grace, reason),
      grace: constants.killGrace,
      hasNeighbours: (job) => this.#placing.hasNeighbours(job),
      poisoned: ({ task, entry }, cause) => port.note('poisoned', { ref: task.ref, job: entry.name, cause }),
    });
    this.outlets = new Outlets({
      constants,
      tell: (job, message, left) => this.tell(job, message, left),
      said: (job, lines) => recordLines(log, job, lines),
    });
    const nextTask = (): number => (this.#tasks += 1);
    const answer = (job: Job, down: ActorDown): void => this.#replyDown(job, down);
    const fail = (job: Job, { code, detail = '', text: message }: ClusterError): void =>
      this.end(job, constants.killGrace, { code, detail, message });
    const note = port.note.bind(port);
    this.actors = new Actors({ clock, executors, snapshots, logs, nextTask, answer, fail, note });
    this.stopping = new Stopping({
      clock,
      killGrace: constants.killGrace,
      hasNeighbours: (job) => this.#placing.hasNeighbours(job),
      kill: (job, why) => this.#killExecutor(job, why),
      replace: (executor, why) => executors.replace?.(executor, why),
    });
    this.parents = new Parents({ executors, lanes });
    this.#placing = new Placing({
      clock,
      executors,
      lanes,
      actors: this.actors,
      listen: (job, failing) => new JobEvents(this, job, failing),
      admit: ({ task }) => {
        const poison = this.limiter.refusal(task);
        if (poison !== undefined) throw new ClusterError('poisoned', poison);
      },
      makeFor: (job) => this.limiter.makeFor(job),
      jobsOf: (session) => this.#tables.find(session)?.jobs.values() ?? [],
      started: (job, executor) => {
        const { task, entry } = job;
        job.began = clock.now();
        if (port.followsJobs())
          port.note('start', { ref: task.ref, job: entry.name, pid: executor.pid, ...traced(task) });
        this.history.started(job);
        this.limiter.began(job, executor);
        this.metrics.began(job);
        this.#polling?.began();
      },
    });
  }

  /** All jobs that have not ended. */
  get all(): Job[] {
    return this.#tables.all;
  }

  /** The jobs of an incarnation that have not ended. */
  of(incarnation: string): Job[] {
    return this.#tables.jobsOf(incarnation);
  }

  /** Number of jobs of a session that have not ended. */
  count(session: Session): number {
    return this.#tables.find(session)?.jobs.size ?? 0;
  }

  find(ref: Ref): Job | undefined {
    return this.#tables.named(ref);
  }

  /** Whether the job has not ended completely. */
  has(job: Job): boolean {
    return this.#tables.job(job.session, job.counter) === job;
  }

  /** New casts are refused, and the node ends after its running jobs. */
  get draining(): boolean {
    return this.#draining;
  }

  /** Number of tombstones of all sessions. */
  get tombstones(): number {
    return this.#tables.tombstones;
  }

  cast(session: Session, cast: Cast): void {
    const late: Cast['parts'][number][] = [];
    const arrival = this.#arrival(session, cast);
    for (const part of cast.parts) {
      const verdict = arrival.table.counters.cast(part.counter);
      if (verdict === 'duplicate') continue;
      if (verdict === 'killed')
        this.#refuse(
          session,
          cast,
          part.counter,
          'killed',
          'The job was killed before its cast arrived.',
          'coordinator',
        );
      else if (cast.following === undefined) this.#begin(session, cast, part, arrival);
      else if (this.#late.count(session) + late.length < this.constants.jobs) late.push(part);
      else this.#refuse(session, cast, part.counter, 'overloaded', 'Too many casts of the session wait for arguments.');
    }
    if (late.length > 0) this.#late.add(session, cast, late, arrival.now);
  }

  /** The arguments of an earlier cast have arrived. */
  castArgs(session: Session, { counter, args }: CastArgs): void {
    const cast = this.#late.complete(session, counter, args, this.clock.now());
    if (cast === undefined) return;
    const arrival = this.#arrival(session, cast);
    for (const part of cast.parts) this.#begin(session, cast, part, arrival);
  }

  #arrival(session: Session, { job }: Cast): Arrival {
    const entry = this.executors.jobs.get(job) ?? this.actors.orderEntry(job);
    const down = entry && this.#lanes.watch?.trouble(entry.lane);
    return { now: this.clock.now(), table: this.#tables.of(session), entry, down, shortage: this.#room() };
  }

  start(session: Session, { counter, rows, bytes }: StreamStart): void {
    const job = this.#tables.job(session, counter);
    if (job === undefined || !job.entry.stream) return;
    if (rows < 1) throw new ProtocolError(CloseCode.badState, 'The peer granted a window without rows.');
    if (rows < job.window.rows || bytes < job.window.bytes)
      throw new ProtocolError(CloseCode.badState, 'The peer reduced a window.');
    job.window = { rows, bytes };
    // A wider window counts from the next ack on, which also wakes a parked job.
    if (job.sent.rows > 0 && job.state !== 'dying') job.executor?.start(job.task.id, job.window);
    if (job.state !== 'waiting') return;
    job.ackedWindow = job.window;
    this.#awaitAck(job);
    this.#placing.resume(job, (executor) => executor.start(job.task.id, job.window));
  }

  ack(session: Session, { counter, rows, bytes }: Ack): void {
    const job = this.#tables.job(session, counter);
    if (job === undefined || job.state === 'dying') return;
    if (rows > job.sent.rows || bytes > job.sent.bytes || rows < job.acked.rows || bytes < job.acked.bytes) {
      throw new ProtocolError(CloseCode.badState, `The peer acked ${rows} rows of ${job.sent.rows} sent.`);
    }
    job.lastAck = this.clock.now();
    if (rows === job.acked.rows && bytes === job.acked.bytes) return;
    job.acked = { rows, bytes };
    job.ackedWindow = job.window;
    if (job.state === 'parked')
      this.#placing.resume(job, (executor) => (this.history.resumed(job), executor.credit(job.task.id, job.acked)));
    else if (job.state === 'streaming') job.executor?.credit(job.task.id, job.acked);
  }

  /** The coordinator no longer wants the job. It ends silently. */
  cancel(session: Session, counter: number): void {
    const job = this.#tables.job(session, counter);
    if (job !== undefined) this.end(job, this.constants.killGrace, undefined);
    else this.#late.drop(session, counter);
    this.port.forget(session, counter);
  }

  /**
   * Kills jobs. Resolves when their processes are gone, if that must be confirmed. `by`: the killer, if it is not the
   * coordinator.
   * @throws ProtocolError `badState` for too many kills before their casts.
   */
  kill(session: Session, { counters, grace, confirm }: Kill, by?: 'guardian'): Promise<unknown> {
    const table = this.#tables.of(session);
    const dying: Promise<void>[] = [];
    for (const counter of new Set(counters)) {
      const job = table.jobs.get(counter);
      if (job === undefined) {
        if (!this.#late.drop(session, counter)) table.counters.killed(counter);
      } else {
        // Without a confirmation, nothing is stored, because a dying job may be killed any number of times.
        if (confirm !== 0) dying.push(new Promise((resolve) => job.exitListeners.push(resolve)));
        const reason = by && ({ code: 'killed', detail: by, message: `The ${by} killed the job.` } as const);
        this.end(job, grace, reason, confirm !== 0);
      }
      if (by === undefined) this.port.forget(session, counter);
    }
    return Promise.all(dying);
  }

  /** Kills jobs on behalf of someone else. Their coordinator gets `reason`. Resolves when their processes are gone. */
  async killAll(jobs: readonly Job[], reason: Reason): Promise<void> {
    const gone = jobs.map((job) => new Promise<void>((resolve) => job.exitListeners.push(resolve)));
    for (const job of jobs) this.end(job, this.constants.killGrace, reason, true);
    await Promise.all(gone);
  }

  /** The session has ended: kills all its jobs. `since`: when the cause came about. */
  endSession(session: Session, code: SessionEndCode, by: EndedBy, since: number = this.clock.now()): void {
    const table = this.#tables.of(session);
    table.ended = { code, by };
    this.history.ending(session, table.jobs.size);
    this.#late.close(session);
    this.port.note('session-ended', {
      incarnation: session.incarnation,
      session: session.number,
      by,
      jobs: table.jobs.size,
    });
    for (const job of [...table.jobs.values()])
      this.end(job, 0, { code, detail: by, message: `The session was ended by: ${by}.`, since });
    this.#placing.drained(session);
    this.executors.retire(session.incarnation);
    this.#closeIfDone(session, table);
  }

  /** The counters of the incarnation's jobs that have not ended. */
  left(incarnation: string): number[] {
    return this.of(incarnation).map(({ counter }) => counter);
  }

  /** Refuses new casts, and kills the remaining jobs after `ms`. */
  drain(ms: number): void {
    this.#draining = true;
    this.clock.after(ms, () => {
      const reason: Reason = {
        code: 'maintenance',
        detail: 'drain',
        message: 'The time for draining the node is over.',
      };
      for (const job of this.all) this.end(job, 0, reason);
    });
  }

  /** Resolves when there is no job. */
  idle(): Promise<void> {
    return this.all.length === 0 ? Promise.resolve() : new Promise((resolve) => this.#idle.push(resolve));
  }

  /** The link has room again. */
  drained(session: Session): void {
    this.#placing.drained(session);
  }

  /** Stops reading the session's executors while too many bytes wait for the link, so that values do not accumulate. */
  #throttle(job: Job): void {
    if (this.port.waiting(job.session) >= mostWaiting(this.constants)) this.#placing.pause(job);
  }

  /**
   * Ends a job early. Its coordinator gets `reason`, if any. The job is asked to end, and killed after the grace
   * period. `surely`: even if other jobs run beside it.
   */
  end(job: Job, grace: number, reason: Reason | undefined, surely: boolean = grace === 0): void {
    if (job.state === 'dying') return this.stopping.askAgain(job, grace, surely);
    if (reason !== undefined) this.#exits.send(job.session, job.counter, job.task, reason);
    const cause = reason ?? (this.#isOverdue(job) ? overdue : undefined);
    if (cause !== undefined && recorded.has(cause.code)) this.#exits.note(job, cause);
    this.#stopTimers(job);
    this.outlets.forget(job);
    const begun = hasBegun(job);
    job.state = 'dying';
    job.lost = reason?.message;
    job.dyingSince = this.clock.now();
    job.outcome = cause?.code ?? 'cancelled';
    job.endedBy = reason === undefined ? 'caller' : (reason.detail || reason.code).slice(0, 256);
    this.metrics.told(job, cause);
    this.#tables.of(job.session).killed += 1;
    const manner = { grace, reason: reason?.code ?? 'cancelled', surely: surely || reason?.code === 'limit' };
    this.#stop(job, manner, begun);
  }

  /**
   * Sends a message about a job. If it is too large, returns false and ends the job. It never throws, because a job
   * must not end the node.
   */
  tell(job: Job, message: Message, left?: () => void): boolean {
    try {
      this.port.send(job.session, message, left);
      this.#throttle(job);
      return true;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.end(job, this.constants.killGrace, { code: 'not_serializable', detail: 'message', message: error.message });
      return false;
    }
  }

  /** The executor violated the protocol for this job, so it is killed instead of asked. */
  breached(job: Job, reason: Reason): void {
    this.end(job, 0, reason);
    this.#killExecutor(job, 'breach');
  }

  /** The executor has ended. */
  lost(job: Job, cause: string, fault: Fault): void {
    const { executor, entry } = job;
    this.fail(job, this.limiter.lost(job, cause, fault));
    if (fault === 'died' && executor !== undefined) this.#lanes.watch?.died(entry.lane, executor, cause);
  }

  /** A lane is down: ends its jobs with this message. */
  endLane(lane: string, message: string): void {
    const reason: Reason = { code: 'unavailable', detail: 'lane', message };
    for (const job of this.all) if (job.entry.lane === lane) this.end(job, this.constants.killGrace, reason);
  }

  /** The job has failed. */
  failed(job: Job, failure: Failure): void {
    this.fail(job, (failure.code === 'job_failed' ? this.limiter.breachOf(job) : undefined) ?? failure);
  }

  /** Reports the failure. Nothing of the job runs any more. */
  fail(job: Job, reason: Reason | Failure): void {
    job.outcome ??= reason.code;
    job.endedBy ??= reason.message.slice(0, 256);
    if (job.state !== 'dying') this.outlets.flush(job);
    if (job.state !== 'dying') {
      this.#exits.send(job.session, job.counter, job.task, { ...reason, error: reason.error ?? new Uint8Array() });
      this.#exits.note(job, reason);
      this.#throttle(job); // The error may be as large as a value.
    }
    this.finish(job);
  }

  /** Whether the job's timeout has expired. Its coordinator may notice that first, and then kills without a reason. */
  #isOverdue({ task: { timeLeft = Infinity }, since }: Job): boolean {
    return this.clock.now() - since >= timeLeft - maxCastDelay;
  }

  /** Answers a question about an actor. Such a job never runs in an executor. */
  #replyDown(job: Job, down: ActorDown): void {
    if (job.state === 'dying') return;
    this.tell(job, { type: 'reply', counter: job.counter, value: codec.pack(down) });
    this.finish(job);
  }

  /** The job has ended completely. */
  finish(job: Job): void {
    this.#stopTimers(job);
    const table = this.#tables.find(job.session);
    if (table?.jobs.get(job.counter) !== job) return;
    table.jobs.delete(job.counter);
    job.isOver = true;
    if (job.outcome === undefined) this.done += 1;
    this.history.ended(job);
    this.outlets.forget(job);
    this.metrics.over(job);
    if (job.began !== undefined) this.#polling?.ended();
    this.parents.over(job);
    this.#placing.leave(job);
    this.stopping.over(job);
    this.port.release(job.task.id);
    if (this.port.followsJobs()) this.port.note('gone', { ref: job.task.ref });
    for (const told of job.exitListeners) told();
    if (this.#idle.length > 0 && this.all.length === 0) for (const told of this.#idle.splice(0)) told();
    this.#closeIfDone(job.session, table);
  }

  #begin(session: Session, cast: Cast, { counter, shard }: Cast['parts'][number], arrival: Arrival): void {
    const { entry, down } = arrival;
    // A draining node still handles requests to move an actor.
    if (this.#draining && entry?.actor?.order === undefined)
      return this.#refuse(session, cast, counter, 'maintenance', 'The node is draining.');
    if (entry === undefined)
      return this.#refuse(session, cast, counter, 'unknown_job', `The node has no job "${cast.job}".`);
    const poison = this.limiter.refusal({ job: cast.job, args: cast.args, shard });
    if (poison !== undefined) return this.#refuse(session, cast, counter, 'poisoned', poison);
    // This check comes before any allocation, because one message may contain thousands of casts.
    if (down !== undefined) return this.#refuse(session, cast, counter, 'unavailable', down, 'lane');
    const { jobs } = arrival.table;
    const full = this.#refusalFor(session, jobs.size, entry, arrival);
    if (full !== undefined) return this.#refuse(session, cast, counter, 'overloaded', full);
    const ref = formatRef({ incarnation: session.incarnation, counter });
    const id = (this.#tasks += 1);
    const timeLeft = cast.timeLeft > 0 ? cast.timeLeft : undefined;
    const { args, inlineUpTo } = cast;
    const limits = this.#limits.of(entry);
    const { memory } = limits;
    // Listing the fields is much faster than copying them.
    const { job: name, trace } = subjectOf(cast, counter);
    const task = { id, job: name, trace, ref, args, shard, inlineUpTo, memory, timeLeft };
    const job = newJob({ session, counter, entry, task, priority: cast.priority, limits, since: arrival.now });
    jobs.set(counter, job);
    if (cast.timeLeft > 0) job.deadline = this.clock.after(cast.timeLeft, () => this.#expired(job));
    this.#place(job);
  }

  #refuse(session: Session, cast: Cast, counter: number, code: ErrorCode, message: string, detail = ''): void {
    this.metrics.refused(this.executors.jobs.get(cast.job), code);
    this.#exits.send(session, counter, subjectOf(cast, counter), { code, detail, message });
  }

  #refusalFor(session: Session, jobs: number, { lane, actor }: JobEntry, { shortage }: Arrival): string | undefined {
    const { jobs: most } = this.constants;
    // It is answered at once, and another job may have to end because of it.
    if (actor?.order === 'exit') return undefined;
    if (jobs >= most) return `The session already has ${most} jobs, which is the limit.`;
    if (shortage !== undefined) return shortage;
    return actor === undefined ? this.#lanes.full(lane, session.incarnation) : undefined; // The actor's mailbox has its own limit.
  }

  #place(job: Job): void {
    try {
      const waiting = this.#placing.place(job);
      if (waiting instanceof Promise) waiting.catch((error: unknown) => this.#notPlaced(job, error));
    } catch (error) {
      this.#notPlaced(job, error);
    }
  }

  #notPlaced(job: Job, error: unknown): void {
    if (job.state === 'dying') return; // It was killed while it waited.
    if (!(error instanceof ClusterError)) throw error;
    this.fail(job, { code: error.code, detail: error.detail ?? '', message: error.message });
  }

  /**
   * Asks the job to stop and kills it after the grace period. Without a grace period or neighbours, kills it at once.
   */
  #stop(job: Job, manner: StopOptions, hasBegun: boolean): void {
    const { executor } = job;
    if (executor === undefined) return this.finish(job);
    this.#placing.hear(job);
    if (manner.grace === 0 && !this.#placing.hasNeighbours(job)) return this.#killExecutor(job, 'kill');
    this.stopping.ask(job, executor, manner, hasBegun);
  }

  /** Releases the slot, because a waiting job must not block others. */
  park(job: Job): void {
    this.#placing.park(job);
  }

  /** An executor has accepted the stream. The coordinator must now start it. */
  awaitStart(job: Job): void {
    job.state = 'waiting';
    this.park(job);
    job.wait = this.clock.after(this.constants.startWait, () => this.#timedOut(job, 'start'));
    this.port.send(job.session, { type: 'stream-init', counter: job.counter });
  }

  #awaitAck(job: Job): void {
    job.lastAck = this.clock.now();
    job.wait?.cancel();
    const look = (): void => {
      const left = job.lastAck + this.constants.ackWait - this.clock.now();
      if (left > 0) job.wait = this.clock.after(left, look);
      else this.#timedOut(job, 'ack');
    };
    job.wait = this.clock.after(this.constants.ackWait, look);
  }

  #timedOut(job: Job, of: string): void {
    this.end(job, this.constants.killGrace, {
      code: 'timeout',
      detail: of,
      message: `Timed out waiting for ${of === 'ack' ? 'an ack' : `the ${of}`}.`,
    });
  }

  #expired(job: Job): void {
    const reason: Reason = { code: 'deadline', detail: '', message: 'The overall timeout has expired.' };
    this.end(job, this.constants.killGrace, reason);
  }

  #killExecutor(job: Job, why: string): void {
    job.wait?.cancel();
    void job.executor?.kill(`${why} of ${job.task.ref}`, job.task.id);
  }

  #stopTimers(job: Job): void {
    job.wait?.cancel();
    job.wait = undefined;
    job.deadline?.cancel();
    job.deadline = undefined;
    this.limiter.over(job);
    this.park(job);
  }

  #closeIfDone(session: Session, table: Table): void {
    if (table.ended === undefined || table.jobs.size > 0 || !this.#tables.delete(session)) return;
    this.port.note('session-gone', {
      incarnation: session.incarnation,
      session: session.number,
      killed: table.killed,
      ...table.ended,
    });
    this.outlets.close(session);
    this.history.cleaned(session, table.ended);
    this.port.gone(session, table.killed);
  }
}

/** What holds for all parts of a cast. */
interface Arrival {
  readonly now: number;
  readonly table: Table;
  /** Undefined: the node has no such job. */
  readonly entry: JobEntry | undefined;
  /** Why its lane is down. */
  readonly down: string | undefined;
  /** Why the node accepts no jobs now. */
  readonly shortage: string | undefined;
}

function subjectOf({ job, trace }: Cast, counter: number): Subject {
  return { job, trace: trace && traceOf(trace, counter) };
}
