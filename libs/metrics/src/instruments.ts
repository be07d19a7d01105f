// The counter and the duration histogram with which Muster's code records metrics.

/** A number that only grows. Code that runs often keeps the counter, and adds to it without looking it up again. */
export class Counter {
  value = 0;

  add(amount: number = 1): void {
    this.value += amount;
  }
}

/**
 * The upper bounds of the duration buckets, in seconds. A job may take a millisecond or half an hour. 6 s is a bound
 * because it is the time limit of a clean-up.
 */
export const durationBounds: readonly number[] = [
  0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 6, 15, 60, 300, 1_800,
];

/** The newest observation of a bucket that belongs to a trace. */
export interface Exemplar {
  /** In seconds. */
  readonly value: number;
  /** 32 hexadecimal digits. */
  readonly trace: string;
}

/** The observations of a histogram. */
export interface HistogramValue {
  /** The upper bounds, in seconds. */
  readonly bounds: readonly number[];
  /** The number of observations up to each bound and above the one before it. One more at the end: those above all bounds. */
  readonly counts: readonly number[];
  readonly count: number;
  /** In seconds. */
  readonly sum: number;
  /** By bucket. Absent: none has a trace. */
  readonly exemplars?: readonly (Exemplar | undefined)[];
}

/** The bounds in the unit of the clocks. */
const boundsMs = Float64Array.from(durationBounds, (seconds) => seconds * 1_000);
const buckets = boundsMs.length + 1;

/** Counts durations by size. An observation costs a few nanoseconds and allocates nothing. */
export class Histogram {
  readonly #counts: Float64Array = new Float64Array(buckets);
  #sum = 0;
  #traced: { readonly ms: Float64Array; readonly traceparents: (string | undefined)[] } | undefined;

  /** `traceparent`: that of the trace to which the observation belongs. */
  observe(ms: number, traceparent?: string): void {
    let at = 0;
    while (at < boundsMs.length && ms > (boundsMs[at] as number)) at += 1;
    this.#counts[at] = (this.#counts[at] as number) + 1;
    this.#sum += ms;
    if (traceparent !== undefined) this.#trace(at, ms, traceparent);
  }

  /** Adds the observations of another histogram. */
  merge({ counts, sum }: Pick<HistogramValue, 'counts' | 'sum'>): void {
    for (const [at, count] of counts.entries()) this.#counts[at] = (this.#counts[at] ?? 0) + count;
    this.#sum += sum * 1_000;
  }

  #trace(at: number, ms: number, traceparent: string): void {
    this.#traced ??= { ms: new Float64Array(buckets), traceparents: Array.from({ length: buckets }) };
    this.#traced.ms[at] = ms;
    this.#traced.traceparents[at] = traceparent;
  }

  get value(): HistogramValue {
    const counts = [...this.#counts];
    const traced = this.#traced;
    return {
      bounds: durationBounds,
      counts,
      count: counts.reduce((sum, count) => sum + count, 0),
      sum: this.#sum / 1_000,
      ...(traced && {
        exemplars: traced.traceparents.map((traceparent, at) => {
          const [, trace] = /^[\da-f]{2}-([\da-f]{32})-/.exec(traceparent ?? '') ?? [];
          return trace === undefined ? undefined : { trace, value: (traced.ms[at] as number) / 1_000 };
        }),
      }),
    };
  }
}

/** Adds the observations of two histograms with the same bounds. */
export function joined(one: HistogramValue, other: HistogramValue): HistogramValue {
  return {
    ...one,
    ...other,
    counts: one.counts.map((count, at) => count + (other.counts[at] ?? 0)),
    count: one.count + other.count,
    sum: one.sum + other.sum,
  };
}
