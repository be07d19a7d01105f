/** The snapshot format of a run's actor. Properties that earlier releases did not write are optional. */
import type { Placed } from '../document/operations.ts';
import type { NodeRecord, Tree } from '../document/tree.ts';
import { differences, treeOf, withRecords } from '../document/tree.ts';
import type { RunStatus } from '../plan/execution.ts';
import type { LogLine } from './lines.ts';
import type { Begun, CompletedStep, ListedRun, Command, Resources, Snapshot, Tokens } from './records.ts';

/** A tree as its differences from another one. */
export interface KeptTree {
  readonly put: readonly NodeRecord[];
  readonly removed: readonly string[];
}

export interface KeptRun {
  readonly version: 1;
  readonly revision: number;
  readonly commits: readonly (readonly [string, number])[];
  readonly fence: number;
  readonly id?: string | undefined;
  readonly by: string;
  readonly status: RunStatus;
  readonly hasStatus?: boolean;
  readonly mayRun?: boolean;
  readonly orders?: readonly Command[];
  readonly listed?: ListedRun | undefined;
  readonly steps?: readonly string[] | undefined;
  readonly isRemoved?: boolean;
  /** The document after each completed checkpoint, and as it is. Each tree differs from the one before. */
  readonly trees: readonly KeptTree[];
  /** The document before each completed checkpoint. Each differs from the tree after the checkpoint before, and the first from the tree after itself. */
  readonly befores?: readonly KeptTree[];
  /** Where the document is to go back to, as it differs from the one that is, and what others have written meanwhile. */
  readonly back?: KeptTree | undefined;
  readonly updates?: readonly Placed[];
  /** The document that the next compensation reads, likewise. */
  readonly undoing?: KeptTree | undefined;
  readonly completed: readonly CompletedStep[];
  readonly tokens: Tokens;
  readonly snapshots?: readonly Snapshot[];
  readonly resources?: Resources;
  readonly begun: readonly Begun[];
  readonly dirty: readonly string[];
  readonly isAhead: boolean;
  readonly undone?: readonly string[];
  readonly batch: number;
  readonly lines: readonly LogLine[];
  readonly firstLine: number;
  readonly runs: readonly ListedRun[];
}

/** Returns a tree as its differences from `from`. Without `from`, it has all records. */
export function keptTree(from: Tree | undefined, tree: Tree): KeptTree {
  const changes = [...differences(from ?? { records: undefined, children: undefined, names: undefined }, tree)];
  return {
    put: changes.flatMap(({ after }) => after ?? []),
    removed: changes.flatMap(({ key, after }) => (after === undefined ? [key] : [])),
  };
}

export function treeFrom(from: Tree | undefined, { put, removed }: KeptTree = { put: [], removed: [] }): Tree {
  if (from === undefined) return treeOf(put);
  return put.length === 0 && removed.length === 0 ? from : withRecords(from, put, removed);
}
