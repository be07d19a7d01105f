// Computes the measure `quantiles` within 1 %, from a sketch that merges across nodes.

/**
 * Counts numbers in buckets whose bounds grow by a constant factor (DDSketch). Counts only add up, so the order of rows
 * and answers does not matter. Numbers from 1 to a billion need about a thousand buckets, and all doubles 150,000.
 */
export interface Sketch {
  /** The wanted quantiles, 0 to 1. */
  readonly shares: readonly number[];
  /** By bucket. Zero has bucket 0, and negative numbers have negative ones. */
  readonly counts: Map<number, number>;
  min: number;
  max: number;
}

/** A little below the promised 1 %, which leaves room for rounding. Nodes of all releases must agree on it. */
const error = 0.0099;
const step = Math.log((1 + error) / (1 - error));
/** Makes the bucket of the smallest positive number positive. */
const offset = 40_000;

export function sketchOf(shares: readonly number[]): Sketch {
  return { shares, counts: new Map(), min: Infinity, max: -Infinity };
}

/** Adds a value. Changes `sketch`. */
export function sketched(sketch: Sketch, value: number): Sketch {
  const bucket = value === 0 ? 0 : Math.sign(value) * (offset + Math.ceil(Math.log(Math.abs(value)) / step));
  sketch.counts.set(bucket, (sketch.counts.get(bucket) ?? 0) + 1);
  sketch.min = Math.min(sketch.min, value);
  sketch.max = Math.max(sketch.max, value);
  return sketch;
}

/** Merges two sketches. Changes `a`. */
export function sketchOfBoth(a: Sketch, b: Sketch): Sketch {
  for (const [bucket, count] of b.counts) a.counts.set(bucket, (a.counts.get(bucket) ?? 0) + count);
  a.min = Math.min(a.min, b.min);
  a.max = Math.max(a.max, b.max);
  return a;
}

/**
 * Returns the quantiles: for each fraction, the smallest value that this fraction of all values does not exceed. Undefined: there
 * are no values.
 */
export function quantilesOf({ shares, counts, min, max }: Sketch): number[] | undefined {
  if (counts.size === 0) return undefined;
  const buckets = [...counts].sort(([a], [b]) => a - b);
  const all = buckets.reduce((sum, [, count]) => sum + count, 0);
  return shares.map((share) => {
    let left = Math.ceil(share * all);
    if ((left - 1) / all >= share) left -= 1; // 0.55 * 100 is a little more than 55.
    if (left <= 1) return min;
    if (left >= all) return max;
    const [bucket = 0] = buckets.find(([, count]) => (left -= count) <= 0) ?? [];
    return Math.max(min, Math.min(max, middleOf(bucket)));
  });
}

function middleOf(bucket: number): number {
  if (bucket === 0 || !Number.isFinite(bucket)) return bucket;
  const size = Math.exp((Math.abs(bucket) - offset) * step + Math.log(1 - error));
  return Math.sign(bucket) * Math.min(size, Number.MAX_VALUE);
}
