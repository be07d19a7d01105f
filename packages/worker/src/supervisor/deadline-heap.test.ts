import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DeadlineHeap } from './deadline-heap.ts';

describe('An agenda', () => {
  it('returns the entry that is due first, after any sets, changes and deletions', () => {
    const step = fc.record({ key: fc.nat(30), at: fc.option(fc.nat(50), { nil: undefined }) });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
        const deadlines = new DeadlineHeap<number>();
        const obvious = new Map<number, number>();
        for (const { key, at } of steps) {
          if (at === undefined) {
            deadlines.delete(key);
            obvious.delete(key);
          } else {
            deadlines.set(key, at);
            obvious.set(key, at);
          }
          expect(deadlines.size).toBe(obvious.size);
          expect(deadlines.has(key)).toBe(obvious.has(key));
          expect(deadlines.first?.at ?? Infinity).toBe(Math.min(Infinity, ...obvious.values()));
        }
        const drained: number[] = [];
        for (let { first } = deadlines; first !== undefined; { first } = deadlines) {
          expect(obvious.get(first.key)).toBe(first.at);
          drained.push(first.at);
          deadlines.delete(first.key);
        }
        expect(drained).toEqual([...obvious.values()].toSorted((a, b) => a - b));
      }),
    );
  });
});
