// Decides which finished jobs a queue no longer keeps.
import { bytesOf, textBytesOf } from './job.ts';
import type { Keeping, Settings } from './settings.ts';
import type { JobList, Table } from './table.ts';

/** Whatever `keep` says, a finished job stays for this many ms, so that its caller can still get the result. */
const minKeptMs = 5_000;
/** The maximum bytes of the completed jobs. Failed ones count for `maxBytes` instead, so that none is dropped. */
const maxKeptBytes = 256 * 2 ** 20;
/** The same for their errors, log lines and progress, which are in memory. */
const maxKeptTextBytes = 32 * 2 ** 20;
/** The maximum number of jobs of one list that are removed at once. */
const maxRemoved = 50_000;

/** The ids of the finished jobs that are too old or too many. Children stay until their parent has finished. */
export function surplusOf({ completed, failed, families }: Table, keep: Settings['keep'], now: number): string[] {
  const surplusIn = (list: JobList, { count, ms }: Keeping): string[] => {
    const ids: string[] = [];
    let { size, bytes, textBytes } = list;
    for (const job of list.values()) {
      const age = now - (job.history?.endedAt ?? 0);
      const isTooLarge = list === completed && (bytes > maxKeptBytes || textBytes > maxKeptTextBytes);
      const isSurplus = age > ms || size > count || isTooLarge;
      if (!isSurplus || age < minKeptMs || ids.length >= maxRemoved) break;
      if (!families.needs(job.id)) ids.push(job.id);
      size -= 1;
      bytes -= bytesOf(job);
      textBytes -= textBytesOf(job);
    }
    return ids;
  };
  return [...surplusIn(completed, keep.completed), ...surplusIn(failed, keep.failed)];
}
