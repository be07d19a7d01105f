/**
 * Paths name nodes and attributes:
 *
 *     /machines/web-1            a child of a child of the root
 *     /machines/web-1.address    its field `address`
 *     /machines/*                all children of a node
 *     //web-1                    a node with this name anywhere
 *     //[@disk]                  all nodes of type `disk` or a subtype such as `disk.partition`
 *     /machines//[@disk #2 ?3]   the first 2 of them, at most 3 levels below
 *
 * Owners get names percent-encoded, as in URLs, with `%2E` for a dot. `strictPath` makes that of what users type.
 */
import { EngineError } from '../errors.ts';

export interface Step {
  /** `//`: at any depth. */
  readonly isDeep: boolean;
  /** Empty: any. */
  readonly name: string;
  readonly type: string;
  readonly count: number;
  readonly depth: number;
}

export interface Path {
  readonly steps: readonly Step[];
  /** A field, `name`, `type` or `id`. */
  readonly attribute: string | undefined;
}

const stepForm = /(\/\/?)([^/[\].]*)(?:\[([^\]]*)\])?/y;
/** The letters of types, for a class of a regular expression. */
export const typeLetters: string = String.raw`\w:\u00b7-\u{effff}\-`;
const filterForm = new RegExp(
  String.raw`^\s*(?:@([.${typeLetters}]+)\s*)?(?:#([1-9]\d*)\s*)?(?:\?([1-9]\d*)\s*)?$`,
  'u',
);
const attributeForm = /^\.([^./[\]]+)$/;

/** The name that a part of a path stands for. A `%` that begins no encoded character is itself. */
export function nameIn(part: string): string {
  return part.replaceAll(/%[0-7][\da-f]|%[c-f][\da-f](?:%[89ab][\da-f])+/gi, (code) => {
    try {
      return decodeURIComponent(code);
    } catch {
      return code;
    }
  });
}

/** A path as users type it, in the form that owners of all builds read. `hasField`: its last dot begins a field. */
export function strictPath(text: string, hasField: boolean): string {
  const parts = text.split('/');
  const last = parts.pop() ?? '';
  const dot = hasField ? last.replace(filterAtEnd, '').lastIndexOf('.') : -1;
  if (dot === -1) return [...parts, last].map(strictStep).join('/');
  return `${[...parts, last.slice(0, dot)].map(strictStep).join('/')}.${strictName(last.slice(dot + 1))}`;
}

/** Brackets elsewhere belong to the name. */
const filterAtEnd = /\[[^[\]]*\]$/;

function strictStep(part: string): string {
  const name = part.replace(filterAtEnd, '');
  return (name === '*' ? name : strictName(name)) + part.slice(name.length);
}

function strictName(part: string): string {
  return nameIn(part).replaceAll(/[%./[\]*}]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
}

/** Replaces each `%{path}` of a text. */
export function withPaths(text: string, replace: (path: string) => string): string {
  let [result, at] = ['', 0];
  for (let start; (start = text.indexOf('%{', at)) !== -1;) {
    const end = endOfPath(text, start + 2);
    if (end === -1) break;
    result += text.slice(at, start) + replace(text.slice(start + 2, end));
    at = end + 1;
  }
  return result + text.slice(at);
}

/** The first `}` behind a field, so that names may have one, as in `/users/{id}.method`. Without a field, the first of all. */
function endOfPath(text: string, start: number): number {
  let [first, hasField] = [-1, false];
  for (let at = start; at < text.length; at += 1) {
    const char = text[at];
    if (char === '.' || char === '/') hasField = char === '.';
    else if (char === '}' && hasField) return at;
    else if (char === '}' && first === -1) first = at;
    else if (first !== -1 && text.startsWith('%{', at)) break;
  }
  return first;
}

/** @throws EngineError `bad_options` with the place of the mistake */
export function parsePath(text: string): Path {
  if (!text.startsWith('/')) throw wrong(text, 'it must begin with /');
  const steps: Step[] = [];
  let at = text === '/' ? 1 : 0;
  while (at < text.length && text[at] === '/') {
    stepForm.lastIndex = at;
    const [whole = '', slash = '', name = '', filter] = stepForm.exec(text) ?? [];
    if (name === '' && filter === undefined)
      throw wrong(text, `a name is missing behind "${text.slice(0, at + slash.length)}"`);
    steps.push({ isDeep: slash === '//', name: name === '*' ? '' : decoded(text, name), ...filterOf(text, filter) });
    at += whole.length;
  }
  if (at === text.length) return { steps, attribute: undefined };
  const [, attribute] = attributeForm.exec(text.slice(at)) ?? [];
  if (attribute === undefined) throw wrong(text, `"${text.slice(at)}" is no attribute`);
  return { steps, attribute: decoded(text, attribute) };
}

function filterOf(path: string, filter: string | undefined): Pick<Step, 'type' | 'count' | 'depth'> {
  const match = filterForm.exec(filter ?? '');
  if (match === null)
    throw wrong(path, `[${filter}] must look like [@type #count ?depth]; in a name, write %5B and %5D`);
  const [, type = '', count, depth] = match;
  return { type, count: Number(count ?? Infinity), depth: Number(depth ?? Infinity) };
}

function decoded(path: string, name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    throw wrong(path, `"${name}" is not percent-encoded text`);
  }
}

function wrong(path: string, why: string): EngineError {
  return new EngineError('bad_options', { detail: `the path ${JSON.stringify(path)}: ${why}` });
}
