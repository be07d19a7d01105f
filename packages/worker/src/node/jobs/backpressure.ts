import type { Constants } from '@muster/rexi';
import type { Executor } from '../../contract/executor.ts';
import type { Session } from '../sessions.ts';
import type { JobTable } from './job-table.ts';
import type { Job } from './job.ts';

/**
 * Body bytes that may be queued on a link before the agent stops reading its session's executors. All windows of a
 * coordinator fit, so that answers never wait in an executor's socket because of rows.
 */
export function maxWaiting({ inFlight, windowBudget }: Constants): number {
  // Not below the limit at which the link reports `drained`, because the executors would never continue.
  return Math.max(inFlight, windowBudget);
}

/** Stops reading the executors of a session whose link is full, so that values do not accumulate in the agent. */
export class Backpressure {
  readonly #table: JobTable;
  /** Sessions whose link is full, and their paused executors. */
  readonly #paused: Map<Session, Set<Executor>> = new Map();

  constructor(table: JobTable) {
    this.#table = table;
  }

  /** The link of the job's session is full. */
  full(job: Job): void {
    if (this.#paused.has(job.session)) return this.pauseIfFull(job);
    this.#paused.set(job.session, new Set());
    for (const each of this.#table.sessions.get(job.session)?.jobs.values() ?? []) this.pauseIfFull(each);
  }

  /** The session's link has capacity again, or is gone. */
  drained(session: Session): void {
    const paused = this.#paused.get(session) ?? [];
    this.#paused.delete(session);
    for (const executor of paused) this.#resume(executor);
  }

  /** Pauses the job's executor if the link is full. An executor with a dying job is read until that job has ended. */
  pauseIfFull({ session, executor }: Job): void {
    const paused = this.#paused.size === 0 ? undefined : this.#paused.get(session);
    if (executor === undefined || paused === undefined || paused.has(executor)) return;
    if (this.#table.in(executor).some(({ state }) => state === 'dying')) return;
    paused.add(executor);
    executor.pause();
  }

  /** Reads the job's executor again. */
  read({ session, executor }: Job): void {
    if (executor !== undefined && this.#paused.get(session)?.delete(executor) === true) this.#resume(executor);
  }

  /** The job has left the table. Its executor stays paused only for other jobs of the session. */
  over(job: Job): void {
    if (this.#paused.size > 0 && !this.#table.in(job.executor).some(({ session }) => session === job.session))
      this.read(job);
  }

  /** Resumes the executor, unless another session has paused it too. */
  #resume(executor: Executor): void {
    for (const others of this.#paused.values()) if (others.has(executor)) return;
    executor.resume();
  }
}
