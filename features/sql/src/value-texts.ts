// Makes the texts of decimals and times from DuckDB's numbers. The driver's own `toString` divides bigints, which is slow.

export function decimalText(unscaled: bigint | number, scale: number): string {
  if (scale === 0) return String(unscaled);
  const digits = String(unscaled < 0 ? -unscaled : unscaled).padStart(scale + 1, '0');
  return `${unscaled < 0 ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

const msPerDay = 86_400_000;
const microsPerDay = 1_000 * msPerDay;

/** Tables have few different days, and a Date is slow to print. */
const dates = new Map<number, string>();
const maxDates = 2 ** 14;

/** `day` counts from 1970, and is within the years 1 to 9999. */
export function dateText(day: number): string {
  let text = dates.get(day);
  if (text !== undefined) return text;
  if (dates.size === maxDates) dates.clear();
  text = new Date(day * msPerDay).toISOString().slice(0, 10);
  dates.set(day, text);
  return text;
}

const padded = (value: number, digits: number): string => String(Math.floor(value)).padStart(digits, '0');

/** `micros` counts from 1970, and is a safe integer. */
export function timestampText(micros: number, zone: '' | 'Z'): string {
  const ofDay = ((micros % microsPerDay) + microsPerDay) % microsPerDay;
  const seconds = Math.floor(ofDay / 1e6);
  const time = `T${padded(seconds / 3_600, 2)}:${padded((seconds / 60) % 60, 2)}:${padded(seconds % 60, 2)}.`;
  // A template would give a tree of strings, which takes three times the memory.
  return [dateText((micros - ofDay) / microsPerDay), time, padded(ofDay % 1e6, 6), zone].join('');
}
