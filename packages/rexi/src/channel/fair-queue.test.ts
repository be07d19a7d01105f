import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { FairQueue } from './fair-queue.ts';

interface Item {
  readonly flow: number;
  readonly number: number;
  readonly size: number;
  next: Item | undefined;
}

/** Numbers the items that are pushed, and serves them to the end. */
class Rig {
  readonly #queue: FairQueue<Item>;
  #number = 0;

  constructor(quantum: number) {
    this.#queue = new FairQueue(quantum);
  }

  push(flow: number, size: number, count = 1): void {
    for (let i = 0; i < count; i += 1) {
      this.#number += 1;
      this.#queue.push({ flow, number: this.#number, size, next: undefined });
    }
  }

  next(): Item | undefined {
    const item = this.#queue.peek();
    if (item === undefined) return undefined;
    this.#queue.spend(item, item.size);
    this.#queue.drop(item);
    return item;
  }

  take(count = Infinity): Item[] {
    const all: Item[] = [];
    for (let item = this.next(); item !== undefined; item = this.next()) {
      all.push(item);
      if (all.length === count) break;
    }
    return all;
  }

  remove(flow: number, matches: (item: Item) => boolean): Item[] {
    return this.#queue.remove(flow, matches);
  }
}

const flows = (items: readonly Item[]): number[] => items.map(({ flow }) => flow);

describe('A fair queue', () => {
  it('serves something small before the backlog of others', () => {
    const line = new Rig(100);
    for (const flow of [1, 2, 3, 4]) line.push(flow, 100, 50);
    line.take(20);
    line.push(9, 10);
    expect(line.next()?.flow).toBe(9);
  });

  it('gives busy flows turns of the same number of bytes', () => {
    const line = new Rig(100);
    line.push(1, 100, 50);
    line.push(2, 10, 500);
    const bytes = new Map<number, number>();
    for (const { flow, size } of line.take(220)) bytes.set(flow, (bytes.get(flow) ?? 0) + size);
    expect(Math.abs((bytes.get(1) ?? 0) - (bytes.get(2) ?? 0))).toBeLessThanOrEqual(200);
  });

  it('does not let a flow push in whose entries come one by one', () => {
    const line = new Rig(100);
    line.push(1, 100, 50);
    const served: number[] = [];
    for (let i = 0; i < 40; i += 1) {
      line.push(2, 100);
      served.push(...flows(line.take(1)));
    }
    expect(served.filter((flow) => flow === 1).length).toBeGreaterThanOrEqual(18);
  });

  it('removes entries of one flow, and keeps the order of the others', () => {
    const line = new Rig(100);
    line.push(1, 10, 4);
    line.push(2, 10, 1);
    expect(line.remove(1, ({ number }) => number > 1).map(({ number }) => number)).toEqual([2, 3, 4]);
    line.push(1, 10);
    expect(line.take().map(({ number }) => number)).toEqual([1, 5, 6]);
    expect(line.remove(7, () => true)).toEqual([]);
  });

  it('lets what arrives at an empty queue share one turn, and no more', () => {
    const line = new Rig(100);
    line.push(1, 30, 10);
    line.push(2, 10);
    // Three entries share the turn, and four more are the first turn of their flow.
    expect(flows(line.take(8))).toEqual([1, 1, 1, 1, 1, 1, 1, 2]);
  });

  it('removes entries of one flow from the shared turn and from behind it', () => {
    const line = new Rig(100);
    line.push(1, 40);
    line.push(2, 40);
    line.push(1, 40, 2);
    expect(line.remove(1, () => true).map(({ number }) => number)).toEqual([1, 3, 4]);
    expect(flows(line.take())).toEqual([2]);
  });

  it('serves everything once, and each flow in order', () => {
    const step = fc.oneof(
      fc.record({ flow: fc.nat(5), size: fc.integer({ min: 1, max: 300 }) }),
      fc.record({ take: fc.nat(4) }),
    );
    fc.assert(
      fc.property(fc.array(step, { maxLength: 100 }), fc.integer({ min: 1, max: 200 }), (steps, quantum) => {
        const line = new Rig(quantum);
        const served: Item[] = [];
        let pushed = 0;
        for (const one of steps) {
          if ('take' in one) for (let i = 0; i < one.take; i += 1) served.push(...line.take(1));
          else {
            line.push(one.flow, one.size);
            pushed += 1;
          }
        }
        served.push(...line.take());
        expect(served).toHaveLength(pushed);
        for (const flow of new Set(flows(served))) {
          const numbers = served.filter((item) => item.flow === flow).map(({ number }) => number);
          expect(numbers).toEqual(numbers.toSorted((a, b) => a - b));
        }
      }),
    );
  });
});
