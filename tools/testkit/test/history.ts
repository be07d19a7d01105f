import type { HistoryEvent } from '../src/history/history.ts';

export type Line = readonly [ms: number, on: string, event: string, facts?: Readonly<Record<string, unknown>>];

/** A history, written by hand. */
export function history(...lines: readonly Line[]): HistoryEvent[] {
  return lines.map(([ms, on, event, facts], seq) => ({ ...facts, seq, at: ms * 1e6, on, event }));
}

/** For an invariant, a history that satisfies it and one that breaks it once. */
export interface Case {
  readonly holds: HistoryEvent[];
  readonly breaks: HistoryEvent[];
}
