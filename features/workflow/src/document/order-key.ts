/**
 * Order keys: texts whose order is the order of siblings, so that an insertion changes no other record. A key begins
 * with a number of fixed length, which appending counts up and prepending down. Between two keys there is always
 * another one. The last digits come from the id of the node, so that parallel insertions at one place get different
 * keys, in an order that does not depend on who commits first.
 */
import { priorityOf } from './sorted-map.ts';

const digits = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
const base = digits.length;
/** Digits of the number at the beginning. */
const width = 7;
const middle = Math.floor(base ** width / 2);

/** A key between two others. `undefined`: no neighbour on that side. */
export function keyBetween(before: string | undefined, after: string | undefined, id: string): string {
  const end = suffixOf(id);
  if (before === undefined && after === undefined) return number(middle) + end;
  if (after === undefined) return number(valueOf(before ?? '') + 1) + end;
  if (before === undefined) return number(valueOf(after) - 1) + end;
  const isRun = Math.abs(before.length - after.length) >= runDigits;
  return (isRun ? beside(before, after) : between(before, after)) + end;
}

/** A key that is so much longer than its neighbour comes from many insertions at one place. */
const runDigits = 6;

/**
 * A key between two others that stays close to the longer one. That leaves space for further insertions, whereas
 * halving the gap would add a digit for every six.
 */
function beside(before: string, after: string): string {
  const same = sameDigits(before, after);
  const radix = BigInt(base);
  let length = Math.max(before.length, after.length) + 3 - same;
  const [low = 0n, high = 0n] = [before, after].map((key) =>
    Array.from(key.slice(same).padEnd(length, '0')).reduce(
      (sum, digit) => sum * radix + BigInt(digits.indexOf(digit)),
      0n,
    ),
  );
  const step = (high - low) / 8_192n;
  let value = before.length > after.length ? low + step : high - step;
  // Digits that are finer than the step are left out.
  for (let unit = radix; unit * 2n <= step; unit *= radix) [value, length] = [value / radix, length - 1];
  let key = '';
  for (; key.length < length; value /= radix) key = (digits[Number(value % radix)] ?? '') + key;
  return before.slice(0, same) + key;
}

/** Begins like `before`, and is smaller than `after` at one of its digits, so anything may follow. */
function between(before: string, after: string): string {
  let key = before.slice(0, sameDigits(before, after));
  let top: string | undefined = after;
  for (let at = key.length; ; at += 1) {
    const low = at < before.length ? digits.indexOf(before[at] ?? '') : 0;
    const high = top === undefined ? base : digits.indexOf(top[at] ?? '');
    if (high - low > 1) return key + (digits[Math.floor((low + high) / 2)] ?? '');
    key += digits[low] ?? '';
    // From here on, any digit is below `after`.
    if (high > low) top = undefined;
  }
}

/** The length of the common prefix. It bisects, since keys get long where insertions halve one gap repeatedly. */
function sameDigits(one: string, other: string): number {
  let [same, max] = [0, Math.min(one.length, other.length)];
  while (same < max) {
    const half = Math.ceil((same + max) / 2);
    if (one.slice(same, half) === other.slice(same, half)) same = half;
    else max = half - 1;
  }
  return same;
}

/**
 * The last digits of a key, derived from the node's id. They never end with 0, since nothing fits between `x` and `x0`.
 */
function suffixOf(id: string): string {
  const hash = priorityOf(id);
  const [a, b, c] = [hash % base, Math.floor(hash / base) % base, 1 + (Math.floor(hash / base ** 2) % (base - 1))];
  return `${digits[a]}${digits[b]}${digits[c]}`;
}

function valueOf(key: string): number {
  let value = 0;
  for (let i = 0; i < width; i += 1) value = value * base + digits.indexOf(key[i] ?? '0');
  return value;
}

function number(value: number): string {
  let text = '';
  for (let left = value; text.length < width; left = Math.floor(left / base)) text = (digits[left % base] ?? '') + text;
  return text;
}
