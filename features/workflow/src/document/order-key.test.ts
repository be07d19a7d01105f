import fc from 'fast-check';
import { expect, it } from 'vitest';
import { keyBetween } from './order-key.ts';

it('Order keys keep the places in which nodes were inserted', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(), { maxLength: 300 }), (places) => {
      const keys: string[] = [];
      for (const [id, place] of places.entries()) {
        const at = place % (keys.length + 1);
        keys.splice(at, 0, keyBetween(keys[at - 1], keys[at], `node-${id}`));
      }
      expect(keys).toEqual(keys.toSorted());
      expect(new Set(keys).size).toBe(keys.length);
    }),
  );
});

it('Order keys stay short if nodes are appended or put first', () => {
  let [last, first] = ['', ''].map(() => keyBetween(undefined, undefined, 'a'));
  for (let n = 0; n < 10_000; n += 1) {
    last = keyBetween(last, undefined, `${n}`);
    first = keyBetween(undefined, first, `${n}`);
  }
  expect([last?.length, first?.length]).toEqual([10, 10]);
});

it.each(['before', 'after'])('Order keys stay short and in order if many nodes are inserted %s one node', (side) => {
  const first = keyBetween(undefined, undefined, 'first');
  let [low, high] = [first, keyBetween(first, undefined, 'last')];
  let isInOrder = true;
  for (let n = 0; n < 5_000; n += 1) {
    const key = keyBetween(low, high, `${n}`);
    isInOrder &&= low < key && key < high;
    [low, high] = side === 'before' ? [key, high] : [low, key];
  }
  expect(isInOrder).toBe(true);
  expect(Math.max(low.length, high.length)).toBeLessThan(25);
});
