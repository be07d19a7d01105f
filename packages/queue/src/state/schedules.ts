import type { Schedule } from './settings.ts';

/** An occurrence is missed if it could not be added within so many milliseconds. */
const lateMs = 60_000;
/** Occurrences at a time. The rest follows at the next look. */
const maxAtOnce = 1_000;

export interface Due {
  /** The occurrences that get a job, oldest first. */
  readonly times: readonly number[];
  /** Up to this time, all are dealt with. */
  readonly last: number;
  /** Whether more may be owed behind `last`. */
  readonly hasMore: boolean;
}

/** What a schedule owes since `last`. Each occurrence follows from the one before, never from the present, so none comes twice. */
export function dueOf(
  { next, missed, window, whilePaused }: Schedule,
  last: number,
  now: number,
  isPaused: boolean,
): Due {
  if (isPaused && whilePaused === 'skip') return { times: [], last: now, hasMore: false };
  const first = next(last) ?? Infinity;
  const isMissed = first <= now - lateMs;
  if (isMissed && missed === 'once') return { times: [first], last: now, hasMore: false };
  const times: number[] = [];
  const from = isMissed ? Math.max(last, now - (missed === 'all' ? Math.max(window, lateMs) : lateMs)) : last;
  for (let at = next(from) ?? Infinity; at <= now && times.length < maxAtOnce; at = next(at) ?? Infinity)
    times.push(at);
  const hasMore = times.length === maxAtOnce;
  // Of several that came due together, only `all` wants more than the newest.
  return { times: missed === 'all' ? times : times.slice(-1), last: times.at(-1) ?? from, hasMore };
}
