import type { Task } from '../contract/executor.ts';
import type { LoopBlock } from '../inline/loop-watch.ts';
import type { Log } from '../log/log.ts';
import type { Exits } from './jobs/exits.ts';

export interface InlineFaultsOptions {
  readonly log: Log;
  readonly failures: Pick<Exits, 'add'>;
}

/** Reports inline jobs that harm the node, because they run in its own process. */
export class InlineFaults {
  readonly #options: InlineFaultsOptions;

  constructor(options: InlineFaultsOptions) {
    this.#options = options;
  }

  /**
   * Reports a blocked event loop. Logs one line, and records one failure per job name, as there may be hundreds of
   * jobs.
   */
  held({ ms, tasks }: LoopBlock): void {
    const time = Math.round(ms);
    const kinds = [...new Map(tasks.map((task) => [task.job, task])).values()];
    const [one] = kinds;
    if (one === undefined) return;
    const names = kinds.map(({ job }) => `"${job}"`).join(', ');
    const message =
      tasks.length === 1
        ? `The inline job ${names} blocked the node's event loop for ${time} ms.`
        : `One of ${tasks.length} inline jobs (${names}) blocked the node's event loop for ${time} ms.`;
    for (const task of kinds) this.#keep(task, 'event-loop', message);
    this.#options.log.write('warn', message, { job: one.job, ref: one.ref });
  }

  ignored(task: Task): void {
    const message = `The inline job "${task.job}" ignores the request to end, and cannot be killed.`;
    this.#keep(task, 'inline', message);
    this.#options.log.write('warn', message, { job: task.job, ref: task.ref });
  }

  #keep(task: Task, detail: string, message: string): void {
    this.#options.failures.add(task, { code: 'limit', detail, message });
  }
}
