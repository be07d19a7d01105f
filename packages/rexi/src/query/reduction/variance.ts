// Computes the variance from exact sums. The usual formula for a variance subtracts two large sums that are nearly equal. It is
// safe here, since nothing is rounded before that.
import type { Decimal } from './decimal.ts';
import { plusDecimal } from './decimal.ts';
import type { Total } from './total.ts';
import { widened } from './total.ts';

/** The rounding error of `value * value`. The products of the halves of its digits are exact (Dekker). */
export function lostInSquare(value: number): number {
  const shifted = value * (2 ** 27 + 1);
  const high = shifted - (shifted - value);
  const low = value - high;
  return high * high - value * value + 2 * high * low + low * low;
}

/** The variance of a sample. Undefined: it has fewer than two values. NaN: a value or its square is infinite. */
export function varianceOf(count: number, sum: Total, squares: Total): number | undefined {
  if (count < 2) return undefined;
  const [all, squared] = [exactly(sum), exactly(squares)];
  if (all === undefined || squared === undefined) return Number.NaN;
  const n = BigInt(count);
  const { units, scale } = plusDecimal(
    { units: n * squared.units, scale: squared.scale },
    { units: -(all.units ** 2n), scale: 2 * all.scale },
  );
  // Squares below the least number count as 0.
  return Math.max(0, Number(`${(units * 10n ** 60n) / (n * (n - 1n))}e-${scale + 60}`));
}

function exactly(total: Total): Decimal | undefined {
  const { numbers, exact } = widened(total);
  return numbers.every(Number.isFinite) ? numbers.map(allDigitsOf).reduce(plusDecimal, exact) : undefined;
}

function allDigitsOf(value: number): Decimal {
  let [whole, scale] = [value, 0];
  for (; !Number.isInteger(whole); scale += 1) whole *= 2;
  return { units: BigInt(whole) * 5n ** BigInt(scale), scale };
}
