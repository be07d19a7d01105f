import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { ShortLivedMap } from './short-lived-map.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as (options?: { readonly type: 'minor' }) => void;

test('behaves like a Map for any sequence of operations', () => {
  const steps = fc.array(fc.record({ key: fc.nat(40), adds: fc.boolean() }), { maxLength: 400 });
  fc.assert(
    fc.property(steps, (all) => {
      const [ours, theirs] = [new ShortLivedMap<number, number>(), new Map<number, number>()];
      for (const [value, { key, adds }] of all.entries()) {
        if (adds) ours.set(key, value);
        else expect(ours.delete(key)).toBe(theirs.delete(key));
        if (adds) theirs.set(key, value);
        expect([ours.size, ours.has(key), ours.get(key)]).toEqual([theirs.size, theirs.has(key), theirs.get(key)]);
      }
      expect([...ours]).toEqual([...theirs]);
      expect([[...ours.keys()], [...ours.values()]]).toEqual([[...theirs.keys()], [...theirs.values()]]);
    }),
  );
});

test('releases removed values at the next small collection, even after a large one', () => {
  const map = new ShortLivedMap<number, unknown>();
  const turnOver = (times: number): void => {
    for (let i = 0; i < times; i += 1) {
      map.set(i, Array.from({ length: 1_000 }));
      map.delete(i - 16);
    }
  };
  turnOver(20);
  collect(); // The map is old now.
  const before = getHeapStatistics().used_heap_size;
  turnOver(4_000); // 32 MB
  collect({ type: 'minor' });
  expect(getHeapStatistics().used_heap_size - before).toBeLessThan(2 ** 21);
});
