// The environment in which a `muster-differ` program runs, and helpers that turn its targets into request options.
import type { Order } from './jobs.ts';
import type { StuckDetector } from './outcome.ts';
import type { Over, Target } from './program.ts';
import type { ProgramStores, World } from './world.ts';

/** The cluster or model in which a program runs, and its stores. */
export interface Scene {
  readonly world: World;
  readonly stores: ProgramStores;
  readonly stuckDetector: StuckDetector;
  /** Unique for each run. The names of its actors start with it. */
  readonly name: string;
}

/** The nodes of the tester are called n1, n2, … */
export const nodeAt = (at: number): string => `n${at + 1}`;

export function placeOf({ shard, node, key }: Target = {}): object {
  if (shard !== undefined) return { shard: String(shard) };
  if (node !== undefined) return { node: nodeAt(node) };
  return key === undefined ? {} : { key };
}

export function partsOf(over: Over): number {
  if (over === 'shards') return 4;
  return over === 'nodes' ? 2 : over.parts;
}

export function spreadOf(over: Over = 'shards'): { readonly options: object; readonly by: Order['by'] } {
  if (typeof over === 'string') return { options: { over }, by: over === 'shards' ? 'shard' : 'node' };
  return { options: { parts: Array.from({ length: over.parts }, (_, at) => at) }, by: 'part' };
}
