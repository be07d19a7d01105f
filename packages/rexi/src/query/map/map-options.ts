// The options of `cluster.map` with their validation rules, and helpers that apply `key`, `onProgress` and `onLog` to
// one item.
import type { Rules } from '@muster/base';
import { anInteger, aSwitch, badOptions, messageOf, shown } from '@muster/base';

/** The default of `concurrency` for each node. It is a part of the protocol, see `ofMap` in `Cast`. */
export const mapCallsPerNode = 16;

/** How a map takes its items and delivers their results. */
export interface MapRunOptions {
  /**
   * The most calls that run at once. A batch is one call. Default: 16 for each node, at most 1,024. Without this option, further
   * short calls may wait at the nodes, and long ones with a timeout are held back until a node has a slot for them.
   */
  readonly concurrency?: number;
  /** False: results come as they are ready. Default: in the order of their items. */
  readonly ordered?: boolean;
  /**
   * The maximum number of items in one call. The job still gets one at a time. Default 1.
   *
   * A batch has at most 1 MiB of items. It returns after 250 ms or 1 MiB of results, and its remaining items are sent
   * again. Its items share one `ctx`, the job's `limits` and the `timeout`. If the whole batch fails, they run again
   * one by one, unless `retry` is 0 for that error. Items are sent alone if they contain owned or borrowed objects, or
   * if a job maps them.
   */
  readonly batch?: number;
  /** Milliseconds for which a batch that is not full waits for more items. Default 10. */
  readonly batchWait?: number;
  /**
   * How many items may be taken beyond those that can be in flight, while their results wait for the reader or for an earlier item.
   * Default: three times `concurrency` times `batch`, and more while short calls wait at the nodes.
   */
  readonly buffer?: number;
  /**
   * Deliver `{ index, item, value }` or `{ index, item, error }` for each item. Default: deliver values, and throw the first error.
   *
   * `unknown_job`, `bad_options`, `cancelled` and `closed` still end the map.
   */
  readonly partial?: boolean;
}

export const mapRules: Rules<MapRunOptions> = {
  concurrency: anInteger(1),
  ordered: aSwitch,
  batch: anInteger(1, 10_000),
  batchWait: anInteger(0, 2 ** 31 - 1),
  buffer: anInteger(0),
  partial: aSwitch,
};

/** @throws ClusterError `bad_options` if the caller's function gives no key */
export function keyOfItem(job: string, key: (item: unknown) => unknown, item: unknown): string | Uint8Array {
  let found: unknown;
  try {
    found = key(item);
  } catch (cause) {
    throw badOptions(`key has thrown: ${messageOf(cause)}`, { job, cause });
  }
  if (typeof found === 'string' || found instanceof Uint8Array) return found;
  throw badOptions(`key must return a string or bytes; got ${shown(found)}.`, { job });
}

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
