import type { RunningTask } from '../executor/tasks/running-task.ts';
import type { RuntimeOptions } from '../executor/runtime.ts';
import { Runtime } from '../executor/runtime.ts';
import { noJob } from '../executor/job-contexts.ts';

export interface InlineRuntimeOptions extends Omit<RuntimeOptions, 'quiet'> {
  /** The task's code ran without a pause between these times. */
  readonly ran: (task: number, from: number, to: number) => void;
}

/**
 * Runs jobs in the agent's process. It tracks the running job all the time, because an uncaught error belongs to a job
 * only if that is certain.
 */
export class InlineRuntime extends Runtime {
  readonly #ran: InlineRuntimeOptions['ran'];

  constructor(options: InlineRuntimeOptions) {
    super({ ...options, quiet: { check: () => undefined } }); // Only executors are reused.
    this.#ran = options.ran;
  }

  /** Sends no busy heartbeats, since the agent is never killed for a job. */
  override step(): void {}

  override inside<T>(task: RunningTask, run: () => T): T {
    const from = this.clock.now();
    try {
      return this.contexts.inside(task, run);
    } finally {
      this.#ran(task.id, from, this.clock.now());
    }
  }

  /** Whether the error belongs to a job, or to a value that a job has loaded permanently. */
  override blame(error: unknown): boolean {
    const owner = this.contexts.ownerOf(error);
    if (owner === undefined || (owner !== noJob && owner.host !== this)) return false;
    if (owner !== noJob) this.blameOn(owner, error);
    return true;
  }
}
