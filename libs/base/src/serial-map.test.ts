import fc from 'fast-check';
import { expect, it } from 'vitest';
import { SerialMap } from './serial-map.ts';

const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ add: fc.integer({ min: 1, max: 700 }), gap: fc.constantFrom(1, 1, 2, 17, 18) }) },
  { weight: 6, arbitrary: fc.record({ remove: fc.nat(700), every: fc.integer({ min: 1, max: 3 }) }) },
  { weight: 3, arbitrary: fc.record({ back: fc.nat(600) }) },
  { weight: 1, arbitrary: fc.record({ clear: fc.constant(true) }) },
);

it('A serial map holds what a Map holds, in the same order, whatever the order of its keys', () => {
  fc.assert(
    fc.property(fc.constantFrom(0, 2 ** 31 - 300, 2 ** 47), fc.array(step, { maxLength: 12 }), (first, steps) => {
      const [ours, theirs] = [new SerialMap<{ number: number }>(), new Map<number, { number: number }>()];
      let latest = first;
      let number = 0;
      const set = (key: number): void => {
        const value = { number: (number += 1) };
        for (const map of [ours, theirs]) map.set(key, value);
      };
      for (const one of steps) {
        if ('add' in one) for (let i = 0; i < one.add; i += 1) set((latest += one.gap));
        else if ('back' in one) set(latest - one.back);
        else if ('clear' in one) for (const map of [ours, theirs]) map.clear();
        else {
          const keys = Array.from({ length: one.remove }, (_, i) => latest + 1 - i * one.every);
          expect(keys.map((key) => ours.delete(key))).toEqual(keys.map((key) => theirs.delete(key)));
        }
        const near = Array.from({ length: 600 }, (_, i) => latest + 20 - i);
        expect(near.map((key) => ours.get(key)?.number)).toEqual(near.map((key) => theirs.get(key)?.number));
        expect([ours.size, JSON.stringify([...ours])]).toEqual([theirs.size, JSON.stringify([...theirs])]);
      }
    }),
  );
});
