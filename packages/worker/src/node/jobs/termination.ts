import type { Kill, Last, Message, Overdue, Reply } from '@muster/rexi';
import { ClusterError, formatRef, graceAtEnd, largeMemory } from '@muster/rexi';
import { soleMark } from '@muster/store';
import type { Executor } from '../../contract/executor.ts';
import { RecentCount } from '../recent-count.ts';
import type { EndedBy, Session, SessionEndCode } from '../sessions.ts';
import type { Admission, AdmissionContext } from './admission.ts';
import { maxWaiting } from './backpressure.ts';
import type { Job, Reason } from './job.ts';
import { hasBegun, isHandedOver, releaseSlot, storyOf, succeededOf, timedSince } from './job.ts';
import { LateWorkWatch } from './late-work-watch.ts';
import { killExecutor, KillPolicy, lingerTime, slowClientBlockTime } from './kill-policy.ts';

// How a job ends:
//
//   reply, fail   it has ended by itself, or with its executor. With late work, it stays after its reply
//   end           it is killed: `cancel`, `kill`, `drain`, `endSession`, timeouts and limits all lead here
//   KillPolicy    aborts it, and kills its executor if it does not end in time. `end` does so itself if it is alone and has no grace
//   notRecalled   does the same for a prefetched job that has begun after all
//   finish        takes it out of the table, and frees what it held; every way ends here
//
// That is all for a plain job. One with a `host`, such as a message of an actor, runs inside a longer task and may get more time.
// Only such jobs have `hasReturned` or `stillAsks`.

export type TerminationContext = AdmissionContext & { readonly admission: Admission };

const overdue: Reason = { code: 'deadline', detail: '', message: 'The time of its request is over.' };
const silent: Reason = { code: 'timeout', detail: '', message: 'Its caller has waited too long for its next message.' };
const givenBack: Reason = { code: 'maintenance', detail: 'recalled', message: 'The job goes to another node.' };
const cancelled: Reason = { code: 'cancelled', detail: '', message: '' };
export const drained: Reason = {
  code: 'maintenance',
  detail: 'drain',
  message: 'The time for draining the node is over.',
};

/** How long the work of `ctx.waitUntil` may go on after the job's value, in ms. */
const maxLateMs = 30_000;
const tooLate: Reason = {
  code: 'deadline',
  detail: '',
  message: `ctx.waitUntil allows ${maxLateMs / 1_000} s; use a queue for longer work.`,
};

/** How long before a drain's kill the jobs are warned, in ms. It is at most half of the drain. */
const noticeMs = 5_000;

/** Owns the end of every job: exactly one `reply`, `last` or `exit`, or silence if its coordinator no longer wants it. */
export class Termination {
  /** Attempts that have succeeded since the start of the node. */
  done = 0;
  readonly recentlyDone: RecentCount = new RecentCount();
  readonly #jobs: TerminationContext;
  readonly #killPolicy: KillPolicy;
  readonly #lateWork: LateWorkWatch;
  /** The counters of jobs whose unsent messages survive a kill. */
  readonly #keptOutput: WeakMap<Session, Set<number>> = new WeakMap();
  /** Jobs that were killed while they were prefetched, and how they must stop if they have begun. */
  readonly #recalled: WeakMap<Job, { readonly reason: Reason | undefined; grace: number }> = new WeakMap();

  constructor(jobs: TerminationContext) {
    this.#jobs = jobs;
    this.#lateWork = new LateWorkWatch(jobs);
    this.#killPolicy = new KillPolicy(jobs);
  }

  /** Sends the job's value, and releases its memory. `keys`: the objects that it refers to. `goesOn`: it has late work. Each step may end the job. */
  reply(job: Job, message: Reply | Last, keys: readonly string[], goesOn: boolean = false): void {
    const { limiter, noticeSender, port, table } = this.#jobs;
    if (job.state !== 'dying') limiter.allows(job, { bytes: message.value.length });
    if (job.state !== 'dying') noticeSender.flush(job);
    if (goesOn && job.state !== 'dying') this.#lateWork.announce(job);
    const isHeld = job.kind.repliesWhenClean?.(job, goesOn) === true;
    if (isHeld && job.state !== 'dying' && job.executor !== undefined)
      this.#replyWhenClean(job, job.executor, message, keys);
    else if (job.state !== 'dying' && this.sendOrEnd(job, message, this.#keepUntilSent(job, keys))) {
      port.adopt(job.session, keys);
      largeMemory.release(message.value);
    }
    if (!isHeld && table.count(job.session) === 1) port.hurry(job.session);
    if (!goesOn) this.finish(job);
    else if (job.state !== 'dying') this.#awaitLateWork(job);
  }

  /** Keeps the reply of a result by key through a kill, because only its receiver drops the object. */
  #keepUntilSent(job: Job, keys: readonly string[]): (() => void) | undefined {
    return keys.includes(soleMark) ? this.keepOutput(job) : undefined;
  }

  /** A kill lets the job's waiting messages leave, until the returned function is called. */
  keepOutput({ session, counter }: Job): () => void {
    const kept = this.#keptOutput.get(session) ?? new Set();
    this.#keptOutput.set(session, kept.add(counter));
    return () => void kept.delete(counter);
  }

  /** The job stays in the table, with its slot and its limits. So a drain waits for it, and it ends with its session. */
  #awaitLateWork(job: Job): void {
    const { clock, noticeSender, parents } = this.#jobs;
    job.isAnswered = true;
    job.state = 'running';
    noticeSender.forget(job);
    parents.over(job);
    job.wait?.cancel();
    job.deadline?.cancel();
    job.deadline = clock.after(maxLateMs, () => this.end(job, tooLate));
    this.#lateWork.start();
  }

  /** Logs that late work was killed. The job has succeeded all the same, so its caller is not told. */
  #lateWorkLost({ entry, task }: Job, reason: Reason | undefined): void {
    const why = reason?.message ?? 'Its service or node has stopped it.';
    this.#jobs.port.note('late-work-lost', { job: entry.name, ref: task.ref, why });
  }

  #replyWhenClean(job: Job, executor: Executor, message: Reply | Last, keys: readonly string[]): void {
    const { executors, exits, port } = this.#jobs;
    const { session, counter, task } = job;
    const send = (): void => {
      try {
        port.send(session, message);
        largeMemory.release(message.value);
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        const reason: Reason = { code: 'not_serializable', detail: 'message', message: error.message };
        exits.add(task, reason);
        exits.send(session, counter, reason);
      }
    };
    port.adopt(session, keys);
    job.exitListeners.push(() => (executors.whenClean === undefined ? send() : executors.whenClean(executor, send)));
  }

  /** Reports the failure. Nothing of the job runs any more. */
  fail(job: Job, reason: Reason): void {
    const { exits, noticeSender } = this.#jobs;
    if (job.state !== 'dying') noticeSender.flush(job);
    if (job.state !== 'dying' && job.isAnswered) this.#lateWorkLost(job, reason);
    else if (job.state !== 'dying') {
      exits.ended(job, reason, true);
      exits.send(job.session, job.counter, reason);
      this.#throttle(job); // The error may be as large as a value.
    }
    this.finish(job);
  }

  /**
   * Sends a message about a job. If it is too large, returns false and ends the job. It never throws, because a job
   * must not end the node.
   */
  sendOrEnd(job: Job, message: Message, left?: () => void): boolean {
    try {
      this.#jobs.port.send(job.session, message, left);
      this.#throttle(job);
      return true;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.end(job, { code: 'not_serializable', detail: 'message', message: error.message });
      return false;
    }
  }

  #throttle(job: Job): void {
    const { backpressure, constants, port } = this.#jobs;
    if (job.session.isDirect !== true && port.waiting(job.session) >= maxWaiting(constants)) backpressure.full(job);
  }

  /**
   * Asks a job to end, and kills it after the grace period. Its coordinator gets `reason`, if any. `surely`: even if
   * other jobs run beside it.
   */
  end(job: Job, reason?: Reason, grace: number = this.#jobs.constants.killGrace, surely: boolean = grace === 0): void {
    const jobs = this.#jobs;
    const recalled = this.#recalled.get(job);
    if (recalled !== undefined) return void (recalled.grace = Math.min(recalled.grace, grace));
    if (job.state === 'dying') return this.#killPolicy.askAgain(job, grace, surely, reason === undefined);
    if (job.executor === undefined) job.kind.host?.follow(job, reason, surely);
    if (reason !== undefined && !job.isAnswered) jobs.exits.send(job.session, job.counter, reason);
    const cause = reason ?? job.story?.overdue ?? (isOverdue(job, jobs.clock.now()) ? overdue : undefined);
    if (job.isAnswered) this.#lateWorkLost(job, reason);
    else jobs.exits.ended(job, cause ?? cancelled, cause?.code === 'maintenance');
    const wasHandedOver = isHandedOver(job);
    this.stopWaiting(job);
    jobs.noticeSender.forget(job);
    const begun = hasBegun(job);
    job.state = 'dying';
    job.lost = reason?.message;
    job.dyingSince = jobs.clock.now();
    job.endedBy = job.outcome === 'cancelled' ? 'caller' : (cause?.detail || job.outcome)?.slice(0, 256);
    jobs.metrics.told(job, cause);
    jobs.table.open(job.session).killed += 1;

    if (!wasHandedOver) return this.finish(job);
    if (job.executor === undefined) return void this.#recalled.set(job, { reason, grace });
    jobs.backpressure.read(job);
    if (job.hasReturned) return this.returned(job);
    if (job.kind.host?.end(job, job.executor, reason, surely) === true) return;
    if (grace === 0 && !jobs.table.hasNeighbours(job)) return killExecutor(job, 'kill');
    const options = { grace, reason: reason?.code ?? 'cancelled', surely: surely || reason?.code === 'limit' };
    this.#killPolicy.ask(job, job.executor, { ...options, blockTime: this.#blockTimeOf(job, cause) }, begun);
  }

  /** Only the wish or the timeout of a living caller can wait for a blocked executor. */
  #blockTimeOf(job: Job, cause: Reason | undefined): number {
    const isByCaller = cause === undefined || cause.code === 'deadline' || cause.code === 'timeout';
    if (isByCaller && this.#jobs.slowClients.has(job)) return slowClientBlockTime;
    return cause === undefined ? lingerTime : 0;
  }

  /** Ends a job whose session or node is over. Neither its neighbours nor an earlier grace period extend `grace`. */
  endAtLast(job: Job, reason?: Reason, grace: number = graceAtEnd(this.#jobs.constants)): void {
    const wasAsked = job.state === 'dying' && job.kind.host === undefined;
    this.end(job, reason, grace, true);
    if (wasAsked) this.#jobs.clock.after(grace, () => void (job.isOver || this.end(job, reason, 0)));
  }

  /** A dying job has begun in the executor to which it was prefetched. */
  notRecalled(job: Job, executor: Executor): void {
    const { reason, grace = 0 } = this.#recalled.get(job) ?? {};
    this.#recalled.delete(job);
    if (grace === 0) killExecutor(job, 'kill');
    else this.#killPolicy.ask(job, executor, { grace, reason: reason?.code ?? 'cancelled', surely: true }, true);
  }

  /** The coordinator is about to kill these jobs for a timeout. */
  overdue(session: Session, { code, counters }: Overdue): void {
    for (const counter of counters) {
      const job = this.#jobs.table.get(session, counter);
      if (job !== undefined) storyOf(job).overdue = code === 'timeout' ? silent : overdue;
    }
  }

  /**
   * Gives back the listed jobs that still wait, because the coordinator has another node for them. That is no failure.
   */
  recall(session: Session, counters: readonly number[]): void {
    for (const counter of counters) {
      const job = this.#jobs.table.get(session, counter);
      if ((job?.state !== 'queued' && job?.state !== 'placing') || isHandedOver(job)) continue;
      this.#jobs.exits.send(session, counter, givenBack);
      this.end(job);
    }
  }

  /** The coordinator will not start this stream, so it ends silently. A caller's abort arrives as `kill`. */
  cancel(session: Session, counter: number): void {
    const { admission, port, table } = this.#jobs;
    const job = table.get(session, counter);
    if (job !== undefined) this.end(job);
    else admission.late.drop(session, counter);
    port.forget(session, counter);
  }

  /**
   * Kills jobs. Resolves when their processes are gone, if that must be confirmed. `by`: the killer, if it is not the
   * coordinator.
   * @throws ProtocolError `badState` for too many kills before their casts.
   */
  kill(session: Session, { counters, grace, confirm }: Kill, by?: 'guardian'): Promise<unknown> {
    const { admission, port, table } = this.#jobs;
    const own = table.open(session);
    const reason = by && ({ code: 'killed', detail: by, message: `The ${by} killed the job.` } as const);
    const dying = confirm === 0 || by !== undefined ? [] : this.#detached(session, counters).map(gone);
    for (const counter of new Set(counters)) {
      const job = own.jobs.get(counter);
      if (job !== undefined) {
        // Without a confirmation, nothing is stored, because a dying job may be killed any number of times.
        if (confirm !== 0) dying.push(gone(job));
        this.end(job, reason, grace, confirm !== 0);
      } else if (!admission.late.drop(session, counter)) own.counters.killed(counter);
      if (by === undefined && this.#keptOutput.get(session)?.has(counter) !== true) port.forget(session, counter);
    }
    const ended = Promise.all(dying);
    if (confirm === 0 || this.#jobs.executors.whenClean === undefined) return ended;
    return ended.then(() => this.#leftovers(session, counters));
  }

  #detached(session: Session, counters: readonly number[]): Job[] {
    return [...this.#jobs.table.detached].filter((job) => job.session === session && counters.includes(job.counter));
  }

  /** Resolves when these jobs, which have ended, have nothing left in a process of their own. */
  #leftovers({ incarnation }: Session, counters: readonly number[]): Promise<unknown> {
    const { executors } = this.#jobs;
    const refs = new Set(counters.map((counter) => formatRef({ incarnation, counter })));
    const used = (executors.processes?.all ?? []).filter(
      ({ executor }) => executor.isolation === 'exclusive' && refs.has(executor.lastRef ?? ''),
    );
    return Promise.all(used.map(({ executor }) => new Promise<void>((then) => executors.whenClean?.(executor, then))));
  }

  /** Kills jobs for an operator. Their coordinator gets `reason`. Resolves when their processes are gone. */
  async killAll(jobs: readonly Job[], reason: Reason): Promise<void> {
    const dying = jobs.map(gone);
    for (const job of jobs) this.end(job, reason, this.#jobs.constants.killGrace, true);
    await Promise.all(dying);
  }

  /** The executor violated the protocol for this job, so it is killed instead of asked. */
  breached(job: Job, reason: Reason): void {
    this.end(job, reason, 0);
    killExecutor(job, 'breach');
  }

  /** A lane is down: ends its jobs with this message. The detail says whether a job may have begun. */
  endLane(lane: string, message: string): void {
    for (const job of this.#jobs.table.all) {
      const detail = isHandedOver(job) ? 'lane-kill' : 'lane';
      if (job.entry.lane === lane) this.end(job, { code: 'unavailable', detail, message });
    }
  }

  /** Warns the jobs shortly before a drain kills them in `ms`, since a killed job can give nothing back. */
  forewarn(ms: number, which: (job: Job) => boolean = () => true): void {
    this.#jobs.clock.after(Math.max(ms / 2, ms - noticeMs), () => {
      for (const { executor, task } of this.#jobs.table.all.filter(which)) executor?.drained?.(task.id);
    });
  }

  /** Refuses new casts, and kills the remaining jobs after `ms`. */
  drain(ms: number): void {
    const { admission, clock, extensions, table } = this.#jobs;
    admission.draining = true;
    for (const extension of extensions) extension.draining?.(ms);
    clock.after(ms, () => {
      for (const job of table.all) {
        const { host } = job.kind;
        // The detail tells its caller that a job may have begun.
        const isWaiting = !isHandedOver(job) && host === undefined;
        if (host?.outlastsDrain(job) !== true) this.endAtLast(job, isWaiting ? { ...drained, detail: '' } : drained);
      }
      for (const extension of extensions) extension.drainEnded?.();
    });
  }

  /** The session has ended: kills all its jobs. `since`: when the cause came about. */
  endSession(session: Session, code: SessionEndCode, by: EndedBy, since: number = this.#jobs.clock.now()): void {
    const { admission, backpressure, clock, constants, executors, extensions, history, port, table } = this.#jobs;
    const own = table.open(session);
    own.ended = { code, by };
    history.ending(session, own.jobs.size);
    admission.late.close(session);
    port.note('session-ended', { incarnation: session.incarnation, session: session.number, by, jobs: own.jobs.size });
    // Others count on the end of the lease, also if this node was paused.
    const left = session.isDirect === true ? Infinity : session.lastEcho + constants.lease - clock.now();
    const grace = Math.max(0, Math.min(graceAtEnd(constants), left));
    for (const job of [...own.jobs.values()])
      this.endAtLast(job, { code, detail: by, message: `The session was ended by: ${by}.`, since }, grace);
    for (const extension of extensions) extension.sessionEnded?.(session);
    backpressure.drained(session);
    executors.retire(session.incarnation);
    this.#closeIfDone(session);
  }

  /** Nothing of the job runs any more, and only its output is held back. So no process must end for it. */
  returned(job: Job): void {
    job.wait?.cancel();
    // Not at once: its host may be about to learn that it must start no further job.
    job.wait = this.#jobs.clock.after(0, () => this.finish(job));
  }

  /** The job has ended completely. */
  finish(job: Job): void {
    const { backpressure, executors, history, metrics, noticeSender, parents, polling, port, table } = this.#jobs;
    this.stopWaiting(job);
    if (job.isOver) return job.kind.host?.finished(job, true);
    table.delete(job);
    const succeeded = succeededOf(job);
    this.done += succeeded;
    if (succeeded > 0) this.recentlyDone.add(this.#jobs.clock.now(), succeeded);
    if (succeeded > 0 && job.release === executors.jobsRelease)
      this.#jobs.exits.regressions.count(job.entry.name, succeeded, 0);
    history.ended(job);
    noticeSender.forget(job);
    metrics.over(job);
    if (job.began !== undefined) polling?.ended();
    if (job.stillAsks === undefined) parents.over(job);
    backpressure.over(job);
    if (job.kind.host !== undefined) job.kind.host.finished(job, false);
    else if (job.executor !== undefined) executors.release(job.executor);
    if (job.wasSentAhead) this.#timeWhenClean(job);
    this.#killPolicy.over(job);
    if (job.stillAsks === undefined) port.release(job.task.id);
    if (port.followsJobs()) port.note('gone', { ref: job.task.ref });
    for (const listener of job.exitListeners.splice(0)) listener();
    this.#closeIfDone(job.session);
  }

  /**
   * Records the duration of a prefetched job. The agent may read its start and end at once, so only the executor knows
   * it.
   */
  #timeWhenClean(job: Job): void {
    const { clock, executors, metrics } = this.#jobs;
    const { began, executor } = job;
    if (began === undefined || executor === undefined) return;
    const seen = clock.now() - began;
    executors.whenClean?.(executor, () => metrics.ran(job, executor.took ?? seen));
  }

  /** Cancels the job's timers, and gives up its slot. */
  stopWaiting(job: Job): void {
    job.wait?.cancel();
    job.deadline?.cancel();
    job.stall?.cancel();
    job.wait = job.deadline = undefined;
    this.#jobs.limiter.over(job);
    releaseSlot(job);
  }

  /** Reports an ended session as gone when its last job is. */
  #closeIfDone(session: Session): void {
    const { history, noticeSender, port, table } = this.#jobs;
    const own = table.sessions.get(session);
    if (own?.ended === undefined || own.jobs.size > 0) return;
    const { killed, ended } = own;
    table.sessions.delete(session);
    port.note('session-gone', { incarnation: session.incarnation, session: session.number, killed, ...ended });
    noticeSender.close(session);
    history.cleaned(session, ended);
    port.gone(session, killed);
  }
}

function gone(job: Job): Promise<void> {
  return new Promise((resolve) => job.exitListeners.push(resolve));
}

/** Whether the job's timeout has expired. */
function isOverdue(job: Job, now: number): boolean {
  return now - timedSince(job, now) >= (job.task.timeLeft ?? Infinity);
}
