import { describe, expect, it } from 'vitest';
import { Ledger } from './ledger.ts';

describe('The ledger of a week', () => {
  it('accepts an effect that was not acknowledged, but none that is lost or repeated', () => {
    expect(new Ledger().compare([1], [1, 2], false)).toEqual([]);
    expect(new Ledger().compare([1, 2], [1, 3, 3], false)).toEqual([
      'has lost 1 of 2 acknowledged effects, first 2',
      'has repeated 1 of its effects, first 3',
    ]);
  });

  it('lets a fault repeat only what was not complete before it', () => {
    const ledger = new Ledger();
    expect(ledger.compare([1, 2], [1, 2, 2], true)).toEqual([]);
    expect(ledger.compare([1, 2], [1, 2, 2], false)).toEqual([]);
    expect(ledger.compare([1, 2], [1, 2, 2, 1], true)).toEqual(['has repeated 1 of its effects, first 1']);
  });
});
