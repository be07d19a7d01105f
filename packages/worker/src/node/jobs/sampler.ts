import type { Clock, Timer } from '@muster/rexi';
import type { Executor, Usage } from '../../contract/executor.ts';
import type { Breach, JobLimits } from '../../contract/limits.ts';
import { isSampled, sampled } from '../../contract/limits.ts';
import type { Job } from './job.ts';

/** Time between two samples, in ms. */
const intervalMs = 100;

export interface SamplerOptions {
  readonly clock: Clock;
  /** A job exceeds a limit. */
  readonly exceeded: (job: Job, breach: Breach) => void;
}

interface Watched {
  readonly executor: Executor;
  readonly limits: JobLimits;
  /** When the job began. */
  readonly since: number;
  /** CPU seconds that its executor had used before. Undefined: the system measures later, and the first result counts. */
  computed: number | undefined;
}

/** Samples the executors of all jobs with process limits. It does nothing if there are none. */
export class Sampler {
  readonly #options: SamplerOptions;
  readonly #watched: Map<Job, Watched> = new Map();
  #timer: Timer | undefined;

  constructor(options: SamplerOptions) {
    this.#options = options;
  }

  /** Number of sampled jobs. */
  get size(): number {
    return this.#watched.size;
  }

  /** The job starts in this executor. */
  watch(job: Job, executor: Executor, limits: JobLimits): void {
    if (!isSampled(limits)) return;
    const usage = limits.cpu === undefined ? undefined : executor.usage();
    const computed = usage?.age === undefined ? (usage?.cpu ?? 0) : undefined;
    this.#watched.set(job, { executor, limits, since: this.#options.clock.now(), computed });
    this.#timer ??= this.#options.clock.after(intervalMs, () => this.#sample());
  }

  forget(job: Job): void {
    if (this.#timer === undefined || !this.#watched.delete(job) || this.#watched.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** The limit that the job exceeds now. */
  breachOf(job: Job): Breach | undefined {
    const watched = this.#watched.get(job);
    const usage = watched?.executor.usage();
    return watched && usage && breach(watched, usage, this.#options.clock.now());
  }

  #sample(): void {
    this.#timer = this.#options.clock.after(intervalMs, () => this.#sample());
    const seen = new Map<Executor, Usage | undefined>();
    for (const [job, watched] of this.#watched) {
      const { executor } = watched;
      if (!seen.has(executor)) seen.set(executor, executor.usage());
      const usage = seen.get(executor);
      const found = usage && breach(watched, usage, this.#options.clock.now());
      if (found !== undefined) this.#options.exceeded(job, found);
    }
  }
}

function breach(watched: Watched, usage: Usage, now: number): Breach | undefined {
  // A sample from before the job began may be another job's.
  if ((usage.age ?? 0) > now - watched.since) return undefined;
  const { limits } = watched;
  const computed = (watched.computed ??= usage.cpu);
  const { memory } = limits;
  if (usage.starved === true && memory !== undefined)
    return { limit: 'memory', used: Math.max(memory, usage.memory), most: memory };
  for (const limit of sampled) {
    const most = limits[limit];
    if (most === undefined) continue;
    const used = limit === 'cpu' ? usage.cpu - computed : usage[limit];
    // The job's own memory never exceeds the total, and takes longer to measure.
    const own = limit === 'memory' && used > most ? (usage.ownMemory ?? used) : used;
    if (own > most) return { limit, used: own, most };
  }
  return undefined;
}
