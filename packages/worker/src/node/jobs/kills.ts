import type { Constants, Kill, Overdue } from '@muster/rexi';
import { formatRef } from '@muster/rexi';
import type { EndedBy, Session, SessionEndCode } from '../sessions.ts';
import type { Job, Reason } from './job.ts';
import { hasBegun, storyOf, timedSince } from './job.ts';
import type { Jobs } from './jobs.ts';
import { killExecutor } from './stopping.ts';

/** A kill for an expired timeout may arrive this long before the timeout, in ms, because the cast was delayed on its way. */
const maxCastDelay = 100;
const overdue: Reason = { code: 'deadline', detail: '', message: 'The time of its request is over.' };
const silent: Reason = { code: 'timeout', detail: '', message: 'Its caller has waited too long for its next message.' };
const cancelled: Reason = { code: 'cancelled', detail: '', message: '' };

/** How long after the end of a drain a node still waits for last snapshots, in ms. */
export const overtimeOf = ({ kill }: Constants): number => 2 * kill;

/** Every way in which a job ends early. Each leads to `end`, and `Stopping` then gets the job out of its executor. */
export class Kills {
  readonly #jobs: Jobs;

  constructor(jobs: Jobs) {
    this.#jobs = jobs;
  }

  /**
   * Asks a job to end, and kills it after the grace period. Its coordinator gets `reason`, if any. `surely`: even if
   * other jobs run beside it.
   */
  end(job: Job, reason?: Reason, grace: number = this.#jobs.constants.killGrace, surely: boolean = grace === 0): void {
    const jobs = this.#jobs;
    if (job.state === 'dying') return jobs.stopping.askAgain(job, grace, surely);
    if (reason !== undefined) jobs.exits.send(job.session, job.counter, reason);
    const cause = reason ?? job.story?.overdue ?? (isOverdue(job, jobs.clock.now()) ? overdue : undefined);
    jobs.exits.ended(job, cause ?? cancelled, cause?.code === 'maintenance');
    jobs.stopWaiting(job);
    jobs.outlets.forget(job);
    const begun = hasBegun(job);
    job.state = 'dying';
    job.lost = reason?.message;
    job.dyingSince = jobs.clock.now();
    job.endedBy = job.outcome === 'cancelled' ? 'caller' : (cause?.detail || job.outcome)?.slice(0, 256);
    jobs.metrics.told(job, cause);
    jobs.table.open(job.session).killed += 1;

    if (job.executor === undefined) return jobs.finish(job);
    jobs.backpressure.read(job);
    if (job.hasReturned) return jobs.stopping.returned(job);
    if (jobs.finishing.allows(job, reason)) return jobs.finishing.begin(job, job.executor, reason);
    if (grace === 0 && !jobs.table.hasNeighbours(job)) return killExecutor(job, 'kill');
    const options = { grace, reason: reason?.code ?? 'cancelled', surely: surely || reason?.code === 'limit' };
    jobs.stopping.ask(job, job.executor, options, begun);
  }

  /** The coordinator is about to kill these jobs for a timeout. */
  overdue(session: Session, { code, counters }: Overdue): void {
    for (const counter of counters) {
      const job = this.#jobs.table.get(session, counter);
      if (job !== undefined) storyOf(job).overdue = code === 'timeout' ? silent : overdue;
    }
  }

  /** The coordinator no longer wants the job. It ends silently. */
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
    const dying: Promise<void>[] = [];
    for (const counter of new Set(counters)) {
      const job = own.jobs.get(counter);
      if (job !== undefined) {
        // Without a confirmation, nothing is stored, because a dying job may be killed any number of times.
        if (confirm !== 0) dying.push(gone(job));
        this.end(job, reason, grace, confirm !== 0);
      } else if (!admission.late.drop(session, counter)) own.counters.killed(counter);
      if (by === undefined) port.forget(session, counter);
    }
    const ended = Promise.all(dying);
    if (confirm === 0 || this.#jobs.executors.whenClean === undefined) return ended;
    return ended.then(() => this.#leftovers(session, counters));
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
    for (const job of this.#jobs.all) {
      const detail = job.executor === undefined ? 'lane' : 'lane-kill';
      if (job.entry.lane === lane) this.end(job, { code: 'unavailable', detail, message });
    }
  }

  /** Refuses new casts, and kills the remaining jobs after `ms`. */
  drain(ms: number): void {
    const reason: Reason = { code: 'maintenance', detail: 'drain', message: 'The time for draining the node is over.' };
    this.#jobs.admission.draining = true;
    this.#jobs.finishing.drain(ms);
    this.#jobs.actors.drain(ms);
    this.#jobs.clock.after(ms, () => {
      const { all, clock, constants } = this.#jobs;
      // Their answer lets the actor start on another node, so they wait for the last snapshot that follows the end of its message.
      const isMove = ({ entry }: Job): boolean => entry.actor?.order === 'move' || entry.actor?.order === 'vacate';
      clock.after(overtimeOf(constants), () => {
        this.#jobs.actors.abandon();
        for (const job of this.#jobs.all.filter(isMove)) this.end(job, reason, 0);
      });
      for (const job of all.filter((each) => !isMove(each))) {
        // The detail tells its caller that a job may have begun.
        const isWaiting = job.executor === undefined && job.entry.actor === undefined;
        this.end(job, isWaiting ? { ...reason, detail: '' } : reason, 0);
      }
      this.#jobs.finishing.hurry();
    });
  }

  /** The session has ended: kills all its jobs. `since`: when the cause came about. */
  endSession(session: Session, code: SessionEndCode, by: EndedBy, since: number = this.#jobs.clock.now()): void {
    const { admission, backpressure, executors, history, port, table } = this.#jobs;
    const own = table.open(session);
    own.ended = { code, by };
    history.ending(session, own.jobs.size);
    admission.late.close(session);
    port.note('session-ended', { incarnation: session.incarnation, session: session.number, by, jobs: own.jobs.size });
    for (const job of [...own.jobs.values()])
      this.end(job, { code, detail: by, message: `The session was ended by: ${by}.`, since }, 0);
    backpressure.drained(session);
    executors.retire(session.incarnation);
    this.closeIfDone(session);
  }

  /** Reports an ended session as gone when its last job is. */
  closeIfDone(session: Session): void {
    const { history, outlets, port, table } = this.#jobs;
    const own = table.sessions.get(session);
    if (own?.ended === undefined || own.jobs.size > 0) return;
    const { killed, ended } = own;
    table.sessions.delete(session);
    port.note('session-gone', { incarnation: session.incarnation, session: session.number, killed, ...ended });
    outlets.close(session);
    history.cleaned(session, ended);
    port.gone(session, killed);
  }
}

function gone(job: Job): Promise<void> {
  return new Promise((resolve) => job.exitListeners.push(resolve));
}

/** Whether the job's timeout has expired. A coordinator of an earlier build may notice that first, and then kills without saying so. */
function isOverdue(job: Job, now: number): boolean {
  const early = job.session.supports('attempt-facts') ? 0 : maxCastDelay;
  return now - timedSince(job, now) >= (job.task.timeLeft ?? Infinity) - early;
}
