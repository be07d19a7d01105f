// Exact arithmetic on decimal numbers that databases return as text: parsing, adding, printing and comparing.

/** A number, a bigint, or the text of a decimal number, as databases return them. */
export type Numeric = number | bigint | string;

/** The number `units / 10 ** scale`. */
export interface Decimal {
  readonly units: bigint;
  readonly scale: number;
}

const syntax = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;

export const isDecimalText = (text: string): boolean => syntax.test(text);

/** Beyond this exponent, a short text would make a huge bigint. */
const maxExponent = 1_000;

/** Undefined: the text is no decimal number. */
export function decimalOf(text: string): Decimal | undefined {
  const match = syntax.exec(text);
  if (match === null) return undefined;
  const [, sign, whole, fraction = '', exponent = '0'] = match;
  if (Math.abs(Number(exponent)) > maxExponent) return undefined;
  const units = BigInt(`${sign}${whole}${fraction}`);
  const scale = fraction.length - Number(exponent);
  return scale < 0 ? { units: units * 10n ** BigInt(-scale), scale: 0 } : { units, scale };
}

/** The sum has the larger of the scales. */
export function plusDecimal(a: Decimal, b: Decimal): Decimal {
  if (a.scale === b.scale) return { units: a.units + b.units, scale: a.scale };
  if (a.scale < b.scale) return plusDecimal(b, a);
  return { units: a.units + b.units * 10n ** BigInt(a.scale - b.scale), scale: a.scale };
}

export function textOfDecimal({ units, scale }: Decimal): string {
  if (scale === 0) return String(units);
  const digits = String(units < 0n ? -units : units).padStart(scale + 1, '0');
  return `${units < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

/** Decides between two values that round to the same number. A number with a fraction counts as it is printed, so 0.1 equals '0.1'. */
export function compareDigits(a: Numeric, b: Numeric): number {
  const [x, y] = [digitsOf(a), digitsOf(b)];
  if (x.sign !== y.sign || x.sign === 0) return x.sign - y.sign;
  if (x.point !== y.point) return x.point < y.point ? -x.sign : x.sign;
  return x.digits === y.digits ? 0 : x.digits < y.digits ? -x.sign : x.sign;
}

/** The value as `sign * 0.digits * 10 ** point`, without zeros at the ends of `digits`. */
function digitsOf(value: Numeric): { readonly sign: number; readonly digits: string; readonly point: number } {
  const match = syntax.exec(String(Number.isInteger(value) ? BigInt(value) : value).trim());
  if (match === null) {
    // Infinity, or a text such as '0x10'.
    const number = Number(value);
    return Number.isFinite(number) ? digitsOf(number) : { sign: number < 0 ? -1 : 1, digits: '', point: Infinity };
  }
  const [, sign, whole = '', fraction = '', exponent = '0'] = match;
  const all = whole + fraction;
  const first = all.search(/[1-9]/);
  if (first < 0) return { sign: 0, digits: '', point: 0 };
  let end = all.length;
  while (all[end - 1] === '0') end -= 1;
  return { sign: sign === '-' ? -1 : 1, digits: all.slice(first, end), point: whole.length - first + Number(exponent) };
}
