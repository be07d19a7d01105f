// Adds floating-point numbers without rounding errors, for the measures `sum`, `average` and `stats`.

/**
 * A sum without rounding errors, as a list of non-overlapping numbers, the smallest first (Shewchuk). Parts answer in
 * any order, and normal addition would give a different result each time.
 */
export type ExactSum = readonly number[];

export const nothing: ExactSum = [];

export function plus(sum: ExactSum, value: number): ExactSum {
  // Sums of integers usually stay a single number.
  const [only = 0] = sum;
  if (
    sum.length <= 1 &&
    Number.isSafeInteger(only) &&
    Number.isSafeInteger(value) &&
    Number.isSafeInteger(only + value)
  )
    return [only + value];
  const parts: number[] = [];
  let high = value;
  for (const part of sum) {
    const [more, less] = Math.abs(high) < Math.abs(part) ? [part, high] : [high, part];
    high = more + less;
    const lost = less - (high - more);
    if (lost !== 0 && !Number.isNaN(lost)) parts.push(lost);
  }
  // Infinity has no smaller components.
  return Number.isFinite(high) ? [...parts, high] : [high];
}

/** Rounds the sum to the nearest number, with ties to even. */
export function rounded(sum: ExactSum): number {
  let at = sum.length - 1;
  let high = sum[at] ?? 0;
  let lost = 0;
  while (at > 0 && lost === 0) {
    at -= 1;
    const next = sum[at] ?? 0;
    const before = high;
    high = before + next;
    lost = next - (high - before);
  }
  // For an exact tie, the next component decides the direction.
  const below = sum[at - 1] ?? 0;
  const up = high + 2 * lost;
  return lost * below > 0 && up - high === 2 * lost ? up : high;
}
