import { tuning } from './tuning.ts';

const { quickMs, steadyMs, steadyShare, prefetchMs, firstSamples } = tuning;

/** A quick run earns its name a point, and others cost some. A name is short while it has any. */
const points = { min: -8, first: 12, max: 24, slow: 2, stuck: 12 };

/** The weight of the latest value in an average. */
const weight = 0.25;

/** The lowest share of a processor. No job is free: the agent and the service work for it too. */
const minShare = 0.01;

/** `untried`: it may be short, but has yet to show that. */
export type Pace = 'short' | 'untried' | 'long';

/** Statistics of the jobs of one name: their duration and processor use. The pool admits and prefetches jobs by them. */
export class JobStats {
  /** This counts runs instead of adding up times, since a busy machine stretches some of them. */
  pace: Pace = 'untried';
  /** Number of runs that have ended. */
  ends = 0;
  /** Their average duration. 0: none has ended. */
  averageMs = 0;
  /** How much longer they take as the agent sees them, mostly while large values are on their way. */
  transferMs = 0;
  /** Number of runs whose processor time is known. */
  samples = 0;
  /** When the pool last chose a run to be measured. */
  sampledAt: number = -Infinity;
  /** A sample is due or under way. Jobs that follow each other inside an executor would blur it. */
  isSampling = false;
  /** Whether a run was found asleep. That decides until there is a sample. */
  wasAsleep = false;
  #points = points.first;
  #computedMs = 0;
  #sleptMs = 0;
  /** The number of the latest sample that has slept much. */
  #sleptAt = -Infinity;
  readonly #latestMs: number[] = [];

  /** The part of a processor that a run needs. */
  get share(): number {
    if (this.pace === 'short') return 1;
    if (this.samples === 0) return this.wasAsleep ? minShare : 1;
    return this.#sleptMs === 0 ? 1 : Math.max(minShare, this.#computedMs / (this.#computedMs + this.#sleptMs));
  }

  /** Whether its runs are known to compute, and to end soon. */
  get isSteady(): boolean {
    return this.samples >= firstSamples && this.averageMs <= steadyMs && this.share >= steadyShare;
  }

  /** How many steady runs may wait inside one executor. */
  get depth(): number {
    return Math.floor(prefetchMs / this.averageMs);
  }

  /** The shortest of the latest durations. Of jobs that wait for each other, the last one is always short. 0: none has ended. */
  get shortestMs(): number {
    return this.ends === 0 ? 0 : Math.min(...this.#latestMs);
  }

  /** Records a run's duration. `hasWaited`: more processes could have used its time, so all of that time counts. */
  ran(ms: number, hasWaited: boolean, transferMs: number = 0): void {
    this.#latestMs[this.ends % 64] = ms;
    this.ends += 1;
    this.averageMs = average(this.averageMs, ms, this.ends);
    this.transferMs += weight * (transferMs - this.transferMs);
    if (hasWaited) this.#earn(Math.max(-points.stuck, 1 - (points.slow * ms) / quickMs));
    else this.#earn(ms <= quickMs ? 1 : -points.slow);
  }

  /**
   * Records a sample: a run of `ms` computed for `computedMs`, and waited `waitedMs` for a processor. The rest counts
   * as sleep, except in quick runs, which gain nothing from more processes.
   */
  measured(ms: number, computedMs: number, waitedMs: number): void {
    const sleptMs = ms <= quickMs ? 0 : Math.max(0, ms - computedMs - waitedMs);
    // Time that the host of a virtual machine takes away looks like sleep. So a name that computes must sleep twice within a few samples.
    const isException = this.samples > 0 && this.share > 0.8 && this.samples - this.#sleptAt > 2;
    if (sleptMs > ms / 4) this.#sleptAt = this.samples;
    this.samples += 1;
    this.isSampling = false;
    this.#computedMs = average(this.#computedMs, computedMs, this.samples);
    this.#sleptMs = average(this.#sleptMs, isException && sleptMs > ms / 4 ? 0 : sleptMs, this.samples);
  }

  /** A run has held others up. */
  stuck(): void {
    this.#earn(-points.stuck);
  }

  #earn(earned: number): void {
    this.#points = Math.max(points.min, Math.min(points.max, this.#points + earned));
    if (this.#points > points.first) this.pace = 'short';
    else if (this.#points <= 0) this.pace = 'long';
  }
}

function average(before: number, value: number, count: number): number {
  return before + Math.max(weight, 1 / count) * (value - before);
}
