/**
 * Answers queries on a document's tree: nodes by id, children, descendants and paths.
 *
 * `answer` takes a `Question`. `below` and `walk` list children and descendants in pages, `found` evaluates a path step
 * by step, and `substituted` fills the `%{path}` placeholders of a text.
 */
import { createHash } from 'node:crypto';
import { isInteger, isObject } from '@muster/base';
import { EngineError } from '../errors.ts';
import type { Path, Step } from './paths.ts';
import { nameIn, parsePath, withPaths } from './paths.ts';
import type { NodeRecord, Tree } from './tree.ts';
import { childrenIn, childrenNamed, pathIn, recordIn, revisionOf, rootId, subtreeIn, waysUp } from './tree.ts';
import { isPlain, own, storedName } from './values.ts';

/** Selects nodes below another one. */
export interface Filter {
  readonly name?: string | undefined;
  /** A type; subtypes are included. */
  readonly type?: string | undefined;
  /** Levels below the node. Default: all for `descendants`. */
  readonly depth?: number | undefined;
  /** The maximum number of nodes, up to 10,000. Default: all. */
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
  /** In a transaction, a proxy that notes what you read. `postMessage` and `v8.serialize` take the whole node, or a copy of this. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** The revision in which it was changed last. */
  readonly revision: number;
}

/** Options of `substitute`, which puts values of the document into a text. */
export interface TextOptions {
  /** Between several values of one path. Default: a space. */
  readonly separator?: string | undefined;
  /** Put each value between quotes. Default: false. */
  readonly quote?: boolean | undefined;
  /** A path without a value gives an empty string instead of an error. Default: false. */
  readonly optional?: boolean | undefined;
}

export type Question =
  | { readonly is: 'get'; readonly ids: readonly string[] }
  | {
      readonly is: 'children' | 'descendants';
      readonly id: string;
      readonly filter: Filter;
      /** No `count` means all. */
      readonly isWhole?: true;
      /** Leave out the fields, and in the place of an empty list, answer with the id for a new child of that name. */
      readonly orId?: true;
    }
  | { readonly is: 'find'; readonly path: string }
  | { readonly is: 'values'; readonly path: string }
  | { readonly is: 'text'; readonly text: string; readonly options: TextOptions }
  | { readonly is: 'path'; readonly id: string }
  /** Fixes the revision of a transaction. */
  | { readonly is: 'revision' };

/** The maximum number of nodes in an answer. */
export const maxNodes = 10_000;
export const page = 1_000;

export function hasNodes({ is }: Question): boolean {
  return is === 'get' || is === 'children' || is === 'descendants' || is === 'find';
}

/** Refuses records that a checkpoint must not read. */
export type MayRead = (record: NodeRecord) => void;

/** @throws EngineError */
export function answer(tree: Tree, question: Question, mayRead: MayRead): unknown {
  const seen = (records: Iterable<NodeRecord>): DocumentNode[] => {
    const nodes: DocumentNode[] = [];
    for (const record of records) {
      mayRead(record);
      nodes.push(nodeOf(record));
    }
    return nodes;
  };
  switch (question.is) {
    case 'get':
      return question.ids.map((id) => seen(optional(recordIn(tree, id)))[0]);
    case 'children':
    case 'descendants': {
      const { id, filter, isWhole, orId } = question;
      const list = seen(below(tree, id, question.is === 'children' ? 1 : Infinity, filter, isWhole ? Infinity : page));
      if (!orId) return list;
      return list.length === 0 ? freeId(tree, id, filter.name ?? '') : list.map((node) => ({ ...node, fields: {} }));
    }
    case 'find':
      return seen(bounded(found(tree, parsePath(question.path)), question.path));
    case 'values':
      return valuesOf(tree, question.path, mayRead);
    case 'text':
      return substituted(tree, question.text, question.options, mayRead);
    case 'path':
      if (recordIn(tree, question.id) === undefined) throw missing(question.id);
      return pathIn(tree, question.id);
    case 'revision':
      return undefined;
  }
}

/** The id of a node that `ensure` makes, which is the same in all transactions. */
export function ensuredId(parent: string, name: string, attempt: number = 0): string {
  const text = `${parent}/${name}${attempt === 0 ? '' : `\n${attempt}`}`;
  return createHash('sha256').update(text).digest('base64url').slice(0, 20);
}

/** Finds an unused id for `ensure`. Renamed and moved nodes keep their ids, and there may be many, so it bisects. */
function freeId(tree: Tree, parent: string, name: string): string {
  const isTaken = (attempt: number): boolean => recordIn(tree, ensuredId(parent, name, attempt)) !== undefined;
  let [taken, free] = [-1, 0];
  while (isTaken(free)) [taken, free] = [free, free * 2 + 1];
  while (free - taken > 1) {
    const middle = Math.floor((taken + free) / 2);
    if (isTaken(middle)) taken = middle;
    else free = middle;
  }
  return ensuredId(parent, name, free);
}

function substituted(tree: Tree, text: string, options: TextOptions, mayRead: MayRead): string {
  const { separator = ' ', quote = false, optional: isOptional = false } = options;
  const known = new Map<string, string>();
  const searches: Searches = new Map();
  const textOf = (path: string): string => {
    const texts = valuesOf(tree, path, mayRead, searches).map((value) => asText(value, path));
    if (texts.length === 0 && !isOptional)
      throw new EngineError('not_found', { detail: `%{${nameIn(path)}} has no value` });
    return texts.map((each) => (quote ? JSON.stringify(each) : each)).join(separator);
  };
  return withPaths(text, (path) => {
    const result = known.get(path) ?? textOf(path);
    known.set(path, result);
    return result;
  });
}

function asText(value: unknown, path: string): string {
  if ([value].flat(Infinity).some(hasNoText))
    throw new EngineError('bad_options', {
      detail: `%{${nameIn(path)}} holds an object, which has no text; read it with \`values\``,
    });
  return String(value);
}

function hasNoText(value: unknown): boolean {
  // A `Buffer` arrives as such an array, whose text is a list of numbers.
  if (value instanceof Uint8Array) return true;
  return isPlain(value) || (isObject(value) && Reflect.get(value, 'toString') === Reflect.get({}, 'toString'));
}

/** The nodes below others by name, for a question with many paths such as `//name`. `undefined`: it was searched once. */
type Searches = Map<string, Map<string, NodeRecord[]> | undefined>;

function optional(record: NodeRecord | undefined): NodeRecord[] {
  return record === undefined ? [] : [record];
}

export function nodeOf(record: NodeRecord): DocumentNode {
  const { id, type, name, parent, fields } = record;
  return { id, type, name, parent, fields, revision: revisionOf(record) };
}

function valuesOf(tree: Tree, text: string, mayRead: MayRead, searches?: Searches): unknown[] {
  const path = parsePath(text);
  if (path.attribute === undefined)
    throw new EngineError('bad_options', {
      detail: `the path ${JSON.stringify(text)} needs an attribute, as in "/a.size"`,
    });
  const attribute = storedName(path.attribute);
  const values: unknown[] = [];
  for (const record of bounded(found(tree, path, searches), text)) {
    mayRead(record);
    const value = Object.hasOwn(record.fields, attribute) ? record.fields[attribute] : ownAttribute(record, attribute);
    if (value !== undefined) values.push(value);
  }
  return values;
}

function ownAttribute({ name, type, id }: NodeRecord, attribute: string): string | undefined {
  return own({ name, type, id }, attribute);
}

function* bounded(records: Iterable<NodeRecord>, path: string): Generator<NodeRecord> {
  let count = 0;
  for (const record of records) {
    count += 1;
    if (count > maxNodes)
      throw new EngineError('bad_options', {
        detail: `more than ${maxNodes} nodes have the path ${JSON.stringify(path)}; say how many you want, as in [#100], or read pages with \`descendants\``,
      });
    yield record;
  }
}

function* below(tree: Tree, id: string, levels: number, filter: Filter, max: number): Generator<NodeRecord> {
  const top = recordIn(tree, id);
  if (top === undefined) throw missing(id);
  const { name, type, count, depth = levels, after } = filter;
  if (count !== undefined && !isInteger(count, 1, maxNodes))
    throw new EngineError('bad_options', { detail: `count must be 1 to ${maxNodes}; got ${String(count)}` });
  if (!(depth >= 1)) throw new EngineError('bad_options', { detail: `depth must be 1 or more; got ${String(depth)}` });
  // Most questions for a name are about children, where an index knows it.
  const all =
    depth === 1 && name !== undefined && name !== '' && after === undefined
      ? childrenNamed(tree, id, name)
      : walk(tree, top, depth, after);
  let left = count ?? max;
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
    if (depth === 1) yield* childrenIn(tree, top.id);
    else for (const child of childrenIn(tree, top.id)) yield* subtreeIn(tree, child, depth - 1);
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
function found(tree: Tree, { steps }: Path, searches?: Searches): Iterable<NodeRecord> {
  const root = recordIn(tree, rootId);
  let reached: Iterable<NodeRecord> = root === undefined ? [] : [root];
  let mayNest = false;
  for (const step of steps) {
    const next = stepFrom(tree, reached, step, searches);
    // The children of a node come between those of a node above it.
    const isMixed = mayNest && !(step.isDeep && step.depth === Infinity);
    reached = first(isMixed ? inOrder(tree, next) : next, step.count);
    mayNest ||= step.isDeep;
  }
  return reached;
}

function* first(records: Iterable<NodeRecord>, count: number): Generator<NodeRecord> {
  let left = count;
  for (const record of records) {
    yield record;
    left -= 1;
    if (left === 0) return;
  }
}

/** In the order of the document. It visits only these nodes and those above them. */
function* inOrder(tree: Tree, records: Iterable<NodeRecord>): Generator<NodeRecord> {
  const wanted = new Set(records);
  const children = new Map<string, Set<NodeRecord>>();
  for (const { id } of wanted)
    for (const record of waysUp(tree, id)) {
      const siblings = children.get(record.parent);
      children.set(record.parent, (siblings ?? new Set<NodeRecord>()).add(record));
      if (siblings !== undefined) break;
    }
  const open = [...(children.get('') ?? [])];
  for (let record = open.pop(); record !== undefined; record = open.pop()) {
    if (wanted.has(record)) yield record;
    const lastFirst = [...(children.get(record.id) ?? [])].toSorted((a, b) => (a.order < b.order ? 1 : -1));
    for (const child of lastFirst) open.push(child);
  }
}

function* stepFrom(tree: Tree, from: Iterable<NodeRecord>, step: Step, searches?: Searches): Generator<NodeRecord> {
  const met = new Set<string>();
  for (const record of from) {
    for (const next of candidates(tree, record, step, searches)) {
      if (met.has(next.id) || !isType(next.type, step.type) || !isNamed(next, step.name)) continue;
      met.add(next.id);
      yield next;
    }
  }
}

/** `~id` is how `pathOf` names a node without a name. */
function isNamed({ name, id }: NodeRecord, wanted: string): boolean {
  return wanted === '' || wanted === (name || `~${id}`);
}

function candidates(tree: Tree, top: NodeRecord, step: Step, searches?: Searches): Iterable<NodeRecord> {
  const { isDeep, name, depth } = step;
  if (!isDeep) {
    if (name === '') return childrenIn(tree, top.id);
    const nameless = name.startsWith('~') ? recordIn(tree, name.slice(1)) : undefined;
    return nameless?.parent === top.id && nameless.name === '' ? [nameless] : childrenNamed(tree, top.id, name);
  }
  const all = walk(tree, top, depth, undefined);
  if (searches === undefined || name === '') return all;
  const key = `${depth} ${top.id}`;
  if (!searches.has(key)) {
    searches.set(key, undefined);
    return all;
  }
  const named = searches.get(key) ?? byName(all);
  searches.set(key, named);
  return named.get(name) ?? [];
}

function byName(records: Iterable<NodeRecord>): Map<string, NodeRecord[]> {
  const named = new Map<string, NodeRecord[]>();
  for (const record of records) {
    const name = record.name || `~${record.id}`;
    const others = named.get(name);
    if (others === undefined) named.set(name, [record]);
    else others.push(record);
  }
  return named;
}

function isType(type: string, wanted: string): boolean {
  return wanted === '' || type === wanted || type.startsWith(`${wanted}.`);
}

function missing(id: string): EngineError {
  return new EngineError('not_found', { detail: `there is no node ${id}` });
}
