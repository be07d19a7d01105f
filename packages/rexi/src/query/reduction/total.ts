import type { Decimal, Numeric } from './decimal.ts';
import { decimalOf, plusDecimal, textOfDecimal } from './decimal.ts';
import type { ExactSum } from './exact-sum.ts';
import { nothing, plus, rounded } from './exact-sum.ts';

/** A sum that includes bigints or decimal texts. Their part is kept apart from that of the numbers. */
interface WideSum {
  readonly numbers: ExactSum;
  readonly exact: Decimal;
  readonly hasTexts: boolean;
}

/** An exact sum. As long as it has only numbers, it has the form that released nodes and coordinators know. */
export type Total = ExactSum | WideSum;

const zero: Decimal = { units: 0n, scale: 0 };

export function isNarrow(total: Total): total is ExactSum {
  return Array.isArray(total);
}

/** The total of one value. Undefined: it is not numeric. */
export function totalOf(value: unknown): Total | undefined {
  if (typeof value === 'number') return Number.isNaN(value) ? undefined : [value];
  if (typeof value === 'bigint') return { numbers: nothing, exact: { units: value, scale: 0 }, hasTexts: false };
  const exact = typeof value === 'string' ? decimalOf(value) : undefined;
  return exact && { numbers: nothing, exact, hasTexts: true };
}

/** The square of the total of one value. */
export function squareOf(one: Total): Total {
  if (isNarrow(one)) return [(one[0] ?? 0) * (one[0] ?? 0)];
  return { ...one, exact: { units: one.exact.units ** 2n, scale: 2 * one.exact.scale } };
}

export function totalOfBoth(a: Total, b: Total): Total {
  if (isNarrow(a) && isNarrow(b)) return b.reduce(plus, a);
  const x = widened(a);
  const y = widened(b);
  return {
    numbers: y.numbers.reduce(plus, x.numbers),
    exact: plusDecimal(x.exact, y.exact),
    hasTexts: x.hasTexts || y.hasTexts,
  };
}

export function widened(total: Total): WideSum {
  return isNarrow(total) ? { numbers: total, exact: zero, hasTexts: false } : total;
}

/** A text if a text was added. Otherwise a bigint if one was added and the sum is whole, or else a number. */
export function valueOfTotal(total: Total): Numeric {
  if (isNarrow(total)) return rounded(total);
  const all = decimalOfTotal(total);
  if (all === undefined) return rounded(total.numbers);
  if (total.hasTexts) return textOfDecimal(all);
  return all.scale === 0 ? all.units : Number(textOfDecimal(all));
}

/** The total divided by `count`. Only the quotient is rounded. */
export function meanOf(total: Total, count: number): number {
  const all = isNarrow(total) ? undefined : decimalOfTotal(total);
  if (all === undefined) return rounded(widened(total).numbers) / count;
  return Number(`${(all.units * 10n ** 60n) / BigInt(count)}e-${all.scale + 60}`);
}

/** Undefined: the sum of the numbers is not finite. */
function decimalOfTotal({ numbers, exact }: WideSum): Decimal | undefined {
  const rest = numbers.every(Number.isInteger)
    ? { units: numbers.reduce((all, part) => all + BigInt(part), 0n), scale: 0 }
    : decimalOf(String(rounded(numbers)));
  return rest && plusDecimal(exact, rest);
}
