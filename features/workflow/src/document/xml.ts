/**
 * Converts the nodes of a workflow's document to and from XML. An element is a node: its tag is the type, `name` the
 * name, its text the field `text`, and all other attributes are fields. Fields that are no texts have an element of
 * their own, `<_field name="disks">2</_field>`, with JSON.
 */
import { survivesJson } from '@muster/base';
import { isDeepStrictEqual } from 'node:util';
import type { Element } from 'slimdom';
import { EngineError } from '../errors.ts';
import type { Level, NewNode } from './new-node.ts';
import { checkLevel, levelOf } from './new-node.ts';
import { own, put, tagged, untagged } from './values.ts';
import { illegal, parsedXml, wrongXml } from './xml-parser.ts';

const start = String.raw`:A-Z_a-z\xc0-\xd6\xd8-\xf6\xf8-\u02ff\u0370-\u037d\u037f-\u1fff\u2070-\u218f\u2c00-\u2fef\u3001-\ud7ff\uf900-\ufdcf\ufdf0-\ufffd\u{10000}-\u{effff}`;
const nameForm = new RegExp(String.raw`^[${start}][\u0300-\u036f${start}\d.\xb7\u203f\u2040\-]*$`, 'u');

/** Elements that are no types of nodes. */
const plainTag = '_node';
const fieldTag = '_field';
/** The attribute `text` of an element that also has text inside. */
const textAttribute = '@text';
/** The texts before, between and behind the children of an element that has both. None: its `text` was an attribute. */
const textParts = '@texts';
/** Deeper elements are not indented further, or the size would grow with the square of the depth. */
const maxIndents = 32;

/**
 * Writes a node with all below it.
 * @example
 * const text = toXml(await engine.document.export('/machines'));
 * @throws EngineError `bad_options` for a value that would not come back
 */
export function toXml(node: NewNode): string {
  const texts: string[] = [];
  const open = [written(levelOf(node, true), 0, false)];
  for (let element = open.at(-1); element !== undefined; element = open.at(-1)) {
    const { value } = element.next();
    if (value === undefined) open.pop();
    else if (typeof value === 'string') texts.push(value);
    else checkLevel(open.push(written(value.child, open.length, value.isInText)));
  }
  return texts.join('');
}

type Piece = string | { readonly child: Level; readonly isInText: boolean };

/** The texts of an element, with its children in their places. `isInText`: an element above it has text. */
function* written({ type, name, fields, children }: Level, depth: number, isInText: boolean): Generator<Piece, void> {
  const isTag = nameForm.test(type) && type !== plainTag && type !== fieldTag;
  const tag = isTag ? type : plainTag;
  const text = own(fields, 'text');
  const given = own(fields, textParts);
  const wasAttribute = isInner(text) && isDeepStrictEqual(given, []);
  const hasText = isInner(text) && !wasAttribute;
  const whole = hasText ? text : isInText && !Object.hasOwn(fields, 'text') ? '' : undefined;
  const hasParts = areParts(given, children.length, isInText) && given.join('').trim() === whole;
  const parts = hasParts ? given : hasText ? [text] : [];
  // White space would become a part of the text.
  const line = (level: number): string => (hasText || isInText ? '' : `\n${'  '.repeat(Math.min(level, maxIndents))}`);
  const hasEmptyName = name === '' && own(fields, 'name') === '';
  let head = tag + (isTag || type === '' ? '' : attribute('_type', type));
  if (name !== '' || hasEmptyName) head += attribute('name', name);
  let inner = '';
  for (const [field, value] of Object.entries(fields)) {
    if ((hasText && field === 'text') || ((hasParts || wasAttribute) && field === textParts)) continue;
    if (hasEmptyName && field === 'name') continue;
    const key = hasText && field === textAttribute ? 'text' : field;
    if (isText(value) && nameForm.test(key) && key !== 'name' && (isTag || key !== '_type'))
      head += attribute(key, value);
    else inner += line(depth + 1) + fieldElement(field, value);
  }
  if (inner === '' && parts.length === 0 && children.length === 0) return yield `<${head}/>`;
  yield `<${head}>${inner}${content(parts[0])}`;
  for (const [at, child] of children.entries())
    yield* [line(depth + 1), { child: child(), isInText: isInText || hasText }, content(parts[at + 1])];
  yield `${line(depth)}</${tag}>`;
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value.search(illegal) === -1;
}

/** Whether a value survives the round trip as the text of an element. */
function isInner(value: unknown): value is string {
  return isText(value) && value !== '' && value === value.trim();
}

function areParts(parts: unknown, children: number, isInText: boolean): parts is string[] {
  return Array.isArray(parts) && parts.length === children + 1 && parts.every(isText) && isMixed(parts, isInText);
}

/** Whether the text alone would lose something. White space parts words, except at the ends of the outermost text. */
function isMixed([first = '', ...rest]: readonly string[], isInText: boolean): boolean {
  if (isInText) return first !== first.trim() || rest.some((part) => part !== '');
  if (rest.length === 0) return false;
  const between = [first.slice(first.trimEnd().length), ...rest.slice(0, -1)];
  return rest.some((part) => part.trim() !== '') || between.some((space) => space !== '');
}

function fieldElement(field: string, value: unknown): string {
  const form = tagged(value, () => {
    throw new EngineError('bad_options', { detail: `the field "${field}" has a value that XML cannot hold` });
  });
  const isJson = survivesJson(value);
  const json = JSON.stringify(isJson ? value : form).replaceAll(
    illegal,
    (char) => `\\u${char.charCodeAt(0).toString(16)}`,
  );
  return `<${fieldTag}${attribute('name', field)}${isJson ? '' : ' as="tagged"'}>${content(json)}</${fieldTag}>`;
}

const escapes: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' };
const escape = (char: string): string => escapes[char] ?? `&#${char.charCodeAt(0)};`;

function content(text: string = ''): string {
  return text.replaceAll(/[&<>\r]/g, escape);
}

/** Line breaks in attributes would become spaces. */
function attribute(key: string, value: string): string {
  if (value.search(illegal) !== -1)
    throw new EngineError('bad_options', {
      detail: `the name ${JSON.stringify(value)} has a character that XML cannot hold`,
    });
  return ` ${key}="${value.replaceAll(/[&<>"\t\n\r]/g, escape)}"`;
}

interface Read {
  readonly type: string;
  readonly name: string;
  readonly fields: Record<string, unknown>;
  readonly children: Read[];
}

/**
 * Reads a tree, ready for `insert`. Text inside an element becomes its field `text`. Bytes are read in the encoding that they name.
 *
 * - Entities and default attributes of a `<!DOCTYPE>` apply. No other file is read, and an entity that stands for one is refused.
 * - Comments, processing instructions and the document type are not kept. Prefixes such as `xsi:` stay a part of names.
 * - `name=""` gives a node without a name, and the field `name`.
 * - An element with text and an attribute `text` has that attribute as `@text`. With only the attribute, `@texts` is empty, and `toXml` writes an attribute again.
 * - Where text and elements are mixed, `@texts` has the pieces of text with their white space. Outside of any text, white space between elements is layout, and is not kept.
 *   If you change the `text` of such an element or its number of children, set `@texts` too: one piece more than it has children. Otherwise `toXml` writes all text before the first child.
 * @example
 * await engine.document.update((change) => change.insert(change.root, fromXml('<machine name="a" address="10.0.0.1"/>')));
 * @throws EngineError `bad_options` with the line of the mistake
 */
export function fromXml(xml: string | Uint8Array): NewNode {
  const { top, plain } = parsedXml(xml);
  if (top.nodeName === fieldTag) throw wrongXml(`<${fieldTag}> must be inside of a node`);
  const root = nodeOf(top, plain);
  const waiting: [Element, Read, level: number, isInText: boolean][] = [[top, root, 1, false]];
  for (const [element, { fields, children }, level, isInText] of waiting) {
    checkLevel(level);
    const parts: string[] = [];
    const below: [Element, Read][] = [];
    let part = '';
    for (const child of element.childNodes) {
      if (child.nodeType === textNode || child.nodeType === dataNode) part += plain(child.nodeValue ?? '');
      if (child.nodeType !== elementNode) continue;
      const inner = child as Element;
      if (inner.nodeName === fieldTag) put(fields, plain(inner.getAttribute('name') ?? ''), valueOf(inner, plain));
      else {
        const node = nodeOf(inner, plain);
        children.push(node);
        below.push([inner, node]);
        parts.push(part);
        part = '';
      }
    }
    parts.push(part);
    const text = parts.join('').trim();
    for (const [inner, node] of below) waiting.push([inner, node, level + 1, isInText || text !== '']);
    if (text === '') {
      if (isInText && !Object.hasOwn(fields, 'text') && isMixed(parts, true)) fields[textParts] = parts;
      if (isInner(fields['text']) && !Object.hasOwn(fields, textParts)) fields[textParts] = [];
      continue;
    }
    if (Object.hasOwn(fields, 'text')) fields[textAttribute] = fields['text'];
    fields['text'] = text;
    if (isMixed(parts, isInText)) fields[textParts] = parts;
  }
  return root;
}

const [elementNode, textNode, dataNode] = [1, 3, 4];

function nodeOf({ nodeName, attributes }: Element, plain: (text: string) => string): Read {
  const all = Object.fromEntries(attributes.map((each) => [plain(each.name), plain(each.value)]));
  const { name = '', ...others } = all;
  // An empty name is no name, so only a field can keep it.
  const fields = name === '' ? all : others;
  if (nodeName !== plainTag) return { type: plain(nodeName), name, fields, children: [] };
  const { _type: type = '', ...rest } = fields;
  return { type, name, fields: rest, children: [] };
}

function valueOf(element: Element, plain: (text: string) => string): unknown {
  const text = plain(element.textContent ?? '');
  try {
    const value: unknown = JSON.parse(text);
    return element.getAttribute('as') === 'tagged' ? untagged(value) : value;
  } catch (error) {
    const where = `<${fieldTag} name="${plain(element.getAttribute('name') ?? '')}">`;
    throw wrongXml(`${JSON.stringify(text.slice(0, 30))} in ${where} is not JSON of a value`, undefined, error);
  }
}
