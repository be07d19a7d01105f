import type { JobsContext } from './context.ts';
import type { Session } from '../sessions.ts';
import type { Job } from './job.ts';
import { isHandedOver } from './job.ts';

const pollMs = 1_000;
/** With this many processes in late work, the node warns even if no job waits. */
const manyProcesses = 8;

/**
 * Follows the work that goes on after replies, which callers cannot see. It tells their coordinators to stay alive for it, and warns, once
 * for each job's name, when it crowds the node.
 */
export class LateWorkWatch {
  readonly #jobs: JobsContext;
  /** The job names that were warned about. */
  readonly #named: Set<string> = new Set();
  /** The number of such jobs in each session. */
  readonly #pending: WeakMap<Session, number> = new WeakMap();
  #willPoll = false;

  constructor(jobs: JobsContext) {
    this.#jobs = jobs;
  }

  /** Tells the coordinator of the job's late work. Call it before sending the reply, after which a script may exit. */
  announce({ session, exitListeners }: Job): void {
    if (!session.supports('late-work')) return;
    this.#count(session, 1);
    exitListeners.push(() => this.#count(session, -1));
  }

  #count(session: Session, by: 1 | -1): void {
    const before = this.#pending.get(session) ?? 0;
    const now = before + by;
    this.#pending.set(session, now);
    if (before === 0 || now === 0) this.#jobs.port.send(session, { type: 'late-work', isPending: now > 0 });
  }

  /** Polls regularly, until no late work is left. */
  start(): void {
    if (!this.#willPoll) this.#jobs.clock.after(pollMs, () => this.#poll());
    this.#willPoll = true;
  }

  #poll(): void {
    const { clock, port, table } = this.#jobs;
    const jobs = table.all.filter(({ kind, state }) => kind.host === undefined && state !== 'dying');
    const late = jobs.filter(({ isAnswered }) => isAnswered);
    this.#willPoll = false;
    if (late.length > 0) this.start();
    const processes = late.filter(({ executor }) => executor?.isolation === 'exclusive').length;
    const waiting = jobs.filter((job) => !isHandedOver(job) && clock.now() - job.since >= pollMs).length;
    if (waiting === 0 && processes < manyProcesses) return;
    for (const { entry } of late) {
      if (!this.#named.has(entry.name)) port.note('late-work-crowds', { job: entry.name, processes, waiting });
      this.#named.add(entry.name);
    }
  }
}
