import assert from 'node:assert/strict';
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
  fc.constantFrom('\u0001\r', '\ud800\uffff', Number.NaN, -0, 1n, undefined, new Date(0), Buffer.from('a')),
  fc.constantFrom([], ['a ', ''], ['a', ''], [' '], ['', ' '], [' a']),
  fc.constantFrom([new Map([[1, new Set(['a'])]])], { at: new Float32Array([1.5]) }),
);
const { tree } = fc.letrec<{ tree: NewNode }>((tie) => ({
  tree: fc.record({
    type: fc.constantFrom('', 'disk', 'disk.partition', '9lives', 'größe', 'a:b:c', '_field', '_node'),
    name: text,
    fields: fc.dictionary(
      fc.constantFrom('size', 'name', '_type', 'text', 'two words', '__proto__', 'xmlns:x', '@text', '@texts'),
      value,
      { noNullPrototype: true },
    ),
    children: fc.oneof({ maxDepth: 3 }, fc.constant([]), fc.array(tie('tree'), { maxLength: 3 })),
  }),
}));

describe('A tree as XML', () => {
  it('comes back as it was', () => {
    fc.assert(
      fc.property(tree, (node) => {
        assert.deepEqual(fromXml(toXml(node)), plain(node));
      }),
    );
  });

  function plain({ type, name, fields, children = [] }: NewNode): NewNode {
    return { type, name, fields, children: children.map(plain) };
  }

  it.each([
    '<project>\n  <version>1.4.0</version>\n</project>',
    '<p text="attribute">one <b>two</b> three</p>',
    '<p>Hello <b>dear</b> <i>reader</i></p>',
    '<p>Press\n<b>Enter</b>\n<i>now</i></p>',
    '<p>un<b><i>do</i></b>ne</p>',
    '<p>a<b> x </b>c<b><i>d</i> <i>e</i></b><b> </b>f</p>',
    '<outline text="News"/>',
    '<logger name="" level="warn"/>',
    '<größe xmlns:x="urn:x" x:für="ü" __proto__="a"/>',
  ])('is written as it was read: %s', (xml) => {
    expect(toXml(fromXml(xml))).toBe(xml);
  });

  it('is read with its document type and in its encoding', () => {
    const xml = '<!DOCTYPE a SYSTEM "a.dtd" [<!ENTITY b "ü"><!ATTLIST a n CDATA "1">]><a>&b;</a>';
    const latin = Buffer.from(`<?xml version="1.0" encoding="ISO-8859-1"?>${xml}`, 'latin1');
    for (const each of [`\n${xml}`, Buffer.from(`\ufeff${xml}`, 'utf16le'), latin])
      expect(fromXml(each).fields).toEqual({ n: '1', text: 'ü' });
  });

  it('is read as earlier builds wrote it', () => {
    expect(fromXml('<a:b text="\u001b[0m"/>')).toMatchObject({ type: 'a:b', fields: { text: '\u001b[0m' } });
  });

  it('may be deeper than the stack', () => {
    expect(toXml(fromXml('<a>'.repeat(8_000) + '</a>'.repeat(8_000))).split('\n')).toHaveLength(15_999);
  });

  it('is not written with a value that would not come back', () => {
    expect(() => toXml({ fields: { cause: [new Error('no')] } })).toThrow('The field "cause"');
  });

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
    ['\n<a>\n<b>\n</a>', 'Line 4 of the XML'],
    ['<a>', 'missing a closing tag'],
    ['<a/><b/>', 'single root element'],
    ['<a x="1" x="2"/>', 'attribute "x"'],
    ['<a>&constructor;</a>', 'unknown entity "constructor"'],
    ['<a>&#x110000;</a>', 'valid character'],
    ['<!DOCTYPE a [<!ENTITY b SYSTEM "b.xml">]><a>&b;</a>', '&b; stands for another file'],
    ['text', 'Line 1 of the XML'],
    ['', 'there is no element'],
    ['<a><_field name="x">{</_field></a>', 'is not JSON'],
  ])('is rejected if it is wrong: %s', (xml, message) => {
    expect(() => fromXml(xml)).toThrow(message);
  });
});

it('XML whose entities make it many times as large is refused', () => {
  const xml = `<!DOCTYPE a [<!ENTITY b "${'x'.repeat(10_000)}">]><a>${'&b;'.repeat(1_000)}</a>`;
  expect(() => fromXml(xml)).toThrow('entity expansion');
});
