import { EventEmitter } from 'node:events';
import { expect, it } from 'vitest';
import { withConversion } from './conversion.ts';
import { ValueCodec } from './value-codec.ts';

const codec = new ValueCodec();
const sent = (value: unknown): unknown => codec.unpack(withConversion(true, () => codec.pack(value)));
const url = new URL('https://example.com/a');

class Row {
  id = 1;
}
class Secretive extends Row {
  readonly #cents = 5;
  cents(): number {
    return this.#cents;
  }
}
class Computed extends Row {
  get next(): number {
    return this.id + 1;
  }
}
const row = (fields: object): object => Object.assign(new Row(), fields);

it.each<[string, unknown, unknown]>([
  ['a URL', url, url.href],
  ['an instance with data', row({ at: new Date(1), owner: new Row() }), { id: 1, at: new Date(1), owner: { id: 1 } }],
  ['an instance with internal fields', row({ _id: url, _parsers: [String] }), { id: 1, _id: url.href }],
  ['an instance with toJSON', row({ toJSON: () => ({ url }) }), { url: url.href }],
  ['a plain object with toJSON', { password: 'x', toJSON: () => 7 }, 7],
  ['a list of a class of its own', class extends Array {}.of(1, 2), [1, 2]],
  ['an instance with a getter', new (class extends Computed {})(), { id: 1, next: 2 }],
  ['an instance whose fields are all unset', Object.create(Row.prototype), {}],
  ['an empty dictionary', Object.create(Object.create(null)), {}],
])('converts %s, but only where that is asked for', (_what, value, arrives) => {
  expect(sent([value])).toStrictEqual([arrives]);
  expect(() => codec.pack([value])).toThrow('not serializable');
  expect(() => withConversion(false, () => sent([value]))).toThrow('not serializable');
});

it.each<[unknown, string]>([
  [new Secretive(), 'private fields'],
  [Object.defineProperty(new Row(), 'total', { get: () => 5 }), '"total" would be lost'],
  [Object.assign(Object.create(new Row()), { name: 'a' }), '"id" would be lost'],
  [Object.create(Computed.prototype), 'no public fields'],
  [Promise.resolve(), 'not awaited'],
  [/a/, 'more than its fields'],
  [new URLSearchParams('a=1'), 'more than its fields'],
  [new EventEmitter(), 'more than its fields'],
  [new (class extends Date {})(), 'more than its fields'],
  [row({ save: String }), 'a function'],
])('refuses what would arrive empty or misleading, with its path (%#)', (value, why) => {
  expect(() => sent({ rows: [{ toJSON: () => ({ cell: value }) }] })).toThrow(
    new RegExp(`^value.rows.0..cell.*${why}`),
  );
});

it('names a getter that throws, and leaves no rejection of another one unhandled', () => {
  class Order extends Row {
    get customer(): Promise<never> {
      return Promise.reject(new Error('no connection'));
    }
    get total(): number {
      throw new Error('the items were not loaded');
    }
  }
  expect(() => sent([new Order()])).toThrow('the getter "total" of Order threw');
});

it('refuses an instance that contains itself', () => {
  const parent = new Row();
  expect(() => sent(Object.assign(parent, { children: [row({ parent })] }))).toThrow('contains itself');
});

it('leaves instances among the fields of an error behind', () => {
  expect(sent(Object.assign(new Error('no'), { config: row({ token: 'x' }) }))).not.toHaveProperty('config');
});
