import fc from 'fast-check';
import { expect, it } from 'vitest';
import { Heap } from './heap.ts';

it('A heap agrees with a sorted list, whatever is pushed, replaced and removed', () => {
  const step = fc.tuple(fc.constantFrom('push', 'push', 'replace', 'remove', 'keep'), fc.nat(30), fc.nat());
  fc.assert(
    fc.property(fc.array(step, { size: 'medium' }), (steps) => {
      type Item = { readonly value: number; index: number };
      const heap = new Heap<Item>(
        (a, b) => a.value < b.value,
        (item, index) => (item.index = index),
      );
      let list: Item[] = [];
      for (const [verb, value, pick] of steps) {
        const [item, old] = [{ value, index: -1 }, list[pick % list.length]];
        if (verb === 'push' || old === undefined) {
          heap.push(item);
          list.push(item);
        } else if (verb === 'keep') {
          heap.keep((each) => each !== old);
          list = list.filter((each) => each !== old);
        } else if (verb === 'replace') {
          heap.replace(old.index, item);
          list = list.with(list.indexOf(old), item);
        } else {
          expect(heap.remove(old.index)).toBe(old);
          list = list.filter((each) => each !== old);
        }
      }
      const sorted = list.map(({ value }) => value).toSorted((a, b) => a - b);
      expect(sorted.map(() => heap.remove()?.value)).toEqual(sorted);
      expect([heap.size, heap.first, heap.remove()]).toEqual([0, undefined, undefined]);
    }),
  );
});
