/**
 * Trees as XML, for manifests that people write. An element is a node: its tag is the type, `name` the name, and all other
 * attributes are fields. Fields that are no texts have an element of their own, `<_field name="disks">2</_field>`, with JSON.
 */
import { EngineError } from '../errors.ts';
import type { NewNode } from './transaction.ts';

const nameForm = /^[A-Za-z_:][\w:.-]*$/;
/** Elements that are no types of nodes. */
const plainTag = '_node';
const fieldTag = '_field';

/**
 * Writes a node with all below it.
 * @example
 * const text = toXml(await engine.document.export('/machines'));
 * @throws EngineError `bad_options` for a field that JSON cannot hold
 */
export function toXml(node: NewNode): string {
  return written(node, '').join('\n');
}

function written({ type = '', name = '', fields = {}, children = [] }: NewNode, indent: string): string[] {
  const isTag = nameForm.test(type) && type !== plainTag && type !== fieldTag;
  const tag = isTag ? type : plainTag;
  const attributes = [...(isTag || type === '' ? [] : [['_type', type]]), ...(name === '' ? [] : [['name', name]])];
  const inner: string[] = [];
  for (const [field, value] of Object.entries(fields)) {
    if (typeof value === 'string' && nameForm.test(field) && field !== 'name' && field !== '_type')
      attributes.push([field, value]);
    else inner.push(`${indent}  <${fieldTag} name="${escaped(field)}">${escaped(json(field, value))}</${fieldTag}>`);
  }
  for (const child of children) for (const line of written(child, `${indent}  `)) inner.push(line);
  const head = [tag, ...attributes.map(([key, value = '']) => `${key}="${escaped(value)}"`)].join(' ');
  return inner.length === 0 ? [`${indent}<${head}/>`] : [`${indent}<${head}>`, ...inner, `${indent}</${tag}>`];
}

function json(field: string, value: unknown): string {
  try {
    const text = JSON.stringify(value) as string | undefined;
    if (text !== undefined) return text;
  } catch {
    // A bigint, for example.
  }
  throw new EngineError('bad_options', { detail: `the field "${field}" has a value that XML cannot hold` });
}

const escapes: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' };

/** Line breaks in attributes would become spaces. */
function escaped(text: string): string {
  return text.replaceAll(/[&<>"\t\n\r]/g, (char) => escapes[char] ?? `&#${char.charCodeAt(0)};`);
}

interface Open {
  readonly tag: string;
  readonly line: number;
  readonly node: { type: string; name: string; fields: Record<string, unknown>; children: NewNode[] };
  text: string;
}

const tokens =
  /<!--[^]*?-->|<\?[^]*?\?>|<!\[CDATA\[([^]*?)\]\]>|<\/([\w:.-]+)\s*>|<([\w:.-]+)((?:\s+[\w:.-]+\s*=\s*(?:"[^"<]*"|'[^'<]*'))*)\s*(\/?)>|([^<]+)/y;
const attributeForm = /([\w:.-]+)\s*=\s*(?:"([^"]*)"|'([^']*)')/g;

/**
 * Reads a tree, ready for `insert`. Text inside an element becomes its field `text`.
 * @example
 * await engine.document.update((change) => change.insert(change.root, fromXml('<machine name="a" address="10.0.0.1"/>')));
 * @throws EngineError `bad_options` with the line of the mistake
 */
export function fromXml(xml: string): NewNode {
  const open: Open[] = [];
  let root: NewNode | undefined;
  let [at, line] = [0, 1];
  const wrong = (why: string): EngineError =>
    new EngineError('bad_options', { detail: `line ${line} of the XML: ${why}` });
  const close = (element: Open): void => {
    const above = open.at(-1)?.node;
    if (element.tag === fieldTag) {
      if (above === undefined) throw wrong(`<${fieldTag}> must be inside of a node`);
      if (element.node.name === '__proto__') throw wrong('a field cannot be named "__proto__"');
      above.fields[element.node.name] = parsed(element.text, wrong);
      return;
    }
    const text = element.text.trim();
    if (text !== '') element.node.fields['text'] = text;
    if (above !== undefined) above.children.push(element.node);
    else if (root === undefined) root = element.node;
    else throw wrong('there is more than one element at the top');
  };
  while (at < xml.length) {
    tokens.lastIndex = at;
    const match = tokens.exec(xml);
    if (match === null) throw wrong(`${JSON.stringify(xml.slice(at, at + 30))} is not understood`);
    const [whole, data, closing, tag, attributes = '', slash, text] = match;
    const inside = open.at(-1);
    if (closing !== undefined) {
      const element = open.pop();
      if (element?.tag !== closing)
        throw wrong(
          `</${closing}> closes ${element === undefined ? 'nothing' : `<${element.tag}> of line ${element.line}`}`,
        );
      close(element);
    } else if (tag !== undefined) {
      const element = { tag, line, node: nodeOf(tag, attributes, wrong), text: '' };
      if (slash === '/') close(element);
      else open.push(element);
    } else if (inside !== undefined) inside.text += data ?? (text === undefined ? '' : unescaped(text, wrong));
    else if ((data ?? text ?? '').trim() !== '') throw wrong('there is text outside of all elements');
    line += whole.split('\n').length - 1;
    at += whole.length;
  }
  const [unclosed] = open;
  if (unclosed !== undefined) throw wrong(`<${unclosed.tag}> of line ${unclosed.line} is not closed`);
  if (root === undefined) throw wrong('there is no element');
  return root;
}

type Wrong = (why: string) => EngineError;

function nodeOf(tag: string, attributes: string, wrong: Wrong): Open['node'] {
  const fields: Record<string, unknown> = {};
  for (const [, key = '', double, single] of attributes.matchAll(attributeForm)) {
    if (key === '__proto__') throw wrong('a field cannot be named "__proto__"');
    if (Object.hasOwn(fields, key)) throw wrong(`<${tag}> has the attribute "${key}" twice`);
    fields[key] = unescaped(double ?? single ?? '', wrong);
  }
  const { name = '', _type = '', ...rest } = fields;
  return { type: tag === plainTag ? String(_type) : tag, name: String(name), fields: rest, children: [] };
}

function parsed(text: string, wrong: Wrong): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw wrong(`${JSON.stringify(text.slice(0, 30))} is not JSON`);
  }
}

const entities = new Map(Object.entries({ amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }));

function unescaped(text: string, wrong: Wrong): string {
  return text.replaceAll(/&([^;&\s]*);?/g, (whole, name: string) => {
    const code = /^#(?:x([\da-f]{1,6})|(\d{1,7}))$/i.exec(name);
    const point =
      code === null ? Number.NaN : Number.parseInt(code[1] ?? code[2] ?? '', code[1] === undefined ? 10 : 16);
    const char = point <= 0x10ffff ? String.fromCodePoint(point) : entities.get(name);
    if (char === undefined || !whole.endsWith(';')) throw wrong(`unknown entity ${whole}`);
    return char;
  });
}
