import type { Executor, Fault, SpawnLimits } from '../../contract/executor.ts';
import type { Breach } from '../../contract/limits.ts';
import { describeBreach } from '../../contract/limits.ts';
import type { Job, Reason } from './job.ts';
import { hasBegun } from './job.ts';
import type { JobsContext } from './context.ts';
import { spawnLimitsOf } from './limits.ts';
import type { JobCall } from './poison.ts';
import { Poison } from './poison.ts';
import { Sampler } from './sampler.ts';

type EndJob = (job: Job, reason: Reason, grace?: number) => void;

/** Enforces limits, and refuses jobs that repeatedly kill their executors. */
export class Limiter {
  readonly #jobs: JobsContext;
  readonly #end: EndJob;
  readonly #sampler: Sampler;
  #poison: Poison = new Poison();
  /** Executors that have died with several jobs. The guilty one is unknown, so none counts as poison. */
  readonly #crowded: WeakSet<Executor> = new WeakSet();

  constructor(jobs: JobsContext, end: EndJob) {
    const { clock } = jobs;
    this.#jobs = jobs;
    this.#end = end;
    this.#sampler = new Sampler({ clock, exceeded: (job, breach) => this.#processExceeded(job, breach) });
  }

  /** The start options that the job's executor needs. Undefined: the default ones. */
  spawnLimitsFor({ limits }: Job): SpawnLimits | undefined {
    return limits.heap === undefined && limits.files === undefined ? undefined : spawnLimitsOf(limits);
  }

  /** Forgets which jobs have killed executors, because the jobs module has changed. */
  forgive(): void {
    this.#poison = new Poison();
  }

  /** Why the job is refused now. */
  refusal(call: JobCall): string | undefined {
    if (this.#poison.isEmpty) return undefined;
    const refusal = this.#poison.refuses(call, this.#jobs.clock.now());
    if (refusal === undefined) return undefined;
    const { left, cause } = refusal;
    const on = call.shard.length === 0 ? '' : ' for this shard';
    return `Executors died while running this job with these arguments${on} (the last one: ${cause}); it is refused for ${Math.ceil(left / 1_000)} s.`;
  }

  began(job: Job, executor: Executor): void {
    const { limits } = job;
    this.#sampler.watch(job, executor, limits);
    const { wall } = limits;
    if (wall === undefined) return;
    const { clock } = this.#jobs;
    const began = clock.now();
    job.wall = clock.after(wall, () =>
      this.#exceeded(job, { limit: 'wall', used: Math.max(wall, clock.now() - began), most: wall }),
    );
  }

  /** The job has left the table but goes on, so the limits of its process still apply. */
  sample(job: Job, executor: Executor): void {
    this.#sampler.watch(job, executor, job.limits);
  }

  over(job: Job): void {
    this.#sampler.forget(job);
    job.wall?.cancel();
    job.wall = undefined;
  }

  /** Number of rows that the job may still yield. */
  rowsLeft({ limits, sent }: Job): number {
    return Math.floor((limits.rows ?? Infinity) - sent.rows);
  }

  /** Counts output of the job. Returns false if it exceeds a limit and ends. */
  allows(job: Job, said: Partial<Record<'rows' | 'bytes' | 'lines', number>>): boolean {
    const { limits, sent } = job;
    job.lines += said.lines ?? 0;
    if (limits.rows === undefined && limits.bytes === undefined && limits.lines === undefined) return true;
    const totals = { rows: sent.rows + (said.rows ?? 0), bytes: sent.bytes + (said.bytes ?? 0), lines: job.lines };
    for (const limit of ['rows', 'bytes', 'lines'] as const) {
      const most = limits[limit];
      if (most === undefined || totals[limit] <= most) continue;
      // Rows arrive in batches, so the exact excess has no meaning.
      this.#exceeded(job, { limit, used: limit === 'rows' ? most : totals[limit], most });
      return false;
    }
    return true;
  }

  /** The limit that a failed job exceeds now, which then is the reason. */
  breachOf(job: Job): Reason | undefined {
    const breach = this.#sampler.breachOf(job);
    return breach && reasonOf(breach);
  }

  /** Why the job ended after its executor died. */
  lost(job: Job, cause: string, fault: Fault): Reason {
    const { executor } = job;
    if (executor !== undefined && this.#jobs.table.in(executor).length > 1) this.#crowded.add(executor);
    const isAlone = executor === undefined || !this.#crowded.has(executor);
    // Others may have filled the container.
    const isOwnFault = typeof fault === 'object' ? fault.isOfContainer !== true : fault === 'died';
    if (isAlone && isOwnFault && hasBegun(job)) this.#died(job, cause);
    if (typeof fault === 'object') return reasonOf(fault);
    return { code: 'executor_lost', detail: cause, message: `The job's executor died: ${cause}.` };
  }

  #exceeded(job: Job, breach: Breach): void {
    this.#end(job, reasonOf(breach));
  }

  /** Kills the executor. If it has several jobs, the guilty one is unknown, and all of them lose their executor. */
  #processExceeded(job: Job, breach: Breach): void {
    const { executor } = job;
    if (executor === undefined || executor.ending) return;
    const why = describeBreach(breach);
    if (job.kind.host !== undefined && job.entry.isolation === 'exclusive') {
      this.#end(job, reasonOf(breach), 0);
      void executor.kill(why); // The task that hosts it is over the limit too.
      return;
    }
    if (this.#jobs.table.hasNeighbours(job)) {
      void executor.kill(`${why}, by several jobs together`);
      return;
    }
    this.#died(job, why);
    this.#end(job, reasonOf(breach), 0);
  }

  #died(job: Job, cause: string): void {
    // Its host has rules of its own for tasks that die too often, and another task may handle the same job.
    if (job.kind.host !== undefined) return;
    const { clock, port } = this.#jobs;
    if (this.#poison.died(job.task, cause, clock.now()))
      port.note('poisoned', { ref: job.task.ref, job: job.entry.name, cause });
  }
}

function reasonOf(breach: Breach): Reason {
  return { code: 'limit', detail: breach.limit, message: `The job exceeded its limit: ${describeBreach(breach)}.` };
}
