// The types of the simulation's invariants and of their results.
import type { HistoryIndex } from './history-index.ts';

/** What happened, as a sentence, and when, in virtual ms. */
export interface Finding {
  readonly what: string;
  readonly at: number;
}

/** A broken invariant, with its name. */
export interface Violation extends Finding {
  readonly rule: string;
}

/** A rule that must hold in every run. The function has its name. */
export type Invariant = (historyIndex: HistoryIndex) => Finding[];
