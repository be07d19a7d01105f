import { types } from 'node:util';
import { runInNewContext, runInThisContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { ValueCodec } from './value-codec.ts';

const codec = new ValueCodec();
const sent = (value: unknown): unknown => codec.unpack(codec.pack(value));

describe('values of another realm, as node:vm, Jest and Vitest make them', () => {
  it.each([
    ['{ total: 42, of: { list: [1, { deep: true }], nothing: null } }'],
    ['[1, "two", [3]]'],
    ['new Date(0)'],
    ['new Map([["a", { n: 1 }], [2, [3]]])'],
    ['new Set([1, "b"])'],
    ['new Uint8Array([1, 2, 3])'],
    ['new Float64Array([0.5, -1])'],
    ['new Uint8Array([1, 2, 3]).buffer'],
    ['new Uint16Array(50_000).fill(7)'],
  ])('arrive like those of this one: %s', (source) => {
    const here: unknown = runInThisContext(`(${source})`);
    const there: unknown = runInNewContext(`(${source})`);
    const arrived = sent(there);
    expect(arrived).toEqual(sent(here));
    expect(Object.getPrototypeOf(arrived)).toBe(Object.getPrototypeOf(sent(here)));
  });

  it('include the dates of fake timers', () => {
    const source = 'new (class ClockDate extends Date { static isFake = true })(5)';
    expect([sent(runInNewContext(source)), sent(runInThisContext(source))]).toEqual([new Date(5), new Date(5)]);
  });

  it('include errors, which keep their class', () => {
    const error: unknown = runInNewContext('Object.assign(new RangeError("too far"), { limits: [{ most: 3 }] })');
    const arrived = sent(error);
    expect(arrived).toBeInstanceOf(RangeError);
    expect(arrived).toMatchObject({ name: 'RangeError', message: 'too far', limits: [{ most: 3 }] });
    const own: unknown = runInNewContext('new (class Refused extends TypeError {})("no")');
    expect(sent(own)).toBeInstanceOf(TypeError);
  });

  it.each([
    ['an instance of a class', 'new (class Price {})()'],
    ['an instance of a class that is called like a built-in one', 'new (class Date {})()'],
    ['an instance of a function that is called like a built-in one', 'new (function Object() {})()'],
    ['an array of a class of its own', 'new (class extends Array {})()'],
    ['a RegExp', '/x/'],
    ['an object that only looks like a Map', 'Object.create(Map.prototype)'],
    ['an object that only looks like an array', 'Object.create(Array.prototype)'],
  ])('are refused where those of this one are: %s', (_what, source) => {
    expect(() => codec.pack(runInNewContext(source))).toThrow(/is not serializable/);
  });

  it('are not taken for errors because of their names', () => {
    const fake: unknown = runInNewContext('new (class Error {})()');
    expect(types.isNativeError(fake)).toBe(false);
    expect(() => codec.pack(fake)).toThrow(/class Error cannot be sent/);
  });
});
