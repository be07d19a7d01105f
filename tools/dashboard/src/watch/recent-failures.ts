// Counts the failed jobs of the last minute by job and error code, for the dashboard's health check.
import type { NodeEvent } from '@muster/rexi';
import { verdictOf } from '@muster/rexi';

interface Kind {
  readonly job: string;
  readonly code: string;
  /** The message of the latest failure. Earlier ones may differ. */
  readonly text: string;
  readonly count: number;
}

const minute = 60_000;

/** How many attempts have failed with the end of a job. */
export function failuresOf({ code, failed }: NodeEvent): number {
  return failed ?? Number(verdictOf({ code }) === 'failed');
}

/** Tracks which jobs have failed in the last minute, and how. */
export class RecentFailures {
  /** The kinds of failures in each interval of 10 s. */
  readonly #slots: Map<number, Map<string, Kind>> = new Map();

  add(event: NodeEvent): void {
    const { at, job = '', code = '', cause = '' } = event;
    const count = failuresOf(event);
    if (count === 0) return;
    const slot = Math.floor(at / 10_000);
    const kinds = this.#slots.get(slot) ?? new Map<string, Kind>();
    this.#slots.set(slot, kinds);
    const key = `${job} ${code}`;
    const kind = kinds.get(key);
    if (kind !== undefined || kinds.size < 1_000)
      kinds.set(key, { job, code, text: cause, count: count + (kind?.count ?? 0) });
    for (const old of this.#slots.keys()) if (old < slot - minute / 10_000) this.#slots.delete(old);
  }

  /** The most frequent first. */
  ofLastMinute(now: number): readonly Kind[] {
    const sums = new Map<string, Kind>();
    for (const [slot, kinds] of this.#slots) {
      if (slot * 10_000 < now - minute) continue;
      for (const [key, kind] of kinds) sums.set(key, { ...kind, count: kind.count + (sums.get(key)?.count ?? 0) });
    }
    return [...sums.values()].sort((a, b) => b.count - a.count);
  }
}
