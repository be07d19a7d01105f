/**
 * Identifies an executor's descendants that have left their parent and cleared their environment. They still inherit
 * the soft limit of file locks, which Linux does not enforce. The executor's watchdog sets that limit to a hash of the
 * marker, and computes the same hash in C.
 */
import { lockLimitOf } from './proc.ts';

/**
 * Returns the marker that matches the process's limit. Undefined if none does, or if the process may not be killed, so
 * that nobody waits for its end.
 */
export function markerByLimit(pid: number, markers: readonly string[]): string | undefined {
  const limit = lockLimitOf(pid);
  const marker = limit === undefined ? undefined : markers.find((one) => limitFor(one) === limit);
  try {
    if (marker !== undefined) process.kill(pid, 0);
    return marker;
  } catch {
    return undefined;
  }
}

/** 62 bits of FNV-1a, above any limit that people set. Only ASCII counts, which is the same in each encoding. */
function limitFor(marker: string): bigint {
  let hash = 0xcb_f2_9c_e4_84_22_23_25n;
  for (const byte of Buffer.from(marker))
    if (byte < 128) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x1_00_00_00_01_b3n);
  return BigInt.asUintN(62, hash) | (1n << 62n);
}
