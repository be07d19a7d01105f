// Encodes the checksum of an object as a timestamp of its file, for the file connector.

import type { Stats } from 'node:fs';
import { crc32 } from 'node:zlib';
import { os } from '@muster/base/os';

type Times = Pick<Stats, 'atimeMs' | 'mtimeMs'>;

/**
 * The checksum of each file is its access time: seconds after 2106-02-07, which no real access has. The file itself
 * contains only the object, because people and released versions read it. The time is set before the file gets its name,
 * and is stored with it. So after a power failure, the checksum exists whenever the name does, even if bytes are missing.
 *
 * Linux does not change access times that are in the future, unless a file system is mounted with `strictatime`. Files
 * without such a time have no checksum: those of c64b955, most copies, and those of file systems that end earlier.
 *
 * On Windows it is the time of the last change, from 2072 to 2106: Node reads no later time there.
 */
const isAccess = os.files.spareTime === 'access';
const [start, span] = isAccess ? [2 ** 32, 2 ** 32] : [3 * 2 ** 30, 2 ** 30];
/** In seconds: how far rounding to a day and another time zone can move a time together. */
const drift = 2 * 86_400;
/** In seconds. All time zones differ by multiples of it. */
const quarterHour = 900;

/** Returns the time in seconds that encodes a checksum. @param checksum as `Checksum` returns it */
export function timeOf(checksum: string): number {
  return start + (crc32(checksum) % span);
}

/** The latest time that a checksum can be. */
export const latestTime: number = start + span - 1;

/** Returns the access and modification times, in seconds, that store a result of `timeOf` in a file. */
export function timesWith(time: number, { atimeMs, mtimeMs }: Times): [accessed: number, changed: number] {
  return isAccess ? [time, mtimeMs / 1_000] : [atimeMs / 1_000, time];
}

/** When a file was last written, in ms, although that time may be its checksum. */
export function writtenAt(file: Times & Pick<Stats, 'ctimeMs'>): number {
  return isAccess || checksumTime(file) === undefined ? file.mtimeMs : file.ctimeMs;
}

/** The time of a file in seconds, if it can be a checksum. */
export function checksumTime({ atimeMs, mtimeMs }: Times): number | undefined {
  const time = Math.floor((isAccess ? atimeMs : mtimeMs) / 1_000);
  return time >= start && time < start + span ? time : undefined;
}

/**
 * Whether a file with the time `stored` is intact, if its bytes give the time `computed`. File systems and archives round
 * times, move them to another zone, and cut them at their last year: FAT and exFAT at 2107. Damage gives a random time,
 * which passes for one of these in 1 of 10,000 cases; on Windows in 1 of 3,000.
 */
export function fits(stored: number, computed: number): boolean {
  return Math.abs(stored - computed) <= drift || (stored < computed && isEndOfYear(stored));
}

/** Whether it is the last day of a year, or one of its last two seconds, in any time zone. */
function isEndOfYear(time: number): boolean {
  // oxlint-disable-next-line no-restricted-globals -- only the calendar, not the clock
  const yearOf = (seconds: number): number => new Date(seconds * 1_000).getUTCFullYear();
  return (time + 2) % quarterHour <= 2 && yearOf(time - drift) !== yearOf(time + drift);
}
