/** Merges what a transaction has done into a document that others have changed meanwhile. */
import { isDeepStrictEqual } from 'node:util';
import type { Conflict } from '../errors.ts';
import type { Placed } from './operations.ts';
import { applied } from './operations.ts';
import type { ReadEntry } from './read-set.ts';
import { outdated } from './read-set.ts';
import type { NodeRecord, Tree } from './tree.ts';
import { isWithin, pathIn, recordIn, revisionOf, subtreeIn } from './tree.ts';
import { givenName, own as ownOf } from './values.ts';

export interface Merged {
  readonly tree: Tree;
  /** The applied operations, for the log. */
  readonly operations: readonly Placed[];
  readonly conflicts: readonly Conflict[];
  /** The first thing that it has read, and that is different now. */
  readonly stale: Conflict | undefined;
}

export interface Merging {
  /** The document now. */
  readonly head: Tree;
  /** The transaction's own view: the document at its beginning, with its own changes. */
  readonly mine: Tree;
  readonly operations: readonly Placed[];
  /** Its reads, by the number of operations before each. */
  readonly readSet: ReadonlyMap<number, readonly ReadEntry[]>;
  /** The revision at which the transaction began. */
  readonly base: number;
  /** The number of the revision that the merge makes. */
  readonly revision: number;
}

/**
 * Each field is merged alone. It conflicts if somebody else has changed it since the transaction began, unless both have
 * written the same without looking. If there are conflicts, or something is stale, nothing of the result may be used.
 */
export function merge({ head, mine, operations, readSet, base, revision }: Merging): Merged {
  const conflicts: Conflict[] = [];
  const done: Placed[] = [];
  let tree = head;
  let stale: Conflict | undefined;
  const reread = (at: number): void => {
    for (const entry of readSet.get(at) ?? []) stale ??= outdated(tree, entry);
  };
  for (const [at, operation] of operations.entries()) {
    reread(at);
    const merged = mergeOne({ head, mine, tree, base }, operation);
    conflicts.push(...merged.conflicts);
    if (merged.conflicts.length > 0 || merged.operation === undefined) continue;
    done.push(merged.operation);
    tree = applied(tree, merged.operation, revision);
  }
  reread(operations.length);
  return { tree, operations: done, conflicts, stale };
}

interface Trees {
  readonly head: Tree;
  readonly mine: Tree;
  /** The head with what was merged so far. */
  readonly tree: Tree;
  readonly base: number;
}

interface One {
  readonly conflicts: readonly Conflict[];
  /** `undefined`: somebody else has done the same. */
  readonly operation: Placed | undefined;
}

function mergeOne(trees: Trees, operation: Placed): One {
  const { head, mine, tree, base } = trees;
  const { id } = operation;
  const since = 'since' in operation && operation.since !== undefined ? Math.min(operation.since, base) : base;
  const conflict = (field: string, own: unknown, theirs: unknown): One => ({
    conflicts: [{ path: pathOf(trees, id), id, field, mine: own, theirs }],
    operation: undefined,
  });
  const there = recordIn(tree, id);
  if (operation.do === 'remove') {
    if (there === undefined) return { conflicts: [], operation: undefined };
    for (const { id: below } of subtreeIn(tree, there)) {
      const theirs = recordIn(head, below);
      if (theirs !== undefined && revisionOf(theirs) > (below === id ? since : base))
        return conflict('@node', undefined, pathIn(head, below));
    }
    return { conflicts: [], operation };
  }
  if (operation.do === 'set') {
    if (there === undefined) return conflict('@node', pathOf(trees, id), undefined);
    return mergeFields(trees, operation, recordIn(head, id), since);
  }
  const { parent } = operation.at;
  if (recordIn(tree, parent) === undefined) return conflict('@place', pathOf(trees, parent), undefined);
  if (operation.do === 'insert') {
    // Only `ensure` gives two transactions the same id for one node.
    if (there === undefined) return { conflicts: [], operation };
    if (there.parent !== parent || there.name !== operation.name)
      return conflict('@place', pathIn(mine, id), pathIn(tree, id));
    return mergeFields(trees, operation, there, base);
  }
  if (there === undefined) return conflict('@node', pathOf(trees, id), undefined);
  const theirs = recordIn(head, id);
  const isMoved = theirs !== undefined && (theirs.changed['@place'] ?? 0) > since;
  const own = recordIn(mine, id);
  if ((isMoved && theirs.parent !== own?.parent) || isWithin(tree, parent, id))
    return conflict('@place', pathOf(trees, parent), pathIn(head, theirs?.parent ?? there.parent));
  return { conflicts: [], operation };
}

function mergeFields(
  trees: Trees,
  operation: Extract<Placed, { readonly do: 'set' | 'insert' }>,
  theirs: NodeRecord | undefined,
  since: number,
): One {
  const { id, name, fields } = operation;
  const own = recordIn(trees.mine, id);
  const written: [field: string, mine: unknown, theirs: unknown][] = Object.keys(fields).map((field) => [
    field,
    ownOf(own?.fields, field),
    ownOf(theirs?.fields, field),
  ]);
  if (name !== undefined) written.push(['@name', own?.name, theirs?.name]);
  const hasLooked = operation.do === 'set' && operation.since !== undefined;
  const conflicts = written.flatMap(([field, mine, value]): Conflict[] =>
    own !== undefined &&
    theirs !== undefined &&
    changedAt(theirs, field) > since &&
    (hasLooked || !isDeepStrictEqual(mine, value))
      ? [{ path: pathOf(trees, id), id, field: givenName(field), mine, theirs: value }]
      : [],
  );
  return { conflicts, operation: operation.do === 'set' ? operation : { do: 'set', id, fields } };
}

function changedAt({ born, changed, fields }: NodeRecord, field: string): number {
  return ownOf(changed, field) ?? (field === '@name' || Object.hasOwn(fields, field) ? born : 0);
}

function pathOf({ head, mine }: Trees, id: string): string {
  return pathIn(recordIn(head, id) === undefined ? mine : head, id);
}
