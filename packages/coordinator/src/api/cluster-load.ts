import type { Incarnation } from '../hub/incarnation.ts';

/** What a coordinator has to do, and holds. */
export interface ClusterLoad {
  /** Requests under way, and requests that wait for one of them to end. */
  readonly running: number;
  readonly waiting: number;
  /** Streams under way, of all requests. */
  readonly streams: number;
  /** Bytes that nodes may send beyond what was read: the windows of all streams. */
  readonly granted: number;
  /** Bytes that have come and were not read, and the most that there ever were. */
  readonly held: number;
  readonly peak: number;
  /** The most bytes that all streams together may hold. */
  readonly budget: number;
}

export function loadOf({ admission, windows }: Incarnation): ClusterLoad {
  const { running, waiting } = admission;
  const { streams, granted, held, peak, budget } = windows;
  return { running, waiting, streams, granted, held, peak, budget };
}
