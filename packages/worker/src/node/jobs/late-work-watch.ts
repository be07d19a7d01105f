import type { JobsContext } from './context.ts';
import { isHandedOver } from './job.ts';

const lookMs = 1_000;
/** So many processes for late work are worth a warning before any job waits. */
const manyProcesses = 8;

/** Warns, once for each job's name, when work after replies crowds the node. Its callers have their results, and cannot see that cause. */
export class LateWorkWatch {
  readonly #jobs: JobsContext;
  readonly #named: Set<string> = new Set();
  #willLook = false;

  constructor(jobs: JobsContext) {
    this.#jobs = jobs;
  }

  /** Looks from time to time, until no late work is left. */
  start(): void {
    if (!this.#willLook) this.#jobs.clock.after(lookMs, () => this.#look());
    this.#willLook = true;
  }

  #look(): void {
    const { clock, port, table } = this.#jobs;
    const jobs = table.all.filter(({ kind, state }) => kind.host === undefined && state !== 'dying');
    const late = jobs.filter(({ isAnswered }) => isAnswered);
    this.#willLook = false;
    if (late.length > 0) this.start();
    const processes = late.filter(({ executor }) => executor?.isolation === 'exclusive').length;
    const waiting = jobs.filter((job) => !isHandedOver(job) && clock.now() - job.since >= lookMs).length;
    if (waiting === 0 && processes < manyProcesses) return;
    for (const { entry } of late) {
      if (!this.#named.has(entry.name)) port.note('late-work-crowds', { job: entry.name, processes, waiting });
      this.#named.add(entry.name);
    }
  }
}
