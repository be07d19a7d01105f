import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { SortedMap } from './sorted-map.ts';
import { changesBetween, entriesOf, getIn, lastIn, mapOf, putIn, rangeIn, removeIn, sizeOf } from './sorted-map.ts';

const key = fc.string({ maxLength: 3 });
const change = fc.tuple(key, fc.option(fc.nat(9), { nil: undefined }));
const changes = fc.array(change, { maxLength: 60 });

function play(steps: readonly (readonly [string, number | undefined])[], from?: SortedMap<number>) {
  let map = from;
  for (const [name, value] of steps) map = value === undefined ? removeIn(map, name) : putIn(map, name, value);
  return map;
}

const sorted = (map: ReadonlyMap<string, number>) => [...map].sort(([a], [b]) => (a < b ? -1 : 1));

describe('A persistent map', () => {
  it('has the entries of a Map, in order, after any changes', () => {
    fc.assert(
      fc.property(changes, key, key, (steps, from, to) => {
        const plain = new Map<string, number>();
        for (const [name, value] of steps) {
          if (value === undefined) plain.delete(name);
          else plain.set(name, value);
        }
        const map = play(steps);
        const within = sorted(plain).filter(([name]) => name >= from && name < to);
        expect([...entriesOf(map)]).toEqual(sorted(plain));
        expect(sizeOf(map)).toBe(plain.size);
        expect(getIn(map, from)).toBe(plain.get(from));
        expect([...rangeIn(map, from, to)]).toEqual(within);
        expect(lastIn(map, from, to)).toEqual(within.at(-1));
      }),
    );
  });

  it('has one shape for equal entries, however it was made', () => {
    fc.assert(
      fc.property(changes, (steps) => {
        expect(mapOf(entriesOf(play(steps)))).toEqual(play(steps));
      }),
    );
  });

  it('tells what differs between two versions', () => {
    fc.assert(
      fc.property(changes, changes, (first, second) => {
        const before = play(first);
        const after = play(second, before);
        const [old, now] = [new Map(entriesOf(before)), new Map(entriesOf(after))];
        const expected = [...new Set([...old.keys(), ...now.keys()])]
          .filter((name) => old.get(name) !== now.get(name))
          .sort((a, b) => (a < b ? -1 : 1))
          .map((name) => ({ key: name, before: old.get(name), after: now.get(name) }));
        expect([...changesBetween(before, after)]).toEqual(expected);
      }),
    );
  });

  it('stays shallow if keys come in order', () => {
    const map = play(Array.from({ length: 20_000 }, (_, n) => [`node-${String(n).padStart(6, '0')}`, n]));
    const depth = (at: typeof map): number => (at === undefined ? 0 : 1 + Math.max(depth(at.left), depth(at.right)));
    expect(depth(map)).toBeLessThan(50);
  });
});
