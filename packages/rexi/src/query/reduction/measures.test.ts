import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { countSeen, seen, seenByEither } from './distinct.ts';
import type { Seen } from './distinct.ts';
import { nothing, plus, rounded } from './exact-sum.ts';
import { distinct, max, min, resultOf, stats, sum, top } from './measures.ts';
import { compareOrdered } from './order.ts';
import type { Ordered } from './order.ts';

/** Every number is a multiple of 2^-1074, the smallest positive number. */
const unit = 1_074n;

function whole(value: number): bigint {
  const bits = new DataView(new ArrayBuffer(8));
  bits.setFloat64(0, value);
  const [high, low] = [bits.getUint32(0), bits.getUint32(4)];
  const exponent = (high >>> 20) & 0x7ff;
  const fraction = (BigInt(high & 0xfffff) << 32n) | BigInt(low);
  const size = exponent === 0 ? fraction : (fraction | (1n << 52n)) << BigInt(exponent - 1);
  return high >>> 31 === 1 ? -size : size;
}

describe('A sum', () => {
  const number = fc.oneof(
    fc.double({ noNaN: true, min: -1e290, max: 1e290 }),
    fc.integer(),
    fc.constantFrom(0.1, 0.2, 0.3, 1e16, -1e16, 1, 2 ** -1_074),
  );

  it('is the number nearest to the exact result, in any order', () => {
    fc.assert(
      fc.property(fc.array(number, { maxLength: 20 }), (values) => {
        const total = rounded(values.reduce(plus, nothing));
        expect(rounded(values.toReversed().reduce(plus, nothing))).toBe(total);
        const exact = values.reduce((all, value) => all + whole(value), 0n);
        const off = (other: number): bigint => (exact > whole(other) ? exact - whole(other) : whole(other) - exact);
        const step = Math.max(2 ** -Number(unit), Math.abs(total) * 2 ** -52);
        expect(off(total)).toBeLessThanOrEqual(off(total + step));
        expect(off(total)).toBeLessThanOrEqual(off(total - step));
      }),
    );
  });

  it('is infinite if it exceeds the range of numbers', () => {
    expect(rounded([1e308, 1e308, 1, -5].reduce(plus, nothing))).toBe(Infinity);
  });
});

describe('The estimate of different values', () => {
  const look = (from: number, to: number): Seen | undefined => {
    let all: Seen | undefined;
    for (let i = from; i < to; i += 1) all = seen(all, `value ${i}`);
    return all;
  };

  it.each([0, 1, 10, 100, 1_000, 10_000, 30_000])('is within 5 %% for %i values, and ignores repetitions', (many) => {
    const once = look(0, many) ?? new Map();
    expect(Math.abs(countSeen(once) - many)).toBeLessThanOrEqual(0.05 * many);
    const halves = [look(0, Math.ceil(many * 0.6)) ?? new Map(), look(Math.floor(many * 0.4), many) ?? new Map()];
    expect(countSeen(seenByEither(halves[0] as Seen, halves[1] as Seen))).toBe(countSeen(once));
  });

  it.each([[[]], [new Map([['a', 'b']])], [new Uint8Array(9_999)], [new Map([[1, 33]])]])(
    'ends for any state that a node may send: %j',
    (state) => expect(resultOf({ is: 'distinct', state })).toBeTypeOf('number'),
  );

  it('needs at most 4 KiB', () => {
    expect(look(0, 100)).toBeInstanceOf(Map);
    expect((look(0, 10_000) as Uint8Array).length).toBe(4_096);
  });
});

describe('The order of all values', () => {
  it('sorts by type first, and lists by their first difference', () => {
    const inOrder: Ordered[] = [null, false, true, -1, 2n, 10, new Date(0), 'a', 'b', [], ['a'], ['a', 1], ['b']];
    expect(inOrder.toReversed().sort(compareOrdered)).toEqual(inOrder);
  });
});

describe('A measure', () => {
  it.each([
    [
      'a sum of strings',
      () => sum(() => 'many' as never).add(undefined, 1),
      /sum needs numbers, bigints or decimal texts; a row returned "many"/,
    ],
    ['stats of NaN', () => stats(() => Number.NaN).add(undefined, 1), /stats needs numbers.*; a row returned NaN/],
    [
      'the minimum of instances of a class',
      () => min(() => new URL('a:b')).add(undefined, 1),
      /min needs values that can travel/,
    ],
    ['the maximum of invalid dates', () => max(() => new Date(Number.NaN)).add(undefined, 1), /max needs/],
    ['a top in an unknown direction', () => top(1, () => 1, 'least' as never), /'asc' or 'desc'; got "least"/],
    ['a top with an unknown option', () => top(1, () => 1, { order: 'asc' } as never), /compare; got "order"/],
    ['the top 0', () => top(0, () => 1), /rows from 1 to 10,000; got 0/],
  ])('refuses %s', (_what, measured, message) => {
    expect(measured).toThrow(expect.objectContaining({ code: 'bad_options', message: expect.stringMatching(message) }));
  });

  it('ignores rows without a value', () => {
    const none = () => undefined;
    for (const { add, empty } of [sum(none), stats(none), min(none), max(none), distinct(none)])
      expect(add(undefined, 1) ?? empty).toEqual(empty);
  });
});
