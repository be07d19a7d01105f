import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { NewNode } from './transaction.ts';
import { fromXml, toXml } from './xml.ts';

const text = fc.string({ unit: fc.constantFrom('a', 'ü', '<', '&', '"', "'", '>', '\n', '\t', ' ', ';', '😀', ']') });
const value = fc.oneof(
  text,
  fc.double({ noDefaultInfinity: true, noNaN: true }).map((n) => n + 0),
  fc.boolean(),
  fc.constant(null),
  fc.array(text),
);
const { tree } = fc.letrec<{ tree: NewNode }>((tie) => ({
  tree: fc.record({
    type: fc.constantFrom('', 'disk', 'disk.partition', '9lives', '_field', '_node'),
    name: text,
    fields: fc.dictionary(fc.constantFrom('size', 'name', '_type', 'text', 'two words', '__proto__x'), value),
    children: fc.oneof({ maxDepth: 3 }, fc.constant([]), fc.array(tie('tree'), { maxLength: 3 })),
  }),
}));

describe('A tree as XML', () => {
  it('comes back as it was', () => {
    fc.assert(
      fc.property(tree, (node) => {
        expect(JSON.stringify(fromXml(toXml(node)))).toBe(JSON.stringify(sorted(node)));
      }),
    );
  });

  /** Texts come back first, since they are attributes. */
  function sorted({ type, name, fields = {}, children = [] }: NewNode): NewNode {
    const isAttribute = ([field, each]: [string, unknown]) =>
      typeof each === 'string' && /^(size|text|__proto__x)$/.test(field);
    const entries = Object.entries(fields);
    const ordered = [...entries.filter(isAttribute), ...entries.filter((entry) => !isAttribute(entry))];
    return { type, name, fields: Object.fromEntries(ordered), children: children.map(sorted) };
  }

  it('is read as people write it', () => {
    const manifest = `<?xml version="1.0"?>
      <!-- two machines -->
      <site name='here'>
        <machine name="a" address="10.0.0.1">web &amp; mail</machine>
        <machine name="b"><![CDATA[<none>]]></machine>
      </site>`;
    expect(fromXml(manifest)).toEqual({
      ...{ type: 'site', name: 'here', fields: {} },
      children: [
        { type: 'machine', name: 'a', fields: { address: '10.0.0.1', text: 'web & mail' }, children: [] },
        { type: 'machine', name: 'b', fields: { text: '<none>' }, children: [] },
      ],
    });
  });

  it.each([
    ['<a>\n<b>\n</a>', 'Line 3 of the XML: </a> closes <b> of line 2'],
    ['<a>', '<a> of line 1 is not closed'],
    ['<a/><b/>', 'more than one element'],
    ['<a x="1" x="2"/>', 'the attribute "x" twice'],
    ['<a>&nbsp;</a>', 'unknown entity &nbsp;'],
    ['<a>&#x110000;</a>', 'unknown entity'],
    ['<!DOCTYPE a [<!ENTITY b "c">]><a/>', 'is not understood'],
    ['text', 'text outside of all elements'],
    ['', 'there is no element'],
    ['<a><_field name="x">{</_field></a>', 'is not JSON'],
  ])('is rejected if it is wrong: %s', (xml, message) => {
    expect(() => fromXml(xml)).toThrow(message);
  });
});

it.each([
  ['<a>&constructor;</a>', 'unknown entity'],
  ['<a __proto__="x"/>', '"__proto__"'],
  ['<a><_field name="__proto__">{"b":1}</_field></a>', '"__proto__"'],
])('%s is rejected, although every object inherits that name', (xml, why) => {
  expect(() => fromXml(xml)).toThrow(why);
});
