/**
 * The immutable tree of a workflow's document: its node records, and indexes of children and names. Each change returns
 * a new tree.
 */
import type { Change, SortedMap } from './sorted-map.ts';
import { changesBetween, getIn, lastIn, mapOf, putIn, rangeIn, removeIn, sizeOf } from './sorted-map.ts';
import { keyBetween } from './order-key.ts';

/** Values by name. Any serializable value. */
export type Fields = Readonly<Record<string, unknown>>;

/** One node as the owner keeps it. */
export interface NodeRecord {
  readonly id: string;
  /** A dotted name: `disk.partition` is a subtype of `disk`. Empty: none. */
  readonly type: string;
  /** Empty: none. Siblings may have the same name. */
  readonly name: string;
  /** The id of the node above; empty for the root. */
  readonly parent: string;
  /** Decides its place among its siblings. */
  readonly order: string;
  readonly fields: Fields;
  /** The revision in which it was inserted. */
  readonly born: number;
  /** The revisions of later changes, by field; `@name` and `@place` as in conflicts. */
  readonly changed: Readonly<Record<string, number>>;
}

export interface Tree {
  readonly records: SortedMap<NodeRecord>;
  /** Ids by parent and order key. */
  readonly children: SortedMap<string>;
  /** Ids by parent, name and order key, of nodes that have a name. */
  readonly names: SortedMap<string>;
}

/** The root has two parts: everything below `volatile` is scratch, and everything else is kept. */
export const rootId = 'root';
export const volatileId = 'volatile';

/** Separates the parts of index keys; names cannot contain it. */
const separator = '\u0000';
const behind = '\u0001';

const firstRecord = { type: '', born: 0, changed: {}, fields: {} };

export const emptyTree: Tree = insertRecord(
  insertRecord(
    { records: undefined, children: undefined, names: undefined },
    { ...firstRecord, id: rootId, name: '', parent: '', order: '' },
  ),
  // It comes before everything that users insert.
  { ...firstRecord, id: volatileId, name: 'volatile', parent: rootId, order: '0' },
);

export function recordIn({ records }: Tree, id: string): NodeRecord | undefined {
  return getIn(records, id);
}

export function countIn({ records }: Tree): number {
  return sizeOf(records);
}

/** The children in order; `after` is the order key behind which to begin. */
export function* childrenIn(tree: Tree, parent: string, after?: string): Generator<NodeRecord> {
  const from = after === undefined ? parent + separator : parent + separator + after + separator;
  for (const [, id] of rangeIn(tree.children, from, parent + behind)) yield existing(tree, id);
}

export function* childrenNamed(tree: Tree, parent: string, name: string): Generator<NodeRecord> {
  const from = parent + separator + name;
  for (const [, id] of rangeIn(tree.names, from + separator, from + behind)) yield existing(tree, id);
}

function existing(tree: Tree, id: string): NodeRecord {
  const record = recordIn(tree, id);
  if (record === undefined) throw new Error(`The index of the document names ${id}, which is not there.`);
  return record;
}

/** The node and all below it, parents first. `depth`: levels below the node; Infinity for all. */
export function* subtreeIn(tree: Tree, record: NodeRecord, depth: number = Infinity): Generator<NodeRecord> {
  yield record;
  // A recursion would hand each record up through all levels.
  const open = depth > 0 ? [childrenIn(tree, record.id)] : [];
  for (let level = open.at(-1); level !== undefined; level = open.at(-1)) {
    const next = level.next();
    if (next.done === true) open.pop();
    else {
      yield next.value;
      if (open.length < depth) open.push(childrenIn(tree, next.value.id));
    }
  }
}

/** From the node up to the root. */
export function* waysUp(tree: Tree, id: string): Generator<NodeRecord> {
  for (let at = recordIn(tree, id); at !== undefined; at = recordIn(tree, at.parent)) yield at;
}

export function isWithin(tree: Tree, id: string, above: string): boolean {
  for (const record of waysUp(tree, id)) if (record.id === above) return true;
  return false;
}

/** A place among the children of a parent. */
export interface ChildPosition {
  readonly parent: string;
  /** The id of a sibling. Default: behind the last one. */
  readonly before?: string | undefined;
  readonly after?: string | undefined;
}

/** The order key for a place. `before` and `after` must be children of the parent. */
export function orderFor(tree: Tree, { parent, before, after }: ChildPosition, id: string): string {
  const [from, to] = [parent + separator, parent + behind];
  const orderOf = (sibling: string): string => existing(tree, sibling).order;
  // Nothing comes before the scratch part.
  if (before === volatileId) return orderFor(tree, { parent, after: volatileId }, id);
  if (before !== undefined) {
    const next = orderOf(before);
    return keyBetween(lastIn(tree.children, from, from + next)?.[0].slice(from.length), next, id);
  }
  if (after !== undefined) {
    const previous = orderOf(after);
    const [next] = childrenIn(tree, parent, previous);
    return keyBetween(previous, next?.order, id);
  }
  return keyBetween(lastIn(tree.children, from, to)?.[0].slice(from.length), undefined, id);
}

/** Puts a record in, or in the place of its earlier version. Its parent must be there. */
export function insertRecord(tree: Tree, record: NodeRecord): Tree {
  const before = recordIn(tree, record.id);
  if (before !== undefined && isSamePlace(before, record)) {
    return { ...tree, records: putIn(tree.records, record.id, record) };
  }
  const { records, children, names } = before === undefined ? tree : removeRecord(tree, record.id);
  const placed = { ...record, order: freeOrder(children, record) };
  return {
    records: putIn(records, record.id, placed),
    children: putIn(children, childKey(placed), record.id),
    names: placed.name === '' ? names : putIn(names, nameKey(placed), record.id),
  };
}

/** Two parallel insertions at one place get the same key once in a billion times. Then one goes behind the other. */
function freeOrder(children: SortedMap<string>, { parent, order }: NodeRecord): string {
  let free = order;
  while (getIn(children, childKey({ parent, order: free })) !== undefined) free += 'V';
  return free;
}

function isSamePlace(a: NodeRecord, b: NodeRecord): boolean {
  return a.parent === b.parent && a.order === b.order && a.name === b.name;
}

/** Takes out one record, and nothing below it. */
export function removeRecord({ records, children, names }: Tree, id: string): Tree {
  const record = getIn(records, id);
  if (record === undefined) return { records, children, names };
  return {
    records: removeIn(records, id),
    children: removeIn(children, childKey(record)),
    names: record.name === '' ? names : removeIn(names, nameKey(record)),
  };
}

function childKey({ parent, order }: Pick<NodeRecord, 'parent' | 'order'>): string {
  return parent + separator + order;
}

function nameKey({ parent, name, order }: NodeRecord): string {
  return parent + separator + name + separator + order;
}

/** Builds a tree from all of its records, in ascending order of ids. */
export function treeOf(records: readonly NodeRecord[]): Tree {
  const byKey = (a: readonly [string, string], b: readonly [string, string]): number => (a[0] < b[0] ? -1 : 1);
  const named = records.filter(({ name }) => name !== '');
  return {
    records: mapOf(records.map((record) => [record.id, record])),
    children: mapOf(records.map((record) => [childKey(record), record.id] as const).sort(byKey)),
    names: mapOf(named.map((record) => [nameKey(record), record.id] as const).sort(byKey)),
  };
}

/** The records that differ between two trees. */
export function differences(before: Tree, after: Tree): Generator<Change<NodeRecord>> {
  return changesBetween(before.records, after.records);
}

/** The revision in which the node changed last. */
export function revisionOf({ born, changed }: NodeRecord): number {
  let last = born;
  for (const revision of Object.values(changed)) if (revision > last) last = revision;
  return last;
}

/** A name in a path, where `/`, `.` and the like are written as `%2F`. Half of a surrogate pair has no code, and stays. */
export function inPath(name: string): string {
  return name
    .replaceAll(/\P{Cs}+/gu, (whole) => encodeURIComponent(whole))
    .replaceAll(/[.!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
}

/** The path of a node: `/machines/a`. Nodes without a name appear with their id: `/machines/~id`. */
export function pathIn(tree: Tree, id: string): string {
  const names: string[] = [];
  for (const record of waysUp(tree, id)) if (record.id !== rootId) names.push(inPath(record.name) || `~${record.id}`);
  return `/${names.toReversed().join('/')}`;
}

/** The tree with some records replaced, added or taken out, whatever their order. */
export function withRecords(tree: Tree, put: readonly NodeRecord[], removed: readonly string[]): Tree {
  let result = tree;
  // All places are free before records take new ones.
  for (const id of [...removed, ...put.map((record) => record.id)]) result = removeRecord(result, id);
  for (const record of put) result = insertRecord(result, record);
  return result;
}
