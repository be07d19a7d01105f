/** The operations of a transaction, and their effect on a tree. */
import { EngineError } from '../errors.ts';
import { assigned, without } from './assigned.ts';
import type { Fields, NodeRecord, ChildPosition, Tree } from './tree.ts';
import { insertRecord, isWithin, orderFor, recordIn, removeRecord, rootId, subtreeIn, volatileId } from './tree.ts';

/** A node that a transaction inserts. */
export interface Insert {
  readonly do: 'insert';
  readonly id: string;
  readonly type: string;
  readonly name: string;
  readonly fields: Fields;
  readonly place: ChildPosition;
}

/** Changes fields; `undefined` removes one. */
export interface Assign {
  readonly do: 'set';
  readonly id: string;
  readonly name?: string | undefined;
  readonly fields: Fields;
  /** The revision at which the caller has seen the node, if that was before the transaction. */
  readonly since?: number | undefined;
}

export interface Move {
  readonly do: 'move';
  readonly id: string;
  readonly place: ChildPosition;
  readonly since?: number | undefined;
}

export interface Remove {
  readonly do: 'remove';
  readonly id: string;
  readonly since?: number | undefined;
}

export type Operation = Insert | Assign | Move | Remove;

/** A position that needs no neighbours any more, so it means the same in every tree. */
interface ResolvedPosition {
  readonly parent: string;
  readonly order: string;
}

/** The same operations with their positions resolved. These go into the log. */
export type Placed =
  | (Omit<Insert, 'place'> & { readonly at: ResolvedPosition })
  | Assign
  | (Omit<Move, 'place'> & { readonly at: ResolvedPosition })
  | Remove;

/** @throws EngineError `not_found`, `bad_options` for an operation that is impossible in this tree */
export function placed(tree: Tree, operation: Operation): Placed {
  if (operation.do === 'set' || operation.do === 'remove') {
    needed(tree, operation.id);
    if (operation.id === rootId || operation.id === volatileId) {
      if (operation.do === 'remove' || operation.name !== undefined)
        throw new EngineError('bad_options', { detail: `the node ${operation.id} keeps its name and place` });
    }
    return operation;
  }
  const { place, ...rest } = operation;
  needed(tree, place.parent);
  for (const sibling of [place.before, place.after])
    if (sibling !== undefined && needed(tree, sibling).parent !== place.parent)
      throw new EngineError('not_found', { detail: `${sibling} is no child of ${place.parent}` });
  const at = { parent: place.parent, order: orderFor(tree, place, operation.id) };
  if (rest.do === 'insert') {
    const there = recordIn(tree, rest.id);
    if (there === undefined) return { ...rest, at };
    // Only `ensure` gives two transactions the same id for one node.
    if (there.parent === at.parent && there.name === rest.name) return { do: 'set', id: rest.id, fields: rest.fields };
    throw new EngineError('bad_options', { detail: `there is a node ${rest.id} already` });
  }
  needed(tree, rest.id);
  if (rest.id === rootId || rest.id === volatileId)
    throw new EngineError('bad_options', { detail: `the node ${rest.id} keeps its name and place` });
  if (isWithin(tree, place.parent, rest.id))
    throw new EngineError('bad_options', { detail: `${rest.id} cannot move below itself` });
  return { ...rest, at };
}

function needed(tree: Tree, id: string): NodeRecord {
  const record = recordIn(tree, id);
  if (record === undefined) throw new EngineError('not_found', { detail: `there is no node ${id}` });
  return record;
}

/** Applies one operation, which must be possible. Depends on nothing else, since the owner repeats it from its log. */
export function applied(tree: Tree, operation: Placed, revision: number): Tree {
  if (operation.do === 'insert') {
    const { id, type, name, fields, at } = operation;
    return insertRecord(tree, { id, type, name, ...at, fields: without(fields), born: revision, changed: {} });
  }
  const record = needed(tree, operation.id);
  if (operation.do === 'remove') {
    let rest = tree;
    for (const { id } of subtreeIn(tree, record)) rest = removeRecord(rest, id);
    return rest;
  }
  if (operation.do === 'move')
    return insertRecord(tree, { ...record, ...operation.at, changed: { ...record.changed, '@place': revision } });
  return insertRecord(tree, assigned(record, operation, revision));
}
