import { CloseCode, ProtocolError } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { RowGatherer } from './row-gatherer.ts';
import type { PartAttempt } from './part.ts';
import { Part } from './part.ts';
import { RowOrder } from './row-order.ts';

/** An attempt whose batches the test supplies. */
class Played {
  readonly batches: unknown[][];
  readonly consumedWhile: string[] = [];
  readonly violations: number[] = [];
  readonly state = 'started';
  complete: boolean;
  node = { session: { channel: { close: (code: number) => this.violations.push(code) } } };

  constructor(batches: unknown[][], complete = false) {
    this.batches = batches;
    this.complete = complete;
  }

  get exhausted(): boolean {
    return this.complete && this.batches.length === 0;
  }

  read(): unknown[] | undefined {
    const batch = this.batches.shift();
    if (batch?.[0] === 'unreadable') throw new ProtocolError(CloseCode.badValue, 'x');
    return batch;
  }

  consumed(holding: boolean): void {
    this.consumedWhile.push(holding ? 'holding' : 'done');
  }
}

function bench(
  played: readonly Played[],
  merge: boolean,
): { gatherer: RowGatherer<number>; parts: Part[]; exhausted: number[] } {
  const exhausted: number[] = [];
  const parts = played.map((source, rank) => {
    const part = new Part({ shard: rank, value: new Uint8Array(), nodes: ['a'] }, rank, { race: false });
    part.attempt = source as unknown as PartAttempt;
    return part;
  });
  const gatherer = new RowGatherer<number>({
    parts,
    merge: merge ? new RowOrder({}, 'j', structuredClone) : undefined,
    exhausted: (part) => {
      part.over = true;
      exhausted.push(part.rank);
    },
  });
  for (const part of parts) gatherer.changed(part);
  return { gatherer, parts, exhausted };
}

describe('An unordered read', () => {
  it('returns one batch of each part together', () => {
    const { gatherer, exhausted } = bench([new Played([[1, 2], [3]], true), new Played([[10], [11]], true)], false);
    const taken = Array.from({ length: 3 }, () => gatherer.take(Infinity));
    expect(taken).toEqual([[1, 2, 10], [3, 11], []]);
    expect(exhausted).toEqual([0, 1]);
    expect(gatherer.received).toBe(5);
  });

  it('returns only the next batch if it is large enough, then one of the next part', () => {
    const many = Array.from({ length: 300 }, (_, i) => i);
    const { gatherer } = bench([new Played([many, many]), new Played([[1], many])], false);
    const taken = Array.from({ length: 3 }, () => gatherer.take(Infinity).length);
    expect(taken).toEqual([300, 301, 300]);
    const asked = bench([new Played([[1]]), new Played([[2]]), new Played([[3]])], false).gatherer;
    expect([asked.take(2), asked.take(2)]).toEqual([[1, 2], [3]]);
  });
});

describe('An ordered read', () => {
  it('waits for every part that may still send', () => {
    const late = new Played([]);
    const { gatherer } = bench([new Played([[1, 2]], true), late], true);
    expect(gatherer.take(Infinity)).toEqual([]);
    late.batches.push([0, 3]);
    expect(gatherer.take(Infinity)).toEqual([0, 1, 2, 3]);
  });

  it('rule 4: acks rows that were delivered, but not rows that are still held', () => {
    const [ahead, behind] = [new Played([[1, 5]]), new Played([[2]])];
    const { gatherer } = bench([ahead, behind], true);
    expect(gatherer.take(Infinity)).toEqual([1, 2]);
    gatherer.settle();
    expect([ahead.consumedWhile, behind.consumedWhile]).toEqual([['holding'], ['done']]);
    behind.batches.push([9]);
    expect(gatherer.take(Infinity)).toEqual([5]);
    gatherer.settle();
    expect([ahead.consumedWhile.at(-1), behind.consumedWhile.at(-1)]).toEqual(['done', 'holding']);
  });

  it('returns at most the requested number of rows', () => {
    const { gatherer } = bench([new Played([[1, 3, 5]], true), new Played([[2, 4]], true)], true);
    expect([gatherer.take(2), gatherer.take(2), gatherer.take(2)]).toEqual([[1, 2], [3, 4], [5]]);
  });

  it.each([
    ['within a batch', [[1, 3, 2, 4]], '2 came after 3'],
    [
      'between sorted batches',
      [
        [1, 3],
        [2, 4],
      ],
      '2 came after 3',
    ],
    ['in a batch after a sorted one', [[1], [3, 2]], '2 came after 3'],
    ['that is not a number', [[1, 3, NaN, 4]], 'cannot be ordered'],
    ['that is a text', [[1, 3, '4']], 'after keys of the type number'],
  ])('delivers the rows before a wrong one %s, and then throws', (_where, batches, text) => {
    const { gatherer } = bench([new Played(batches, true)], true);
    expect(gatherer.take(9)).toEqual([1, 3]);
    expect(() => gatherer.take(9)).toThrow(text);
  });

  it('drops the waiting rows of a failed attempt, and reads the next attempt from its start', () => {
    const { gatherer, parts } = bench([new Played([[1, 4]]), new Played([[2]])], true);
    expect(gatherer.take(1)).toEqual([1]);
    const [part] = parts;
    if (part === undefined) throw new Error('The test has a part.');
    gatherer.forget(part);
    expect(gatherer.take(9)).toEqual([]);
    part.attempt = new Played([[1, 4]], true) as unknown as PartAttempt;
    expect(gatherer.take(2)).toEqual([1, 2]);
  });
});

describe('A batch that cannot be decoded', () => {
  it('closes its session and throws', () => {
    const played = new Played([['unreadable']]);
    const { gatherer } = bench([played], false);
    expect(() => gatherer.take(1)).toThrow(ProtocolError);
    expect(played.violations).toEqual([CloseCode.badValue]);
  });
});
