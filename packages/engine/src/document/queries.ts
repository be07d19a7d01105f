/** Questions about a tree, which its owner answers. */
import { isInteger } from '@muster/base';
import { EngineError } from '../errors.ts';
import type { Path, Step } from './paths.ts';
import { parsePath } from './paths.ts';
import type { NodeRecord, Tree } from './tree.ts';
import { childrenIn, childrenNamed, pathIn, recordIn, revisionOf, rootId, subtreeIn, waysUp } from './tree.ts';

/** Selects nodes below another one. */
export interface Filter {
  readonly name?: string | undefined;
  /** A type; subtypes are included. */
  readonly type?: string | undefined;
  /** Levels below the node. Default: all for `descendants`. */
  readonly depth?: number | undefined;
  /** At most so many. Default 1000, at most 10,000. */
  readonly count?: number | undefined;
  /** The id of the last node of the page before. */
  readonly after?: string | undefined;
}

/** A node as readers get it. */
export interface DocumentNode {
  readonly id: string;
  readonly type: string;
  readonly name: string;
  /** The id of the node above. */
  readonly parent: string;
  readonly fields: Readonly<Record<string, unknown>>;
  /** The revision in which it was changed last. */
  readonly revision: number;
}

export interface TextOptions {
  /** Between several values of one path. Default: a space. */
  readonly separator?: string | undefined;
  /** Put each value between quotes. Default: false. */
  readonly quote?: boolean | undefined;
}

export type Question =
  | { readonly is: 'get'; readonly ids: readonly string[] }
  | { readonly is: 'children' | 'descendants'; readonly id: string; readonly filter: Filter }
  | { readonly is: 'find'; readonly path: string }
  | { readonly is: 'values'; readonly path: string }
  | { readonly is: 'text'; readonly text: string; readonly options: TextOptions }
  | { readonly is: 'path'; readonly id: string }
  /** Fixes the revision of a transaction. */
  | { readonly is: 'revision' };

/** The most nodes in an answer. */
export const mostNodes = 10_000;
const page = 1_000;

/** Refuses records that a checkpoint must not read. */
export type MayRead = (record: NodeRecord) => void;

/** @throws EngineError */
export function answer(tree: Tree, question: Question, mayRead: MayRead): unknown {
  const seen = (records: Iterable<NodeRecord>): DocumentNode[] => [...nodes(records, mayRead)];
  switch (question.is) {
    case 'get':
      return question.ids.map((id) => seen(optional(recordIn(tree, id)))[0]);
    case 'children':
    case 'descendants':
      return seen(below(tree, question.id, question.is === 'children' ? 1 : Infinity, question.filter));
    case 'find':
      return seen(bounded(found(tree, parsePath(question.path)), question.path));
    case 'values':
      return valuesOf(tree, question.path, mayRead);
    case 'text':
      return question.text.replaceAll(/%\{([^}]*)\}/g, (_, path: string) => {
        const { separator = ' ', quote = false } = question.options;
        const texts = valuesOf(tree, path, mayRead).map((value) => String(value));
        return texts.map((text) => (quote ? JSON.stringify(text) : text)).join(separator);
      });
    case 'path':
      if (recordIn(tree, question.id) === undefined) throw missing(question.id);
      return pathIn(tree, question.id);
    case 'revision':
      return undefined;
  }
}

function* optional(record: NodeRecord | undefined): Generator<NodeRecord> {
  if (record !== undefined) yield record;
}

function* nodes(records: Iterable<NodeRecord>, mayRead: MayRead): Generator<DocumentNode> {
  for (const record of records) {
    mayRead(record);
    yield nodeOf(record);
  }
}

export function nodeOf(record: NodeRecord): DocumentNode {
  const { id, type, name, parent, fields } = record;
  return { id, type, name, parent, fields, revision: revisionOf(record) };
}

function valuesOf(tree: Tree, text: string, mayRead: MayRead): unknown[] {
  const path = parsePath(text);
  if (path.attribute === undefined)
    throw new EngineError('bad_options', {
      detail: `the path ${JSON.stringify(text)} needs an attribute, as in "/a.size"`,
    });
  const { attribute } = path;
  const values: unknown[] = [];
  for (const record of bounded(found(tree, path), text)) {
    mayRead(record);
    const value = Object.hasOwn(record.fields, attribute) ? record.fields[attribute] : ownAttribute(record, attribute);
    if (value !== undefined) values.push(value);
  }
  return values;
}

function ownAttribute({ name, type, id }: NodeRecord, attribute: string): string | undefined {
  return { name, type, id }[attribute];
}

function* bounded(records: Iterable<NodeRecord>, path: string): Generator<NodeRecord> {
  let count = 0;
  for (const record of records) {
    count += 1;
    if (count > mostNodes)
      throw new EngineError('bad_options', {
        detail: `more than ${mostNodes} nodes have the path ${JSON.stringify(path)}; say how many you want, as in [#100], or read pages with \`descendants\``,
      });
    yield record;
  }
}

function* below(tree: Tree, id: string, levels: number, filter: Filter): Generator<NodeRecord> {
  const top = recordIn(tree, id);
  if (top === undefined) throw missing(id);
  const { name, type, count = page, depth = levels, after } = filter;
  if (!isInteger(count, 1, mostNodes))
    throw new EngineError('bad_options', { detail: `count must be 1 to ${mostNodes}; got ${String(count)}` });
  if (!(depth >= 1)) throw new EngineError('bad_options', { detail: `depth must be 1 or more; got ${String(depth)}` });
  // Most questions for a name are about children, where an index knows it.
  const all =
    depth === 1 && name !== undefined && after === undefined
      ? childrenNamed(tree, id, name)
      : walk(tree, top, depth, after);
  let left = count;
  for (const record of all) {
    if (name !== undefined && name !== record.name) continue;
    if (type !== undefined && !isType(record.type, type)) continue;
    yield record;
    left -= 1;
    if (left === 0) return;
  }
}

/** All below `top`, parents first, behind the node `after`. */
function* walk(tree: Tree, top: NodeRecord, depth: number, after: string | undefined): Generator<NodeRecord> {
  if (after === undefined) {
    for (const child of childrenIn(tree, top.id)) yield* subtreeIn(tree, child, depth - 1);
    return;
  }
  const way: NodeRecord[] = [];
  for (const record of waysUp(tree, after)) {
    if (record.id === top.id) break;
    way.push(record);
  }
  const [last] = way;
  if (last === undefined || way.at(-1)?.parent !== top.id) throw missing(after);
  // First what is below the last node, and then what follows it and each node above it.
  const levels = depth - way.length;
  if (levels > 0) for (const child of childrenIn(tree, last.id)) yield* subtreeIn(tree, child, levels - 1);
  for (const [up, { parent, order }] of way.entries())
    for (const next of childrenIn(tree, parent, order)) yield* subtreeIn(tree, next, levels + up);
}

/** The nodes of a path in the order of the document, each of them once. */
function found(tree: Tree, { steps }: Path): Iterable<NodeRecord> {
  const root = recordIn(tree, rootId);
  let reached: Iterable<NodeRecord> = root === undefined ? [] : [root];
  for (const step of steps) reached = stepFrom(tree, reached, step);
  return reached;
}

function* stepFrom(tree: Tree, from: Iterable<NodeRecord>, step: Step): Generator<NodeRecord> {
  const met = new Set<string>();
  for (const record of from) {
    for (const next of candidates(tree, record, step)) {
      if (met.has(next.id) || !isType(next.type, step.type) || (step.name !== '' && step.name !== next.name)) continue;
      met.add(next.id);
      yield next;
      if (met.size === step.count) return;
    }
  }
}

function candidates(tree: Tree, { id }: NodeRecord, { isDeep, name, depth }: Step): Iterable<NodeRecord> {
  if (!isDeep) return name === '' ? childrenIn(tree, id) : childrenNamed(tree, id, name);
  const top = recordIn(tree, id);
  return top === undefined ? [] : walk(tree, top, depth, undefined);
}

function isType(type: string, wanted: string): boolean {
  return wanted === '' || type === wanted || type.startsWith(`${wanted}.`);
}

function missing(id: string): EngineError {
  return new EngineError('not_found', { detail: `there is no node ${id}` });
}
