// Decides which state a node must refuse to store, because its data directory is temporary.

import type { JobEntry } from '../contract/executor.ts';

/** The behaviour of a node with a data directory that does not last. @internal */
export interface Temporary {
  /** The error for each use of state that would be in that directory. */
  readonly refusal: string;
  /** Jobs can be added to its queues all the same. */
  readonly acceptsJobs?: boolean;
  /** The directory for `ctx.dataDir` and the shard map. It is made when it is needed. Default: the data directory. */
  readonly filesDir?: string | undefined;
  /** The error for each use of `ctx.dataDir` or the shard map. */
  readonly filesRefusal?: string | undefined;
}

/** Where a node's state is, as far as that decides whether it lasts. */
export interface Places {
  readonly temporary?: Temporary | undefined;
  readonly logs?: { readonly kind: string } | undefined;
  readonly snapshots?: unknown;
}

/** The kinds of log stores that take no snapshots. */
const unshared: ReadonlySet<string> = new Set(['memory', 'lmdb']);

export function refusesLogs({ temporary, logs }: Places): boolean {
  return temporary !== undefined && (logs?.kind ?? 'memory') === 'memory';
}

export function refusesSnapshots({ temporary, logs, snapshots }: Places): boolean {
  return temporary !== undefined && snapshots === undefined && unshared.has(logs?.kind ?? 'memory');
}

/** Whether the job belongs to an actor whose state would end with the node. */
export function isRefused(places: Places, { actor }: JobEntry): boolean {
  if (actor === undefined) return false;
  return actor.rules.durable ? refusesLogs(places) : actor.rules.snapshotMs > 0 && refusesSnapshots(places);
}
