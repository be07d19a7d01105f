/** Checks the argument of `insert`, a tree of nodes or ordinary JSON, and splits it into levels. */
import { isObject, shown } from '@muster/base';
import { isDeepStrictEqual } from 'node:util';
import { EngineError } from '../errors.ts';
import { typeLetters } from './paths.ts';
import type { Fields } from './tree.ts';
import { isPlain } from './values.ts';

/** A node to insert, with all below it. Other keys are imported: objects as nodes below it, and the rest as fields. */
export interface NewNode {
  readonly type?: string | undefined;
  readonly name?: string | undefined;
  readonly fields?: Fields | undefined;
  readonly children?: readonly NewNode[] | undefined;
}

/** One validated node of such a tree. Its children are validated when they are called. */
export interface Level {
  readonly type: string;
  readonly name: string;
  readonly fields: Fields;
  readonly children: readonly (() => Level)[];
}

/** Levels of a tree that is inserted, read or written at once. */
export const maxLevels = 100_000;

export function checkLevel(level: number): void {
  if (level > maxLevels)
    throw new EngineError('bad_options', {
      detail: `the tree has more than ${maxLevels} levels, which is the limit, or it contains itself`,
    });
}

/** The type of an exported root that has fields, which tells it from a node without a name. */
export const rootType = '_root';

/** Names and types are shown to people, and are part of paths. */
// oxlint-disable-next-line no-control-regex -- control characters are what it looks for
const nameForm = /^[^\u0000-\u001f\u007f]{0,256}$/;
const typeForm = new RegExp(`^([${typeLetters}]+(\\.[${typeLetters}]+)*)?$`, 'u');

const isName = (name: unknown): name is string => typeof name === 'string' && nameForm.test(name);
const isRecord = (value: unknown): value is Fields => isObject(value);

export function wrongValue(rule: string, value: unknown): EngineError {
  const got = value instanceof Promise ? 'a promise, so an `await` is missing' : shown(value);
  return new EngineError('bad_options', { detail: `${rule}; got ${got}` });
}

/** The content of built-in objects such as a `Map`, a `Date` or `Headers` is not in their keys, so it would be lost. */
function hidesContent(value: object): boolean {
  if (isPlain(value) || Array.isArray(value)) return false;
  if ([Promise, Map, Set, Error].some((kind) => value instanceof kind) || ArrayBuffer.isView(value)) return true;
  return Object.prototype.toString.call(value) !== '[object Object]' && Object.keys(value).length === 0;
}

export function checkFields(fields: unknown): void {
  if (typeof fields !== 'object' || fields === null || hidesContent(fields))
    throw wrongValue('fields must be an object such as { port: 80 }', fields);
}

export function checkName(name: unknown): void {
  if (typeof name !== 'string') throw wrongValue('a name must be a text', name);
  if (!nameForm.test(name))
    throw new EngineError('bad_options', {
      detail: `the name ${JSON.stringify(name)} must have at most 256 characters, and no control characters`,
    });
}

/**
 * Validates the top level of a node to insert. `isAnyName` skips the checks of names and types, for a tree that goes
 * into no document. @throws EngineError `bad_options`
 */
export function levelOf(node: unknown, isAnyName: boolean = false): Level {
  if (Array.isArray(node)) return isNested(node) ? imported('', node) : imported('', { value: node });
  if (!isRecord(node) || hidesContent(node)) throw wrongValue('a node must be an object', node);
  const { type = '', name: given = '', fields = {}, children = [], ...rest } = node;
  if (isRecord(fields)) checkFields(fields);
  const name = typeof given === 'number' ? String(given) : given;
  // A node that was read is copied without its place.
  const isRead =
    isRecord(node['fields']) &&
    typeof rest['id'] === 'string' &&
    typeof rest['parent'] === 'string' &&
    'revision' in rest;
  const others = Object.entries(rest).filter(([key]) => !(isRead && ['id', 'parent', 'revision'].includes(key)));
  // In ordinary JSON, a value that cannot be a name or type is a field.
  const isNode = others.length === 0;
  const hasName = typeof name === 'string' && (isNode || isName(name));
  const hasType = typeof type === 'string' && (isNode || typeForm.test(type));
  if (!isAnyName && hasName) checkName(name);
  if (!isAnyName && hasType && !typeForm.test(type))
    throw new EngineError('bad_options', {
      detail: `the type ${JSON.stringify(type)} must be words with dots between them`,
    });
  const areNodes = Array.isArray(children) && children.every(isRecord);
  if (!hasType) others.push(['type', type]);
  if (!hasName) others.push(['name', name]);
  if (!isRecord(fields)) others.push(['fields', fields]);
  if (!areNodes) others.push(['children', children]);
  const more = imported('', Object.fromEntries(others));
  return {
    type: hasType ? type : '',
    name: hasName ? name : '',
    fields: isRecord(fields) ? joined(more.fields, fields) : more.fields,
    children: [...(areNodes ? children.map((child) => () => levelOf(child, isAnyName)) : []), ...more.children],
  };
}

/** A value beside `fields` gets an `@` before its key if `fields` has another value for that. */
function joined(beside: Fields, fields: Fields): Fields {
  const all = { ...beside, ...fields };
  for (const [key, value] of Object.entries(beside)) {
    if (isDeepStrictEqual(all[key], value)) continue;
    let free = `@${key}`;
    while (Object.hasOwn(all, free)) free = `@${free}`;
    all[free] = value;
  }
  return all;
}

function isNested(value: unknown): value is Fields | Fields[] {
  return isPlain(value) || (Array.isArray(value) && value.length > 0 && value.every(isPlain));
}

function imported(name: string, data: Fields | Fields[]): Level {
  if (Array.isArray(data)) {
    const children = data.map((item) => () => imported(isName(item['name']) ? item['name'] : '', item));
    return { type: '', name, fields: {}, children };
  }
  const fields: [string, unknown][] = [];
  const children: (() => Level)[] = [];
  for (const [key, value] of Object.entries(data)) {
    if (key !== '' && isName(key) && isNested(value)) children.push(() => imported(key, value));
    else fields.push([key, value]);
  }
  return { type: '', name, fields: Object.fromEntries(fields), children };
}
