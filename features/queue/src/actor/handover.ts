// The old queue's side of a rename (`renamedFrom`): hands its jobs over to the new queue.
import type { Clock } from '@muster/base';
import { messageBytes, type GiveAnswer, type GiveQuestion, type WorkMessage } from '../protocol.ts';
import { isTimed, type Job } from '../state/job.ts';
import type { InboxJob, QueueOwner } from '../state/queue-owner.ts';
import type { Table } from '../state/table.ts';
import { packWholeFailure, packValue } from '../values.ts';
import type { LargeValues } from './large-values.ts';

const maxJobs = 500;
/** A node that still processes the old queue asks for jobs more often than this. */
const quietMs = 3_000;
/** Longer than a runner takes to deliver jobs. */
const deliveryMs = 30_000;

/** Gives the jobs of a renamed queue to one runner at a time, and removes them when the new queue has them. */
export class Handover {
  readonly #table: Table;
  readonly #owner: QueueOwner;
  readonly #values: LargeValues;
  readonly #clock: Clock;
  #workedAt: number;
  #delivery: { readonly runner: string; readonly until: number } | undefined;

  constructor(table: Table, owner: QueueOwner, values: LargeValues, clock: Clock) {
    this.#table = table;
    this.#owner = owner;
    this.#values = values;
    this.#clock = clock;
    this.#workedAt = clock.now();
  }

  /** Filters a runner's message, so that no job starts here while the new queue may have it too. */
  admit(message: WorkMessage): WorkMessage {
    if (message.jobs.length > 0) this.#workedAt = this.#clock.now();
    return this.#delivery === undefined ? message : { ...message, jobs: [] };
  }

  async give({ runner, taken }: GiveQuestion): Promise<GiveAnswer> {
    for (const id of taken) for (const op of ['cancel', 'remove'] as const) this.#owner.ask({ op, id });
    const [{ open, failed, specs, running, isPaused }, now] = [this.#table, this.#clock.now()];
    const isEmpty = open.size + failed.size + specs.size === 0;
    if (this.#delivery?.runner === runner || now >= (this.#delivery?.until ?? 0)) this.#delivery = undefined;
    if (isEmpty || isPaused || running > 0 || this.#delivery !== undefined || now - this.#workedAt < quietMs)
      return { jobs: [], isEmpty };
    this.#delivery = { runner, until: now + deliveryMs };
    const jobs: InboxJob[] = [];
    let bytes = 0;
    for (const job of (open.size > 0 ? open : failed).values()) {
      const moved = await this.#moved(job);
      if (moved === undefined || jobs.push(moved) >= maxJobs || (bytes += moved.args.length) >= messageBytes) break;
    }
    return { jobs, schedules: [...specs].slice(0, maxJobs), isEmpty };
  }

  /** Returns the job for the new queue. Undefined: the store of its arguments is unavailable. */
  async #moved(job: Job): Promise<InboxJob | undefined> {
    const { id, name, key, priority, retrying, unique, runAt, history, carrier } = job;
    const args = await this.#values.read(job.args);
    if ('refused' in args)
      return args.refused === 'lost'
        ? { id, job: name, key, args: packValue(undefined, 'args'), problem: 'The store has lost its arguments.' }
        : undefined;
    const problem = history?.finished && ((history.error ?? history.attempts.at(-1)?.error)?.message ?? '');
    const { failure, ...options } = retrying ?? {};
    const at = isTimed(job) ? runAt : undefined;
    return {
      id,
      job: name,
      args: failure === undefined ? args : await packWholeFailure(failure, args),
      key,
      priority,
      retrying: retrying && options,
      at,
      ...(carrier && { carrier }),
      problem,
      wasReported: problem !== undefined,
      ...(unique !== undefined && { unique: { name: unique, second: 'after' } }),
    };
  }
}
