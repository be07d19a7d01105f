import { SerialMap } from '@muster/base';
import type { Ref } from '@muster/rexi';
import type { Executor } from '../../contract/executor.ts';
import type { EndedBy, Session, SessionEndCode } from '../sessions.ts';
import { CastDeduplicator } from './cast-deduplicator.ts';
import type { Job } from './job.ts';

/**
 * The jobs of one session, by counter. Exists from the first cast or kill until the session and its jobs have ended.
 */
export interface SessionJobs {
  readonly counters: CastDeduplicator;
  readonly jobs: SerialMap<Job>;
  ended: { readonly code: SessionEndCode; readonly by: EndedBy } | undefined;
  killed: number;
}

/** The jobs of a node that have not ended, by session and by executor. */
export class JobTable {
  readonly sessions: Map<Session, SessionJobs> = new Map();
  /** Hosted jobs that have left their sessions' tables, and go on without their callers. */
  readonly detached: Set<Job> = new Set();
  /** The jobs of each executor, by task id. */
  readonly #executors: WeakMap<Executor, SerialMap<Job>> = new WeakMap();
  readonly #idle: (() => void)[] = [];

  /** Returns the session's jobs, and creates their table if necessary. */
  open(session: Session): SessionJobs {
    const known = this.sessions.get(session);
    if (known !== undefined) return known;
    const fresh: SessionJobs = { counters: new CastDeduplicator(), jobs: new SerialMap(), ended: undefined, killed: 0 };
    this.sessions.set(session, fresh);
    return fresh;
  }

  /** Finds a job whose end its coordinator still waits for. */
  get(session: Session, counter: number): Job | undefined {
    const job = this.sessions.get(session)?.jobs.get(counter);
    return job?.isAnswered === true ? undefined : job;
  }

  /** Finds a job by its reference in any session. */
  find({ incarnation, counter }: Ref): Job | undefined {
    for (const [session, { jobs }] of this.sessions)
      if (session.incarnation === incarnation && jobs.has(counter)) return jobs.get(counter);
    return undefined;
  }

  count(session: Session): number {
    return this.sessions.get(session)?.jobs.size ?? 0;
  }

  get all(): Job[] {
    return [...this.sessions.values()].flatMap(({ jobs }) => [...jobs.values()]);
  }

  /** The jobs of an incarnation. Ended sessions may still have some. */
  of(incarnation: string): Job[] {
    const own = [...this.sessions].filter(([session]) => session.incarnation === incarnation);
    return own.flatMap(([, { jobs }]) => [...jobs.values()]);
  }

  /** The incarnation's detached jobs that still need their coordinator for their requests. */
  finishing(incarnation: string): Job[] {
    return [...this.detached].filter(({ session, stillAsks }) => stillAsks && session.incarnation === incarnation);
  }

  /** Number of tombstones of all sessions. */
  get tombstones(): number {
    return [...this.sessions.values()].reduce((sum, { counters }) => sum + counters.tombstones, 0);
  }

  assign(job: Job, executor: Executor): void {
    job.executor = executor;
    let jobs = this.#executors.get(executor);
    if (jobs === undefined) this.#executors.set(executor, (jobs = new SerialMap()));
    jobs.set(job.task.id, job);
  }

  /**
   * The jobs of an executor. An executor of hosted jobs serves many sessions; any other serves one session at a time.
   */
  in(executor: Executor | undefined): Job[] {
    return executor === undefined ? [] : [...(this.#executors.get(executor)?.values() ?? [])];
  }

  /** Whether killing the job's executor would end other jobs that should continue. */
  hasNeighbours(job: Job): boolean {
    // The kill would also end the task that hosts the job or, for an inline job, the agent.
    if (job.kind.host !== undefined || job.executor?.isolation === 'inline') return true;
    return this.in(job.executor).some((other) => other !== job && other.state !== 'dying');
  }

  delete(job: Job): void {
    job.isOver = true;
    this.sessions.get(job.session)?.jobs.delete(job.counter);
    if (job.executor !== undefined) this.#executors.get(job.executor)?.delete(job.task.id);
    if (this.#idle.length > 0 && this.all.length === 0) for (const resolve of this.#idle.splice(0)) resolve();
  }

  /** Resolves when there is no job. */
  idle(): Promise<void> {
    return this.all.length === 0 ? Promise.resolve() : new Promise((resolve) => this.#idle.push(resolve));
  }
}
