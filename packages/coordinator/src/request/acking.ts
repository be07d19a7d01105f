// Decides when the coordinator acks the rows that a caller has consumed, which gives the job credit for more.
import { defaults } from '@muster/rexi';
import type { Window } from '../limits/window-budget.ts';

/** Consumed rows that were not acked yet. */
type Unacked = Window;

/** Decides when the coordinator acks. */
export const acking = {
  /** How long an ack may wait, in ms. */
  delay: 2,

  /**
   * Acks after each quarter of the window, and when all rows that arrived were read. In the latter case, the next row
   * may be larger than the remaining credit: a node sends such a row only if nothing is unacked.
   */
  isDue({ rows, bytes }: Unacked, window: Window, isDrained: boolean): boolean {
    if (rows === 0) return false;
    return isDrained || isQuarter({ rows, bytes }, window);
  },

  /**
   * Whether a due ack may wait for `delay`. After a full batch, the next one is probably on its way, and an ack for each would wake
   * three processes.
   */
  mayWait(unacked: Unacked, window: Window, last: { readonly count: number; readonly size: number }): boolean {
    return last.count > 1 && 2 * last.size >= defaults.frame && !isQuarter(unacked, window);
  },
};

function isQuarter({ rows, bytes }: Unacked, window: Window): boolean {
  return rows * 4 >= window.rows || bytes * 4 >= window.bytes;
}
