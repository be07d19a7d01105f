/** Random calls with awkward names and values, on a document and on a tree of plain objects. */
import assert from 'node:assert/strict';
import { rounds } from '@muster/rexi/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { keptTree, treeFrom } from '../run/kept-run.ts';
import { Document } from './document.ts';
import type { NewNode } from './new-node.ts';
import { DocumentOwner } from './owner.ts';
import { localPort } from './port.ts';
import type { Reader } from './reader.ts';
import type { Position, Transaction } from './transaction.ts';
import { fromXml, toXml } from './xml.ts';

interface Plain {
  id: string;
  name: string;
  readonly type: string;
  readonly fields: Map<string, unknown>;
  readonly children: Plain[];
  parent?: Plain;
}

const names = [
  'a',
  'a',
  'a',
  '',
  '',
  'a.b',
  '100% done',
  '%41',
  'a/b',
  '*',
  '~x',
  '{id}',
  'x[1]',
  '__proto__',
  'a\ud83d',
];
const keys = ['n', 'text', '@text', '@texts', 'name', '__proto__', 'constructor', 'a.b', '_type', 'xmlns:a', 'k[0]'];
const types = ['', '', 't', 't.u', 'tt', '_node', 'x:y', '1a'];
const values = [
  undefined,
  -0,
  '',
  'x',
  ' x',
  'a\r\n',
  '\0',
  null,
  5n,
  [],
  ['', ''],
  { a: {} },
  new Date(5),
  new Set([1]),
];

const plain = (id: string, name: string, type = ''): Plain => ({ id, name, type, fields: new Map(), children: [] });
const below = ({ children }: Plain, depth = Infinity): Plain[] =>
  depth === 0 ? [] : children.flatMap((child) => [child, ...below(child, depth - 1)]);
const wayTo = (node: Plain): Plain[] => (node.parent === undefined ? [] : [...wayTo(node.parent), node]);
const idsOf = (nodes: readonly { readonly id: string }[]): string[] => nodes.map(({ id }) => id);
const hasType = (node: Plain, type: string): boolean => type === '' || `${node.type}.`.startsWith(`${type}.`);

/** Only what the guide says to encode. */
const typed = (name: string): string =>
  name.replaceAll(/%(?=[\da-f]{2})|[/[\]]|^\*$/gi, (char) => `%${char.charCodeAt(0).toString(16)}`);
const pathTo = (node: Plain): string =>
  wayTo(node).reduce((path, { id, name }) => `${path}/${typed(name) || `~${id}`}`, '');

/** All nodes that have the path of this one. */
function alike(node: Plain): Plain[] {
  if (node.parent === undefined || node.name === '') return [node];
  return alike(node.parent).flatMap(({ children }) => children.filter(({ name }) => name === node.name));
}

function whole({ type = '', name = '', fields = {}, children = [] }: NewNode): NewNode {
  return { type, name, fields, children: children.map(whole) };
}

function exported({ type, name, fields, children }: Plain): NewNode {
  return { type, name, fields: Object.fromEntries(fields), children: children.map(exported) };
}

function program(numbers: Iterator<number, number>) {
  const top = plain('', 'top');
  Object.assign(top, { parent: { ...plain('root', ''), children: [top] } });
  const pick = <T>(list: readonly T[]): T => list[numbers.next().value % list.length] as T;
  const any = (): Plain => pick([top, ...below(top)]);
  const takeOut = (node: Plain): unknown => node.parent?.children.splice(node.parent.children.indexOf(node), 1);

  function place(node: Plain, parent: Plain): Position {
    takeOut(node);
    const [sibling, side] = [pick([undefined, ...parent.children]), pick(['before', 'after'])];
    const at = sibling === undefined ? Infinity : parent.children.indexOf(sibling) + Number(side === 'after');
    parent.children.splice(at, 0, Object.assign(node, { parent }));
    return { [side]: sibling?.id };
  }

  function fill({ fields }: Plain): Record<string, unknown> {
    // Nodes with many fields are kept in another way.
    const some = Array.from({ length: pick([0, 1, 1, 1, 2, 2, 40]) }, (_, at) => (at < 2 ? pick(keys) : `k${at}`));
    const written = some.map((key) => [key, key.startsWith('k') ? key : pick(values)] as const);
    for (const [key, value] of written)
      if (value === undefined) fields.delete(key);
      else fields.set(key, value);
    return Object.fromEntries(written);
  }

  async function change(document: Transaction): Promise<void> {
    const [node, other, name] = [any(), any(), pick(names)];
    const what = pick(['insert', 'insert', 'insert', 'set', 'set', 'ensure', 'rename', 'move', 'remove']);
    if (what === 'insert') {
      const made = plain('', name, pick(types));
      made.id = document.insert(node, { name, type: made.type, fields: fill(made) }, place(made, node));
    } else if (what === 'set') document.set(node, fill(node));
    else if (what === 'ensure') {
      const there = node.children.filter((child) => child.name === name);
      if (name === '' || there.length > 1 || wayTo(node).some((each) => alike(each).length > 1)) return;
      const id = await document.ensure(`${pathTo(node)}/${typed(name)}`);
      if (there.length === 0) node.children.push({ ...plain(id, name), parent: node });
      else assert.deepEqual([id], idsOf(there));
    } else if (node === top) return;
    else if (what === 'rename') document.rename(node, (node.name = name));
    else if (what === 'remove') document.remove((takeOut(node), node));
    else if (!wayTo(other).includes(node)) document.move(node, other, place(node, other));
  }

  async function look(document: Reader): Promise<void> {
    const [node, key, type, depth] = [any(), pick(keys), pick(['', 't']), pick([1, 2, 9])];
    const [path, same, name] = [pathTo(node), alike(node), pick([undefined, '', 'a'])];
    assert.deepEqual({ ...(await document.get(node))?.fields }, Object.fromEntries(node.fields));
    assert.deepEqual(idsOf(await document.find(await document.pathOf(node))), idsOf(same));
    assert.equal(await document.substitute(`{"a":%{${path}.id}}`), `{"a":${idsOf(same).join(' ')}}`);
    const held = same.map((each) => (key === 'name' && !each.fields.has(key) ? each.name : each.fields.get(key)));
    assert.deepEqual(
      await document.values(`${path}.${typed(key).replace('.', '%2E')}`),
      held.filter((value) => value !== undefined),
    );

    const listed = below(node, depth).filter((each) => hasType(each, type) && (name ?? each.name) === each.name);
    const first = await document.descendants(node, { name, type, depth, count: 2 });
    const rest = await document.descendants(node, { name, type, depth, after: first.at(-1)?.id });
    assert.deepEqual(idsOf([...first, ...rest]), idsOf(listed));

    let [pattern, reached] = ['/top', [top]];
    for (const levels of [pick([1, 9]), pick([1, 2, 9]), 1].slice(0, pick([2, 3]))) {
      const [wanted, count] = [pick(['*', '*', 'a']), pick([2, 99])];
      const near = new Set(reached.flatMap((each) => below(each, levels)));
      pattern += levels === 1 ? `/${wanted}[#${count}]` : `//${wanted}[#${count} ?${levels}]`;
      reached = below(top)
        .filter((each) => near.has(each) && ['*', each.name].includes(wanted))
        .slice(0, count);
    }
    assert.deepEqual(idsOf(await document.find(pattern)), idsOf(reached), pattern);
  }

  return { top, change, look };
}

it('A document answers as a plain tree does, also when it was stored, exported or written as XML', async () => {
  let nodes = 0;
  const property = fc.asyncProperty(fc.noShrink(fc.infiniteStream(fc.noBias(fc.nat()))), async (numbers) => {
    const { top, change, look } = program(numbers);
    let owner = new DocumentOwner();
    top.id = await new Document(localPort(owner)).update((document) => document.ensure('/top'));
    for (let round = 0; round < 3; round += 1) {
      await new Document(localPort(owner)).update(async (document) => {
        for (let step = 0; step < 15; step += 1) await change(document);
        await look(document);
      });
      owner = new DocumentOwner(treeFrom(undefined, structuredClone(keptTree(undefined, owner.tree))), owner.revision);
      for (let step = 0; step < 3; step += 1) await look(new Document(localPort(owner)));
    }
    const [copy, all] = [new Document(), await new Document(localPort(owner)).export()];
    await copy.update((document) => document.insert(document.root, all));
    assert.deepEqual(whole(await copy.export('/top')), exported(top));
    for (const node of below(top)) node.name = node.name.replace('\ud83d', '');
    assert.deepEqual(fromXml(toXml(exported(top))), exported(top));
    nodes += below(top).length;
  });
  await fc.assert(property, { numRuns: rounds(6) });
  expect(nodes).toBeGreaterThan(6);
});
