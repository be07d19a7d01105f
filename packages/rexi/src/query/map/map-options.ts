import type { Rules } from '@muster/base';
import { anInteger, aSwitch } from '@muster/base';

/** How a map takes its items and delivers their results. */
export interface MapManner {
  /** The most calls that are under way at once. A batch is one call. Default: 16 for each node, at most 1,024. */
  readonly concurrency?: number;
  /** False: results come as they are ready. Default: in the order of their items. */
  readonly ordered?: boolean;
  /** The most items that travel in one call. The job still gets one at a time. Default 1. */
  readonly batch?: number;
  /** Milliseconds for which a batch that is not full waits for more items. Default 10. */
  readonly batchWait?: number;
  /**
   * How many items may be taken beyond those that can be under way, while their results wait for the reader or for an earlier item.
   * Default: three times `concurrency` times `batch`.
   */
  readonly buffer?: number;
  /** Deliver `{ index, item, value }` or `{ index, item, error }` for each item. Default: deliver values, and throw the first error. */
  readonly partial?: boolean;
}

export const mapRules: Rules<MapManner> = {
  concurrency: anInteger(1),
  ordered: aSwitch,
  batch: anInteger(1, 10_000),
  batchWait: anInteger(0, 2 ** 31 - 1),
  buffer: anInteger(0),
  partial: aSwitch,
};

type Listener = (value: unknown, part: number, from: never) => void;

/** The caller's listeners for the call of one item. They get its index as the part. */
export function noticesOf(options: { readonly onProgress?: unknown; readonly onLog?: unknown }, index: number): object {
  const notices: Record<string, Listener> = {};
  for (const name of ['onProgress', 'onLog'] as const) {
    const listener = options[name];
    if (typeof listener === 'function') notices[name] = (value, _, from) => (listener as Listener)(value, index, from);
  }
  return notices;
}
