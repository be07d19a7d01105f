import fc from 'fast-check';
import { expect, it } from 'vitest';
import { Groups } from './combined.ts';
import { GroupTable } from './groups.ts';
import { count, max, min } from './measures.ts';

/** The parts are cloned, as they are on their way to the service. */
function reduced(shards: readonly (readonly string[])[], measure: typeof max, options = {}): unknown {
  const groups = new Groups('job', {});
  for (const texts of shards) {
    const table = new GroupTable({ of: { rows: count(), extreme: measure(String, options) } });
    for (const text of texts) table.add(text);
    for (const part of table.take()) groups.add(structuredClone(part));
  }
  return groups.value[0]?.value;
}

it('max fails if prices have another order as texts, and names both ways to choose', () => {
  const prices = [['99.90'], ['100.00']];
  expect(() => reduced(prices, max)).toThrow(/99.90.*100.00.*compare: 'number'.*compare: 'codepoint'/);
  expect(reduced(prices, max, { compare: 'number' })).toEqual({ rows: 2, extreme: '100.00' });
  expect(reduced(prices, max, { compare: 'codepoint' })).toEqual({ rows: 2, extreme: '99.90' });
});

it('max takes an empty string for no proof that prices are texts', () => {
  expect(() => reduced([['99.90', ''], ['100.00']], max)).toThrow("compare: 'number'");
});

it('min and max fail exactly if all strings are numbers and the two orders disagree, however the rows are spread', () => {
  const texts = fc.constantFrom('9', '10', '99', '-1', '-2', '1.5', '1.50', '', 'n/a', '#');
  const shards = fc.array(fc.array(texts, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(shards, fc.boolean(), (some, isMax) => {
      const all = some.flat();
      const extreme = all.toSorted().at(isMax ? -1 : 0);
      const byNumber = (isMax ? Math.max : Math.min)(...all.filter(Boolean).map(Number));
      const isClear = extreme === '' || all.some((text) => /^\D+$/.test(text)) || Number(extreme) === byNumber;
      let outcome: unknown = 'refused';
      try {
        outcome = reduced(some, isMax ? max : min);
      } catch (error) {
        expect(error).toMatchObject({ code: 'bad_options' });
      }
      expect(outcome).toEqual(isClear ? { rows: all.length, extreme } : 'refused');
    }),
    { numRuns: 1_000 },
  );
});
