import type { Story } from './story.ts';

/** The result of one run of a chaos scenario. */
export interface RunReport {
  readonly scenario: string;
  /** What happens, and the expected result. */
  readonly says: string;
  readonly seed: number;
  /**
   * `not run`: the fault had no effect, so the run proves nothing. `not judged`: something was late on a machine that other
   * programs kept busy, which proves nothing either.
   */
  readonly verdict: 'passed' | 'failed' | 'not run' | 'not judged';
  /** One sentence for each violated guarantee. */
  readonly violations: readonly string[];
  /** Kinds of faults that had an effect. */
  readonly fired: readonly string[];
  /** Time from the fault to the last sign of life of a job in ms. Undefined: nothing had to end. */
  readonly cleanUp: number | undefined;
  readonly bound: number;
  /** Duration of the whole run in ms. */
  readonly took: number;
  readonly story: Story;
}
