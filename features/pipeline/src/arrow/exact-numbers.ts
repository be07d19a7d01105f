// Converts Arrow's decimals and timestamps to cells and back, without rounding.

/** `words`: an integer in two's complement, the lowest word first. */
export function decimalText(words: Uint32Array, scale: number): string {
  const bits = Array.from(words).reduceRight((high, word) => (high << 32n) | BigInt(word), 0n);
  const units = BigInt.asIntN(32 * words.length, bits);
  if (scale <= 0) return String(units * 10n ** BigInt(-scale));
  const digits = String(units < 0n ? -units : units).padStart(scale + 1, '0');
  return `${units < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

export function decimalWords(text: string, scale: number, bitWidth: number): Uint32Array {
  const units = BigInt(text.replace('.', '')) / 10n ** BigInt(Math.max(0, -scale));
  return Uint32Array.from({ length: bitWidth / 32 }, (_, at) => Number(BigInt.asUintN(32, units >> BigInt(32 * at))));
}

/** Nanoseconds of a second, a millisecond, a microsecond and a nanosecond: Arrow's units by their numbers. */
const nanosOf = (unit: number): bigint => 1_000n ** BigInt(3 - unit);

/** Milliseconds, or nanoseconds as a bigint where a number would round them. */
export function timeCell(ticks: bigint, unit: number): number | bigint {
  const nanos = ticks * nanosOf(unit);
  const ms = Number(nanos / 1_000_000n) + Number(nanos % 1_000_000n) / 1e6;
  return timeTicks(ms, unit) === ticks ? ms : nanos;
}

export function timeTicks(cell: number | bigint, unit: number): bigint {
  if (typeof cell === 'bigint') return cell / nanosOf(unit);
  const whole = Math.trunc(cell);
  return (BigInt(whole) * 1_000_000n + BigInt(Math.round((cell - whole) * 1_000)) * 1_000n) / nanosOf(unit);
}
