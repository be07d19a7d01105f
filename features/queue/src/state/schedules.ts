// Computes which occurrences of a schedule are due, and applies its rule for missed ones.
import type { Span } from './facts.ts';
import type { Schedule } from './settings.ts';

/** An occurrence is missed if it could not be added within this many milliseconds. */
export const lateMs = 60_000;
/** The maximum number of occurrences in one call. The rest follows in the next. */
const maxAtOnce = 1_000;

const maxSpans = 4;

/** The times of a schedule, without those that have run. Those are ahead after a clock was set back. */
export function skipping(ran: readonly Span[], next: Schedule['next']): Schedule['next'] {
  return (after) => {
    let at = next(after);
    for (const [first, last] of ran) if (at !== undefined && first <= at && at <= last) at = next(last);
    return at;
  };
}

/** Adds times that have run. Beyond a few spans, the two closest become one, so a leap of the clock stays a gap. */
export function withSpan(ran: readonly Span[], span: Span): Span[] {
  const spans = [...ran, span].toSorted((a, b) => a[0] - b[0]);
  if (spans.length <= maxSpans) return spans;
  const gaps = spans.slice(1).map(([first], at) => first - (spans[at] as Span)[1]);
  const at = gaps.indexOf(Math.min(...gaps));
  const pair = spans.slice(at, at + 2).flat();
  return spans.toSpliced(at, 2, [Math.min(...pair), Math.max(...pair)]);
}

export interface Due {
  /** The occurrences that get a job, oldest first. */
  readonly times: readonly number[];
  /** Up to this time, all are dealt with. */
  readonly last: number;
  /** Whether more may be due after `last`. */
  readonly hasMore: boolean;
}

/** The occurrences of a schedule that are due since `last`. Each follows from the one before, never from the present, so none comes twice. */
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
